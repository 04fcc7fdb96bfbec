#include "roles/federated/policy.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/task.h"
#include "foundations/tlog/note.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/model/json.h"

enum { PROGRAMS_MAX = 256 };

struct fields {
    struct gm_site_policy policy;
    const json_t *buyers, *programs, *peers, *witness, *columns;
};

static enum gm_status programs_read(struct gm_site_policy *policy, const json_t *list,
                                    struct gm_error *err)
{
    const size_t count = json_array_size(list);
    if (list == NULL)
        return GM_OK;
    if (!json_is_array(list) || count == 0 || count > PROGRAMS_MAX)
        return gm_json_fail(policy->doc, "programs", GM_INVALID, err, "expected 1 to %d hashes",
                            PROGRAMS_MAX);
    policy->programs = gm_mem_new(count, sizeof *policy->programs);
    if (policy->programs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (; policy->program_count < count; policy->program_count++) {
        const char *hex = json_string_value(json_array_get(list, policy->program_count));
        if (hex == NULL || !gm_hash_from_hex(&policy->programs[policy->program_count], hex))
            return gm_json_fail(policy->doc, "programs", GM_INVALID, err,
                                "number %zu is not a hash of 64 digits", policy->program_count + 1);
    }
    return GM_OK;
}

/* A field that lists public keys, with the words for its errors. */
struct key_field {
    const char *name, *whose, *source;
    size_t count_min;
};

static enum gm_status keys_read(const struct gm_json *doc, const struct key_field *field,
                                const json_t *list, struct gm_key_public **keys, size_t *key_count,
                                struct gm_error *err)
{
    const size_t count = json_array_size(list);
    if (list == NULL)
        return GM_OK;
    if (!json_is_array(list) || count < field->count_min || count > PROGRAMS_MAX)
        return gm_json_fail(doc, field->name, GM_INVALID, err, "expected the keys of %zu to %d %s",
                            field->count_min, PROGRAMS_MAX, field->whose);
    *keys = gm_mem_new(count, sizeof **keys);
    if (*keys == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (size_t i = 0; i < count; i++) {
        const char *hex = json_string_value(json_array_get(list, i));
        struct gm_key_public *key = &(*keys)[i];
        if (hex == NULL || !gm_hex_decode(key->bytes, GM_KEY_SIZE, hex) ||
            !gm_key_public_valid(key))
            return gm_json_fail(doc, field->name, GM_INVALID, err, "number %zu is not a key, as %s",
                                i + 1, field->source);
    }
    *key_count = count;
    return GM_OK;
}

static const struct key_field peers_field = {
    "peers", "other sites", "\"gradmill data key\" prints it there", GM_SECAGG_SITES_MIN - 1};
static const struct key_field buyers_field = {"buyers", "buyers",
                                              "the last line of a .pub file has it", 1};

static enum gm_status peers_check(const struct gm_site_policy *policy, struct gm_error *err)
{
    if (policy->peer_count == 0 && policy->min_sites > 0)
        return gm_json_fail(policy->doc, "min_sites", GM_INVALID, err,
                            "is for secure aggregation, which needs \"peers\"");
    if (policy->min_sites > policy->peer_count + 1)
        return gm_json_fail(policy->doc, "min_sites", GM_INVALID, err,
                            "expected at most %zu: this site and its peers",
                            policy->peer_count + 1);
    return GM_OK;
}

static enum gm_status witness_read(struct gm_site_policy *policy, const json_t *object,
                                   struct gm_error *err)
{
    static const struct gm_field fields[] = {
        {.name = "vkey",
         .kind = GM_FIELD_TEXT,
         .offset = offsetof(struct gm_site_policy, witness),
         .required = true},
        {.name = "checkpoint",
         .kind = GM_FIELD_TEXT,
         .offset = offsetof(struct gm_site_policy, checkpoint),
         .required = true},
    };
    struct gm_vkey vkey;
    if (object == NULL)
        return GM_OK;
    GM_TRY(gm_json_read(policy->doc, object, "witness", fields, sizeof fields / sizeof *fields,
                        policy, err));
    return gm_vkey_parse(&vkey, policy->witness, err);
}

/* Reads the columns and their ranges, as in {"temperature": [0, 120], ...}. Their order is the
   order of the model's inputs. */
static enum gm_status columns_read(struct gm_site_policy *policy, const json_t *object, bool stored,
                                   struct gm_error *err)
{
    struct gm_site_columns *columns = &policy->columns;
    const char *name;
    json_t *range;
    if (object == NULL)
        return GM_OK;
    if (!json_is_object(object) || json_object_size(object) > GM_SITE_COLUMNS_MAX)
        return gm_json_fail(policy->doc, "columns", GM_INVALID, err,
                            "expected an object: { \"temperature\": [0, 120], ... }");
    columns->inputs = gm_mem_new(json_object_size(object), sizeof *columns->inputs);
    if (columns->inputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    json_object_foreach((json_t *)object, name, range)
    {
        const double low = json_number_value(json_array_get(range, 0));
        const double high = json_number_value(json_array_get(range, 1));
        /* A stored card was made with 0 for a bound that is no number. */
        const bool numbers = stored || (json_is_number(json_array_get(range, 0)) &&
                                        json_is_number(json_array_get(range, 1)));
        if (json_array_size(range) != 2 || !numbers || !isfinite(high - low) || !(low < high))
            return gm_json_fail(policy->doc, "columns", GM_INVALID, err,
                                "%.80s: expected the numbers [lowest, highest], as 0 and 120",
                                name);
        columns->inputs[columns->count++] = (struct gm_site_column){name, low, high};
    }
    return GM_OK;
}

#define REAL(name_, low_, high_, required_)                                                        \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_REAL, .offset = offsetof(struct fields, policy.name_),    \
        .required = (required_), .low = (low_), .high = (high_)                                    \
    }
#define COUNT(name_, min_, max_, required_)                                                        \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_U64, .offset = offsetof(struct fields, policy.name_),     \
        .required = (required_), .min = (min_), .max = (max_)                                      \
    }
#define NODE(name_)                                                                                \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_NODE, .offset = offsetof(struct fields, name_)            \
    }

static enum gm_status fields_read(struct gm_site_policy *out, bool stored, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        REAL(epsilon, 1e-3, 20, true),
        REAL(delta, 1e-15, 1e-3, true),
        REAL(noise, 0.3, 64, false),
        COUNT(people, 1, 1 << 20, false),
        {.name = "classes",
         .kind = GM_FIELD_U64,
         .offset = offsetof(struct fields, policy.columns.classes),
         .max = 1 << 20},
        COUNT(steps, 1, UINT32_MAX, false),
        {.name = "budget", .kind = GM_FIELD_TEXT, .offset = offsetof(struct fields, policy.budget)},
        {.name = "person",
         .kind = GM_FIELD_TEXT,
         .offset = offsetof(struct fields, policy.columns.person)},
        {.name = "target",
         .kind = GM_FIELD_TEXT,
         .offset = offsetof(struct fields, policy.columns.target)},
        COUNT(min_sites, GM_SECAGG_SITES_MIN, GM_SECAGG_SITES_MAX, false),
        NODE(buyers),
        NODE(columns),
        NODE(programs),
        NODE(peers),
        NODE(witness),
    };
    struct fields read = {.policy = *out};
    GM_TRY(gm_json_read(out->doc, out->doc->root, "", fields, sizeof fields / sizeof *fields, &read,
                        err));
    *out = read.policy;
    if (!gm_card_name_valid(out->budget))
        return gm_json_fail(out->doc, "budget", GM_INVALID, err,
                            "expected up to 32 letters, digits, \"-\" and \"_\"");
    GM_TRY(columns_read(out, read.columns, stored, err));
    GM_TRY(programs_read(out, read.programs, err));
    GM_TRY(keys_read(out->doc, &buyers_field, read.buyers, &out->buyers, &out->buyer_count, err));
    GM_TRY(keys_read(out->doc, &peers_field, read.peers, &out->peers, &out->peer_count, err));
    GM_TRY(peers_check(out, err));
    return witness_read(out, read.witness, err);
}

static enum gm_status policy_load(const char *path, bool stored, struct gm_site_policy *out,
                                  struct gm_error *err)
{
    *out = (struct gm_site_policy){.budget = "people",
                                   .noise = 1,
                                   .people = 1024,
                                   .columns = {.person = "person", .target = "target"}};
    GM_TRY(gm_json_load(path, &out->doc, err));
    if (stored)
        (void)json_object_del(out->doc->root, "allow_secagg_v1");
    enum gm_status status = fields_read(out, stored, err);
    if (status == GM_OK && !stored && out->buyer_count == 0)
        status = gm_json_fail(out->doc, "buyers", GM_INVALID, err,
                              "is missing: list the public keys whose jobs may use the dataset");
    if (status != GM_OK)
        gm_site_policy_fini(out);
    return status;
}

enum gm_status gm_site_policy_load(const char *path, struct gm_site_policy *out,
                                   struct gm_error *err)
{
    return policy_load(path, false, out, err);
}

enum gm_status gm_site_policy_load_stored(const char *path, struct gm_site_policy *out,
                                          struct gm_error *err)
{
    return policy_load(path, true, out, err);
}

json_t *gm_site_keys_json(const struct gm_key_public *keys, size_t count)
{
    json_t *list = json_array();
    char hex[GM_KEY_HEX_SIZE];
    for (size_t i = 0; i < count; i++) {
        if (json_array_append_new(list, json_string(gm_key_public_hex(hex, &keys[i]))) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

static int text_append(const char *text, size_t size, void *buf)
{
    gm_buf_append(buf, text, size);
    return ((struct gm_buf *)buf)->status == GM_OK ? 0 : -1;
}

enum gm_status gm_site_policy_buyers_store(const char *path, const struct gm_key_public *buyers,
                                           size_t count, struct gm_error *err)
{
    struct gm_site_policy policy;
    struct gm_buf text;
    GM_TRY(gm_site_policy_load_stored(path, &policy, err));
    gm_buf_init(&text, GM_JSON_SIZE_MAX);
    json_t *root = policy.doc->root;
    const bool made = json_object_set_new(root, "buyers", gm_site_keys_json(buyers, count)) == 0 &&
                      json_dump_callback(root, text_append, &text, JSON_INDENT(1)) == 0;
    const enum gm_status status = made ? gm_file_write(path, 0600, gm_buf_view(&text), err)
                                       : gm_error_no_memory_for(err, path);
    gm_buf_fini(&text);
    gm_site_policy_fini(&policy);
    return status;
}

static void real_hash(struct gm_blake3 *hasher, double value)
{
    const double positive_zero = value == 0 ? 0 : value;
    uint64_t bits;
    uint8_t bytes[sizeof bits];
    memcpy(&bits, &positive_zero, sizeof bits);
    gm_store_u64(bytes, bits);
    gm_blake3_update(hasher, bytes, sizeof bytes);
}

void gm_site_policy_columns_digest(const struct gm_site_policy *policy,
                                   char out[static GM_CARD_FORM_SIZE])
{
    const struct gm_site_columns *columns = &policy->columns;
    struct gm_blake3 hasher;
    gm_blake3_init_derive(&hasher, "gradmill 2027-01-05 columns of a site's table 1");
    gm_blake3_update(&hasher, columns->target, strlen(columns->target) + 1);
    real_hash(&hasher, (double)columns->classes);
    for (size_t i = 0; i < columns->count; i++) {
        gm_blake3_update(&hasher, columns->inputs[i].name, strlen(columns->inputs[i].name) + 1);
        real_hash(&hasher, columns->inputs[i].low);
        real_hash(&hasher, columns->inputs[i].high);
    }
    const struct gm_hash digest = gm_blake3_final(&hasher);
    gm_hex_encode(out, digest.bytes, GM_CARD_FORM_SIZE / 2);
}

void gm_site_policy_fini(struct gm_site_policy *policy)
{
    gm_mem_free(policy->buyers);
    gm_mem_free(policy->columns.inputs);
    gm_mem_free(policy->programs);
    gm_mem_free(policy->peers);
    gm_json_free(policy->doc);
    *policy = (struct gm_site_policy){0};
}

char *gm_site_policy_text(char out[GM_SITE_POLICY_TEXT_SIZE], const struct gm_site_policy *policy)
{
    const struct gm_site_columns *columns = &policy->columns;
    const size_t size = GM_SITE_POLICY_TEXT_SIZE;
    size_t length = (size_t)snprintf(
        out, size, "epsilon %g at delta %g, noise %g, up to %llu people per step", policy->epsilon,
        policy->delta, policy->noise, (unsigned long long)policy->people);
    if (policy->steps > 0)
        length += (size_t)snprintf(out + length, size - length, ", %llu steps",
                                   (unsigned long long)policy->steps);
    if (policy->program_count > 0)
        length +=
            (size_t)snprintf(out + length, size - length, ", %zu programs", policy->program_count);
    if (policy->peer_count > 0)
        length += (size_t)snprintf(out + length, size - length,
                                   ", secure aggregation with %zu other sites", policy->peer_count);
    if (policy->min_sites > 0)
        length += (size_t)snprintf(out + length, size - length, ", jobs of at least %llu sites",
                                   (unsigned long long)policy->min_sites);
    for (size_t i = 0; i < columns->count && length < size; i++)
        length += (size_t)snprintf(out + length, size - length, "%s%s [%g, %g]",
                                   i == 0 ? "; columns " : ", ", columns->inputs[i].name,
                                   columns->inputs[i].low, columns->inputs[i].high);
    return out;
}
