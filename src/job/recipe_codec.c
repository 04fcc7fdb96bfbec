/* A recipe's bytes: one CBOR map, keys in the order of the struct. */
#include <string.h>

#include "base/mem.h"
#include "job/recipe.h"
#include "trust/cbor.h"

enum recipe_key {
    KEY_VERSION = 0,
    KEY_NAME,
    KEY_SEED,
    KEY_STEPS,
    KEY_SHARDS,
    KEY_SAMPLES,
    KEY_PARAMS,
    KEY_STATE,
    KEY_INIT,
    KEY_GRADIENT,
    KEY_REDUCE,
    KEY_UPDATE,
    KEY_EVALUATE,
    KEY_GIVEN,
    KEY_TRAIN_SLICES,
    KEY_EVALUATE_SLICES,
    KEY_EVALUATE_EVERY,
    KEY_CHECKPOINT_EVERY,
    KEY_TOKENS,
    KEY_REPLAY,
    KEY_REPLICATE,
    KEY_CONFIG,
    KEY_FANIN,
    /* Only where they are not exact-f32/1, 0, 1 and none, so that those recipes keep their names.
     */
    KEY_PROFILE,
    KEY_AUDIT_SAMPLES,
    KEY_UPDATE_FANIN,
    KEY_FROZEN,
    KEY_SITES,
    KEY_CLIP,
    KEY_LOCAL,
    KEY_JUDGES,
    KEY_TEXTS,
    KEY_SECOND_FIRST, /* this and what follows: of jobs for both kinds of tensor cores */
    KEY_SECOND_PROFILE,
    KEY_SECOND_PROGRAM,
    KEY_KEYS, /* of sites whose results nobody sees */
    KEY_SUM_VERSION,
    KEY_SAVE_EVERY,
    KEY_PATIENCE,
    KEY_DILOCO,
    KEY_COUNT
};

enum { RECIPE_VERSION = 1 };

static void number_put(struct gm_buf *out, enum recipe_key key, uint64_t value)
{
    gm_cbor_put_u64(out, (uint64_t)key);
    gm_cbor_put_u64(out, value);
}

static void hash_put(struct gm_buf *out, enum recipe_key key, const struct gm_hash *hash)
{
    gm_cbor_put_u64(out, (uint64_t)key);
    gm_cbor_put_bytes(out, hash->bytes, GM_HASH_SIZE);
}

static void hashes_put(struct gm_buf *out, enum recipe_key key, const struct gm_hash *hashes,
                       size_t count)
{
    gm_cbor_put_u64(out, (uint64_t)key);
    gm_cbor_put_bytes(out, hashes, count * GM_HASH_SIZE);
}

static enum gm_status slices_put(struct gm_buf *out, enum recipe_key key,
                                 const struct gm_slice slices[GM_RECIPE_DATA_FIELDS])
{
    gm_cbor_put_u64(out, (uint64_t)key);
    gm_cbor_put_array(out, GM_RECIPE_DATA_FIELDS);
    for (size_t i = 0; i < GM_RECIPE_DATA_FIELDS; i++)
        gm_slice_encode(&slices[i], out);
    return out->status;
}

static void optional_put(struct gm_buf *out, enum recipe_key key, uint64_t value)
{
    if (value != 0)
        number_put(out, key, value);
}

static void diloco_put(struct gm_buf *out, const struct gm_diloco *diloco)
{
    const uint32_t numbers[] = {diloco->replicas,    diloco->inner_steps,  diloco->step_count,
                                diloco->shard_count, diloco->update_fanin, diloco->state_count};
    if (diloco->replicas == 0)
        return;
    gm_cbor_put_u64(out, KEY_DILOCO);
    gm_cbor_put_array(out, sizeof numbers / sizeof *numbers + 1);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        gm_cbor_put_u64(out, numbers[i]);
    gm_cbor_put_bytes(out, diloco->programs, sizeof diloco->programs);
}

static size_t key_count(const struct gm_recipe *recipe)
{
    return (size_t)KEY_PROFILE + (recipe->profile != GM_PROFILE_EXACT) +
           (recipe->audit_samples != 0) + (recipe->update_fanin != 1) +
           (recipe->frozen_count != 0) + 2 * (recipe->site_count != 0) +
           (recipe->local.count != 0) + recipe->judges + recipe->texts +
           3 * (recipe->second_first != 0) + (recipe->keys != NULL) +
           (recipe->sum_version != GM_SECAGG_V1) + (recipe->save_every != 0) +
           (recipe->patience != 0) + (recipe->diloco.replicas != 0);
}

enum gm_status gm_recipe_encode(const struct gm_recipe *recipe, struct gm_buf *out)
{
    gm_cbor_put_map(out, key_count(recipe));
    number_put(out, KEY_VERSION, RECIPE_VERSION);
    gm_cbor_put_u64(out, KEY_NAME);
    gm_cbor_put_text(out, recipe->name);
    number_put(out, KEY_SEED, recipe->seed);
    number_put(out, KEY_STEPS, recipe->step_count);
    number_put(out, KEY_SHARDS, recipe->shard_count);
    number_put(out, KEY_SAMPLES, recipe->samples_per_step);
    number_put(out, KEY_PARAMS, recipe->param_count);
    number_put(out, KEY_STATE, recipe->state_count);
    hash_put(out, KEY_INIT, &recipe->init_program);
    hash_put(out, KEY_GRADIENT, &recipe->gradient_program);
    hashes_put(out, KEY_REDUCE, recipe->reduce_programs, GM_RECIPE_FANIN + 1);
    hash_put(out, KEY_UPDATE, &recipe->update_program);
    hash_put(out, KEY_EVALUATE, &recipe->evaluate_program);
    hashes_put(out, KEY_GIVEN, recipe->given, recipe->given_count);
    GM_TRY(slices_put(out, KEY_TRAIN_SLICES, recipe->train));
    GM_TRY(slices_put(out, KEY_EVALUATE_SLICES, recipe->evaluate));
    number_put(out, KEY_EVALUATE_EVERY, recipe->evaluate_every);
    number_put(out, KEY_CHECKPOINT_EVERY, recipe->checkpoint_every);
    number_put(out, KEY_TOKENS, recipe->tokens_per_sample);
    number_put(out, KEY_REPLAY, recipe->replay_ppm);
    number_put(out, KEY_REPLICATE, recipe->replicate_ppm);
    hash_put(out, KEY_CONFIG, &recipe->config);
    number_put(out, KEY_FANIN, recipe->fanin);
    if (recipe->profile != GM_PROFILE_EXACT) {
        gm_cbor_put_u64(out, KEY_PROFILE);
        gm_cbor_put_text(out, gm_profile_name(recipe->profile));
    }
    optional_put(out, KEY_AUDIT_SAMPLES, recipe->audit_samples);
    if (recipe->update_fanin != 1)
        number_put(out, KEY_UPDATE_FANIN, recipe->update_fanin);
    if (recipe->frozen_count != 0)
        hashes_put(out, KEY_FROZEN, recipe->frozen, recipe->frozen_count);
    if (recipe->site_count != 0) {
        uint32_t clip;
        memcpy(&clip, &recipe->clip, sizeof clip);
        hashes_put(out, KEY_SITES, recipe->sites, recipe->site_count);
        number_put(out, KEY_CLIP, clip);
    }
    if (recipe->local.count != 0) {
        gm_cbor_put_u64(out, KEY_LOCAL);
        gm_local_steps_encode(&recipe->local, out);
    }
    optional_put(out, KEY_JUDGES, recipe->judges);
    optional_put(out, KEY_TEXTS, recipe->texts);
    if (recipe->second_first != 0) {
        number_put(out, KEY_SECOND_FIRST, recipe->second_first);
        gm_cbor_put_u64(out, KEY_SECOND_PROFILE);
        gm_cbor_put_text(out, gm_profile_name(recipe->second_profile));
        hash_put(out, KEY_SECOND_PROGRAM, &recipe->second_program);
    }
    if (recipe->keys != NULL) {
        gm_cbor_put_u64(out, KEY_KEYS);
        gm_keys_encode(recipe->keys, recipe->site_count, out);
    }
    if (recipe->sum_version != GM_SECAGG_V1) {
        gm_cbor_put_u64(out, KEY_SUM_VERSION);
        gm_secagg_version_encode(out);
    }
    optional_put(out, KEY_SAVE_EVERY, recipe->save_every);
    optional_put(out, KEY_PATIENCE, recipe->patience);
    diloco_put(out, &recipe->diloco);
    return out->status;
}

static enum gm_status number_read(struct gm_cbor_reader *reader, enum recipe_key key,
                                  const char *field, uint32_t *out)
{
    uint64_t value;
    GM_TRY(gm_cbor_map_key(reader, key, field));
    GM_TRY(gm_cbor_read_u64_max(reader, field, UINT32_MAX, &value));
    *out = (uint32_t)value;
    return GM_OK;
}

static enum gm_status hash_read(struct gm_cbor_reader *reader, enum recipe_key key,
                                const char *field, struct gm_hash *out)
{
    GM_TRY(gm_cbor_map_key(reader, key, field));
    return gm_cbor_read_exact(reader, field, out->bytes, GM_HASH_SIZE);
}

static enum gm_status roots_read(struct gm_cbor_reader *reader, const char *field, uint32_t *count,
                                 struct gm_hash **out)
{
    struct gm_bytes roots;
    GM_TRY(gm_cbor_read_bytes(reader, field, &roots));
    if (roots.size_bytes % GM_HASH_SIZE != 0 ||
        roots.size_bytes / GM_HASH_SIZE > GM_RECIPE_TENSORS_MAX)
        return gm_error_set(reader->err, GM_INVALID, "recipe: %s: %zu bytes are no list of roots",
                            field, roots.size_bytes);
    *count = (uint32_t)(roots.size_bytes / GM_HASH_SIZE);
    *out = gm_mem_new(*count, sizeof **out);
    if (*out == NULL)
        return gm_error_set(reader->err, GM_NO_MEMORY, "recipe: not enough memory");
    if (roots.size_bytes > 0)
        memcpy(*out, roots.data, roots.size_bytes);
    return GM_OK;
}

static enum gm_status frozen_read(struct gm_cbor_reader *reader, struct gm_recipe *out)
{
    if (!gm_cbor_map_try_key(reader, KEY_FROZEN))
        return GM_OK;
    GM_TRY(roots_read(reader, "frozen", &out->frozen_count, &out->frozen));
    if (out->frozen_count == 0)
        return gm_error_set(reader->err, GM_INVALID, "recipe: frozen: none is left out");
    return GM_OK;
}

static enum gm_status flag_read(struct gm_cbor_reader *reader, enum recipe_key key,
                                const char *name, bool *out)
{
    uint64_t value;
    *out = gm_cbor_map_try_key(reader, key);
    if (!*out)
        return GM_OK;
    GM_TRY(gm_cbor_read_u64_max(reader, name, 1, &value));
    return value == 1 ? GM_OK
                      : gm_error_set(reader->err, GM_INVALID, "recipe: %s: 0 is left out", name);
}

static enum gm_status sites_read(struct gm_cbor_reader *reader, struct gm_recipe *out)
{
    uint32_t clip;
    if (!gm_cbor_map_try_key(reader, KEY_SITES))
        return GM_OK;
    GM_TRY(roots_read(reader, "sites", &out->site_count, &out->sites));
    GM_TRY(number_read(reader, KEY_CLIP, "clip", &clip));
    memcpy(&out->clip, &clip, sizeof clip);
    if (gm_cbor_map_try_key(reader, KEY_LOCAL))
        GM_TRY(gm_local_steps_decode(reader, &out->local));
    GM_TRY(flag_read(reader, KEY_JUDGES, "judges", &out->judges));
    return flag_read(reader, KEY_TEXTS, "texts", &out->texts);
}

static enum gm_status slices_read(struct gm_cbor_reader *reader, enum recipe_key key,
                                  const char *field, struct gm_slice *out)
{
    uint64_t count;
    GM_TRY(gm_cbor_map_key(reader, key, field));
    GM_TRY(gm_cbor_array_begin(reader, field, &count));
    if (count != GM_RECIPE_DATA_FIELDS)
        return gm_error_set(reader->err, GM_INVALID, "recipe: %s: %llu slices, expected %d", field,
                            (unsigned long long)count, GM_RECIPE_DATA_FIELDS);
    for (size_t i = 0; i < GM_RECIPE_DATA_FIELDS; i++)
        GM_TRY(gm_slice_decode(reader, &out[i]));
    return gm_cbor_end(reader);
}

static enum gm_status programs_read(struct gm_cbor_reader *reader, struct gm_recipe *out)
{
    GM_TRY(hash_read(reader, KEY_INIT, "init program", &out->init_program));
    GM_TRY(hash_read(reader, KEY_GRADIENT, "gradient program", &out->gradient_program));
    GM_TRY(gm_cbor_map_key(reader, KEY_REDUCE, "reduce programs"));
    GM_TRY(gm_cbor_read_exact(reader, "reduce programs", out->reduce_programs,
                              sizeof out->reduce_programs));
    GM_TRY(hash_read(reader, KEY_UPDATE, "update program", &out->update_program));
    return hash_read(reader, KEY_EVALUATE, "evaluate program", &out->evaluate_program);
}

/* Strict: what may be left out must be left out. */
static enum gm_status profile_read(struct gm_cbor_reader *reader, enum gm_profile *out)
{
    char name[32];
    *out = GM_PROFILE_EXACT;
    if (!gm_cbor_map_try_key(reader, KEY_PROFILE))
        return GM_OK;
    GM_TRY(gm_cbor_read_string(reader, "profile", name, sizeof name));
    if (!gm_profile_find(name, out) || *out == GM_PROFILE_EXACT)
        return gm_error_set(reader->err, GM_UNSUPPORTED, "recipe: unknown profile \"%s\"", name);
    return GM_OK;
}

static enum gm_status second_read(struct gm_cbor_reader *reader, struct gm_recipe *out)
{
    char name[32];
    uint64_t first;
    if (!gm_cbor_map_try_key(reader, KEY_SECOND_FIRST))
        return GM_OK;
    GM_TRY(gm_cbor_read_u64_max(reader, "second profile from shard", UINT32_MAX, &first));
    out->second_first = (uint32_t)first;
    if (first == 0)
        return gm_error_set(reader->err, GM_INVALID,
                            "recipe: second profile from shard: 0 is left out");
    GM_TRY(gm_cbor_map_key(reader, KEY_SECOND_PROFILE, "second profile"));
    GM_TRY(gm_cbor_read_string(reader, "second profile", name, sizeof name));
    if (!gm_profile_find(name, &out->second_profile))
        return gm_error_set(reader->err, GM_UNSUPPORTED, "recipe: unknown profile \"%s\"", name);
    return hash_read(reader, KEY_SECOND_PROGRAM, "second gradient program", &out->second_program);
}

static enum gm_status keys_read(struct gm_cbor_reader *reader, struct gm_recipe *out)
{
    uint32_t count;
    if (!gm_cbor_map_try_key(reader, KEY_KEYS))
        return GM_OK;
    GM_TRY(gm_keys_decode(reader, &count, &out->keys));
    if (gm_cbor_map_try_key(reader, KEY_SUM_VERSION))
        GM_TRY(gm_secagg_version_decode(reader, &out->sum_version));
    return count == out->site_count
               ? GM_OK
               : gm_error_set(reader->err, GM_INVALID, "recipe: %u keys of %u sites", count,
                              out->site_count);
}

static enum gm_status optional_read(struct gm_cbor_reader *reader, enum recipe_key key,
                                    const char *field, uint32_t max, uint32_t *out)
{
    uint64_t value;
    *out = 0;
    if (!gm_cbor_map_try_key(reader, key))
        return GM_OK;
    GM_TRY(gm_cbor_read_u64_max(reader, field, max, &value));
    if (value == 0)
        return gm_error_set(reader->err, GM_INVALID, "recipe: %s: 0 is left out", field);
    *out = (uint32_t)value;
    return GM_OK;
}

static enum gm_status update_fanin_read(struct gm_cbor_reader *reader, uint32_t *out)
{
    *out = 1;
    if (!gm_cbor_map_try_key(reader, KEY_UPDATE_FANIN))
        return GM_OK;
    uint64_t value;
    GM_TRY(gm_cbor_read_u64_max(reader, "update fan-in", GM_RECIPE_SITES_AT_ONCE, &value));
    if (value < 2)
        return gm_error_set(reader->err, GM_INVALID, "recipe: update fan-in: 1 is left out");
    *out = (uint32_t)value;
    return GM_OK;
}

static enum gm_status diloco_read(struct gm_cbor_reader *reader, struct gm_diloco *out)
{
    uint32_t *numbers[] = {&out->replicas,    &out->inner_steps,  &out->step_count,
                           &out->shard_count, &out->update_fanin, &out->state_count};
    if (!gm_cbor_map_try_key(reader, KEY_DILOCO))
        return GM_OK;
    GM_TRY(gm_cbor_array_begin(reader, "DiLoCo", NULL));
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        uint64_t value;
        GM_TRY(gm_cbor_read_u64_max(reader, "DiLoCo", UINT32_MAX, &value));
        if (value == 0)
            return gm_error_set(reader->err, GM_INVALID, "recipe: DiLoCo: a number is 0");
        *numbers[i] = (uint32_t)value;
    }
    GM_TRY(gm_cbor_read_exact(reader, "DiLoCo programs", out->programs, sizeof out->programs));
    return gm_cbor_end(reader);
}

static enum gm_status fields_read(struct gm_cbor_reader *reader, struct gm_recipe *out)
{
    uint64_t version;
    GM_TRY(gm_cbor_map_begin(reader, "recipe", NULL));
    GM_TRY(gm_cbor_map_key(reader, KEY_VERSION, "version"));
    GM_TRY(gm_cbor_read_u64(reader, "version", &version));
    if (version != RECIPE_VERSION)
        return gm_error_set(reader->err, GM_UNSUPPORTED, "recipe: version %llu, expected %d",
                            (unsigned long long)version, RECIPE_VERSION);
    GM_TRY(gm_cbor_map_key(reader, KEY_NAME, "name"));
    GM_TRY(gm_cbor_read_string(reader, "name", out->name, sizeof out->name));
    GM_TRY(gm_cbor_map_key(reader, KEY_SEED, "seed"));
    GM_TRY(gm_cbor_read_u64(reader, "seed", &out->seed));
    GM_TRY(number_read(reader, KEY_STEPS, "steps", &out->step_count));
    GM_TRY(number_read(reader, KEY_SHARDS, "shards", &out->shard_count));
    GM_TRY(number_read(reader, KEY_SAMPLES, "samples", &out->samples_per_step));
    GM_TRY(number_read(reader, KEY_PARAMS, "parameters", &out->param_count));
    GM_TRY(number_read(reader, KEY_STATE, "state", &out->state_count));
    GM_TRY(programs_read(reader, out));
    GM_TRY(gm_cbor_map_key(reader, KEY_GIVEN, "given"));
    GM_TRY(roots_read(reader, "given", &out->given_count, &out->given));
    GM_TRY(slices_read(reader, KEY_TRAIN_SLICES, "train slices", out->train));
    GM_TRY(slices_read(reader, KEY_EVALUATE_SLICES, "evaluate slices", out->evaluate));
    GM_TRY(number_read(reader, KEY_EVALUATE_EVERY, "evaluate every", &out->evaluate_every));
    GM_TRY(number_read(reader, KEY_CHECKPOINT_EVERY, "checkpoint every", &out->checkpoint_every));
    GM_TRY(number_read(reader, KEY_TOKENS, "tokens", &out->tokens_per_sample));
    GM_TRY(number_read(reader, KEY_REPLAY, "replay", &out->replay_ppm));
    GM_TRY(number_read(reader, KEY_REPLICATE, "replicate", &out->replicate_ppm));
    GM_TRY(hash_read(reader, KEY_CONFIG, "config", &out->config));
    GM_TRY(number_read(reader, KEY_FANIN, "fan-in", &out->fanin));
    GM_TRY(profile_read(reader, &out->profile));
    GM_TRY(optional_read(reader, KEY_AUDIT_SAMPLES, "audit samples", GM_RECIPE_SAMPLES_MAX,
                         &out->audit_samples));
    GM_TRY(update_fanin_read(reader, &out->update_fanin));
    GM_TRY(frozen_read(reader, out));
    GM_TRY(sites_read(reader, out));
    GM_TRY(second_read(reader, out));
    GM_TRY(keys_read(reader, out));
    GM_TRY(optional_read(reader, KEY_SAVE_EVERY, "save every", UINT32_MAX, &out->save_every));
    GM_TRY(optional_read(reader, KEY_PATIENCE, "patience", UINT32_MAX, &out->patience));
    GM_TRY(diloco_read(reader, &out->diloco));
    GM_TRY(gm_cbor_end(reader));
    return gm_cbor_read_done(reader);
}

enum gm_status gm_recipe_decode(struct gm_bytes bytes, struct gm_recipe *out, struct gm_error *err)
{
    *out = (struct gm_recipe){0};
    if (bytes.size_bytes > GM_RECIPE_ENCODED_MAX)
        return gm_error_set(err, GM_LIMIT, "recipe: %zu bytes, at most %d are allowed",
                            bytes.size_bytes, GM_RECIPE_ENCODED_MAX);
    struct gm_cbor_reader reader;
    gm_cbor_reader_init(&reader, bytes, err);
    enum gm_status status = fields_read(&reader, out);
    if (status == GM_OK)
        status = gm_recipe_check(out, err);
    if (status != GM_OK)
        gm_recipe_fini(out);
    return status;
}
