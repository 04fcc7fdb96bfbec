/* A recipe's bytes: one CBOR map. Its hash names a job, so a recipe has only one encoding: a field
   that may be left out must be left out. */
#include "foundations/trust/cbor/schema.h"
#include "training/job/evaluation.h"

enum { RECIPE_VERSION = 1 };

static void version_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    (void)field, (void)record;
    gm_cbor_put_u64(out, RECIPE_VERSION);
}

static enum gm_status version_read(const struct gm_schema_field *field, void *record,
                                   struct gm_cbor_reader *reader)
{
    uint64_t version;
    (void)record;
    GM_TRY(gm_cbor_read_u64(reader, field->name, &version));
    if (version != RECIPE_VERSION)
        return gm_error_set(reader->err, GM_UNSUPPORTED, "recipe: version %llu, expected %d",
                            (unsigned long long)version, RECIPE_VERSION);
    return GM_OK;
}

static void profile_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_cbor_put_text(out,
                     gm_profile_name(*(const enum gm_profile *)gm_schema_source(field, record)));
}

static enum gm_status profile_read(const struct gm_schema_field *field, void *record,
                                   struct gm_cbor_reader *reader)
{
    enum gm_profile *profile = gm_schema_target(field, record);
    char name[32];
    GM_TRY(gm_cbor_read_string(reader, field->name, name, sizeof name));
    if (!gm_profile_find(name, profile) || (field->optional && *profile == GM_PROFILE_EXACT))
        return gm_error_set(reader->err, GM_UNSUPPORTED, "recipe: unknown profile \"%s\"", name);
    return GM_OK;
}

static void slice_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_slice_encode(gm_schema_source(field, record), out);
}

static enum gm_status slice_read(const struct gm_schema_field *field, void *record,
                                 struct gm_cbor_reader *reader)
{
    return gm_slice_decode(reader, gm_schema_target(field, record));
}

static void local_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    gm_local_steps_encode(gm_schema_source(field, record), out);
}

static enum gm_status local_read(const struct gm_schema_field *field, void *record,
                                 struct gm_cbor_reader *reader)
{
    return gm_local_steps_decode(reader, gm_schema_target(field, record));
}

static void keys_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    const struct gm_recipe *recipe = record;
    (void)field;
    gm_keys_encode(recipe->keys, recipe->site_count, out);
}

static enum gm_status keys_read(const struct gm_schema_field *field, void *record,
                                struct gm_cbor_reader *reader)
{
    struct gm_recipe *recipe = record;
    uint32_t count;
    (void)field;
    GM_TRY(gm_keys_decode(reader, &count, &recipe->keys));
    return count == recipe->site_count
               ? GM_OK
               : gm_error_set(reader->err, GM_INVALID, "recipe: %u keys of %u sites", count,
                              recipe->site_count);
}

static void sum_put(const struct gm_schema_field *field, const void *record, struct gm_buf *out)
{
    (void)field, (void)record;
    gm_secagg_version_encode(out);
}

static enum gm_status sum_read(const struct gm_schema_field *field, void *record,
                               struct gm_cbor_reader *reader)
{
    enum gm_secagg_version *version = gm_schema_target(field, record);
    *version = GM_SECAGG_V2;
    return gm_secagg_version_decode(reader);
}

static const struct gm_schema_type version_type = {version_put, version_read},
                                   profile_type = {profile_put, profile_read},
                                   slice_type = {slice_put, slice_read},
                                   local_type = {local_put, local_read},
                                   keys_type = {keys_put, keys_read},
                                   sum_type = {sum_put, sum_read};

static bool has_sites(const void *record)
{
    return ((const struct gm_recipe *)record)->site_count != 0;
}

static bool has_second_profile(const void *record)
{
    return ((const struct gm_recipe *)record)->second_first != 0;
}

static bool has_keys(const void *record)
{
    return ((const struct gm_recipe *)record)->keys != NULL;
}

static bool is_fed(const void *record)
{
    return ((const struct gm_recipe *)record)->fed != GM_FED_NOTHING;
}

static bool has_update_fanin(const void *record)
{
    return ((const struct gm_recipe *)record)->update_fanin != 1;
}

static bool has_evaluate_tasks(const void *record)
{
    return gm_evaluation_task_count(record) > 1;
}

_Static_assert(GM_PROFILE_EXACT == 0 && GM_SECAGG_V1 == 0, "a recipe leaves out what is zero");

#define FIELD(...)    GM_SCHEMA_FIELD(struct gm_recipe, __VA_ARGS__)
#define COUNT(member) .count = GM_SCHEMA_MEMBER(struct gm_recipe, member)
#define UINT          &gm_schema_uint
#define BYTES         &gm_schema_bytes
#define ROOTS         &gm_schema_hashes, .max = GM_RECIPE_TENSORS_MAX

static const struct gm_schema_field slice_fields[] = {{.type = &slice_type}, GM_SCHEMA_END};

#define SLICES &gm_schema_list, .items = slice_fields, .element_bytes = sizeof(struct gm_slice)

static const struct gm_schema_field diloco_fields[] = {
    FIELD(0, diloco.replicas, UINT, .min = 1),
    FIELD(1, diloco.inner_steps, UINT, .min = 1),
    FIELD(2, diloco.step_count, UINT, .min = 1),
    FIELD(3, diloco.shard_count, UINT, .min = 1),
    FIELD(4, diloco.update_fanin, UINT, .min = 1),
    FIELD(5, diloco.state_count, UINT, .min = 1),
    FIELD(6, diloco.programs, BYTES),
    GM_SCHEMA_END,
};

enum { CLASS_SIZE_MAX = 1 << 24 };
#define CLASS(...) GM_SCHEMA_FIELD(struct gm_length_class, __VA_ARGS__)

static const struct gm_schema_field class_fields[] = {
    CLASS(0, program, BYTES),
    CLASS(1, shape.rows, UINT, .min = 1, .max = CLASS_SIZE_MAX),
    CLASS(2, shape.length, UINT, .min = 1, .max = CLASS_SIZE_MAX),
    CLASS(3, shape.head, UINT, .max = CLASS_SIZE_MAX),
    CLASS(4, shape.distinct, UINT, .max = CLASS_SIZE_MAX),
    CLASS(5, shards_max, UINT, .max = GM_RECIPE_SHARDS_MAX),
    GM_SCHEMA_END,
};

static const struct gm_schema_field recipe_fields[] = {
    {.key = 0, .name = "version", .type = &version_type},
    FIELD(1, name, &gm_schema_text),
    FIELD(2, seed, UINT),
    FIELD(3, step_count, UINT),
    FIELD(4, shard_count, UINT),
    FIELD(5, samples_per_step, UINT),
    FIELD(6, param_count, UINT),
    FIELD(7, state_count, UINT),
    FIELD(8, init_program, BYTES),
    FIELD(9, gradient_program, BYTES),
    FIELD(10, reduce_programs, BYTES),
    FIELD(11, update_program, BYTES),
    FIELD(12, evaluate_program, BYTES),
    FIELD(13, given, ROOTS, COUNT(given_count)),
    FIELD(14, train, SLICES),
    FIELD(15, evaluate, SLICES),
    FIELD(16, evaluate_every, UINT),
    FIELD(17, checkpoint_every, UINT),
    FIELD(18, tokens_per_sample, UINT),
    FIELD(19, replay_ppm, UINT),
    FIELD(20, replicate_ppm, UINT),
    FIELD(21, config, BYTES),
    FIELD(22, fanin, UINT),
    /* Later additions are optional, so that older recipes keep their hashes. */
    FIELD(23, profile, &profile_type, .optional = true),
    FIELD(24, audit_samples, UINT, .optional = true, .min = 1, .max = GM_RECIPE_SAMPLES_MAX),
    FIELD(25, update_fanin, UINT, .optional = true, .kept = has_update_fanin, .min = 2,
          .max = GM_RECIPE_SITES_AT_ONCE),
    FIELD(26, frozen, ROOTS, .optional = true, COUNT(frozen_count), .count_min = 1),
    FIELD(27, sites, ROOTS, .optional = true, COUNT(site_count), .count_min = 1),
    FIELD(28, clip, UINT, .exists = has_sites),
    FIELD(29, local, &local_type, .exists = has_sites, .optional = true, COUNT(local.count)),
    FIELD(30, judges, &gm_schema_bit, .exists = has_sites, .optional = true, .min = 1),
    FIELD(31, texts, &gm_schema_bit, .exists = has_sites, .optional = true, .min = 1),
    FIELD(32, second_first, UINT, .optional = true, .min = 1),
    FIELD(33, second_profile, &profile_type, .exists = has_second_profile),
    FIELD(34, second_program, BYTES, .exists = has_second_profile),
    {.key = 35, .name = "keys", .type = &keys_type, .optional = true, .kept = has_keys},
    FIELD(36, sum_version, &sum_type, .exists = has_keys, .optional = true),
    FIELD(37, save_every, UINT, .optional = true, .min = 1),
    FIELD(38, patience, UINT, .optional = true, .min = 1),
    GM_SCHEMA_GROUP(39, "DiLoCo", diloco_fields, .optional = true, COUNT(diloco.replicas)),
    FIELD(40, fed, UINT, .optional = true, .min = 1, .max = GM_FED_PROMPTS),
    FIELD(41, model, BYTES, .exists = is_fed),
    FIELD(42, evaluate_tasks, UINT, .optional = true, .kept = has_evaluate_tasks, .min = 2,
          .max = GM_EVALUATION_TASKS_MAX),
    FIELD(43, classes, &gm_schema_list, .optional = true, .items = class_fields,
          GM_SCHEMA_LIST(struct gm_recipe, classes, class_count), .count_min = 1),
    FIELD(44, tariff, UINT, .exists = is_fed, .optional = true, .min = 1, .max = GM_TARIFF_ANSWERS),
    GM_SCHEMA_END,
};

enum gm_status gm_recipe_encode(const struct gm_recipe *recipe, struct gm_buf *out)
{
    gm_schema_put(recipe_fields, recipe, out);
    return out->status;
}

static enum gm_status fields_read(struct gm_cbor_reader *reader, struct gm_recipe *out)
{
    out->update_fanin = 1;
    GM_TRY(gm_schema_read(recipe_fields, "recipe", out, reader));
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
