#include "training/trainer/result/provenance.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/mem.h"
#include "training/model/private_folder.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/provenance_inputs.h"

const char gm_provenance_file[] = "provenance.json", gm_rewards_file[] = "rollouts.jsonl";

static const char statement_type[] = "https://in-toto.io/Statement/v1";
static const char predicate_type[] = "https://slsa.dev/provenance/v1";
static const char build_type[] = "urn:gradmill:train:1";

/* ---- reading ---- */

static bool states_are_valid(const struct gm_provenance *record)
{
    json_int_t last = 0;
    for (size_t i = 0; i < json_array_size(record->states); i++) {
        json_int_t step;
        const char *root;
        if (json_unpack(json_array_get(record->states, i), "{s:I, s:s !}", "step", &step, "root",
                        &root) != 0 ||
            step <= last || step > record->step || !gm_hash_from_hex(&(struct gm_hash){{0}}, root))
            return false;
        last = step;
    }
    return json_is_array(record->states) &&
           json_array_size(record->states) <= GM_PROVENANCE_STATES_MAX;
}

static enum gm_status run_unpack(struct gm_provenance *out, json_t *run, struct gm_error *err)
{
    json_error_t fault;
    if (json_unpack_ex(run, &fault, 0, "{s:{s:o, s:o, s:s, s?s, s?o, s?o}}", "annotations",
                       "figures", &out->figures, "states", &out->states, "job_hash", &out->job_hash,
                       "warning", &out->warning, "broker", &out->broker, "samples",
                       &out->samples) != 0)
        return gm_error_set(err, GM_INVALID, "its run is malformed: %s", fault.text);
    if (!json_is_object(out->figures) || !gm_hash_from_hex(&(struct gm_hash){{0}}, out->job_hash))
        return gm_error_set(err, GM_INVALID, "its figures or its job's hash are malformed");
    if (!states_are_valid(out))
        return gm_error_set(err, GM_INVALID,
                            "expected at most %d states, whose steps ascend up to its own",
                            GM_PROVENANCE_STATES_MAX);
    return GM_OK;
}

/* Fills `out` from the record's JSON. It takes ownership of `root`, even on failure. */
static enum gm_status statement_unpack(struct gm_provenance *out, json_t *root,
                                       struct gm_error *err)
{
    const char *types[3];
    json_t *definition, *byproducts;
    json_error_t fault;
    struct gm_export *export = &out->export;
    *out = (struct gm_provenance){.root = root};
    if (json_unpack_ex(root, &fault, 0, "{s:s, s:o, s:s, s:{s:o, s:{s:{s:{s:s}}, s:o}}}", "_type",
                       &types[0], "subject", &out->files, "predicateType", &types[1], "predicate",
                       "buildDefinition", &definition, "runDetails", "builder", "version",
                       "gradmill", &out->release, "byproducts", &byproducts) != 0 ||
        json_unpack_ex(
            definition, &fault, 0, "{s:s, s:{s?o, s:I, s:b, s:b, s?b, s?b !}, s:{s:b !}, s:o}",
            "buildType", &types[2], "externalParameters", "job", &out->job, "step", &out->step,
            "merge", &export->merge, "half", &export->half, "later_merge", &export->later_merge,
            "later_half", &export->later_half, "internalParameters", "as_released",
            &out->as_released, "resolvedDependencies", &out->inputs) != 0)
        return gm_error_set(err, GM_INVALID, "is not the record of a result: %s", fault.text);
    if (strcmp(types[0], statement_type) != 0 || strcmp(types[1], predicate_type) != 0 ||
        strcmp(types[2], build_type) != 0)
        return gm_error_set(err, GM_INVALID, "is of a type that this release does not know");
    if (out->step < 0 || out->step > GM_JOB_STEPS_MAX ||
        (out->job != NULL && !json_is_object(out->job)) || !gm_inputs_are_valid(out->inputs))
        return gm_error_set(err, GM_INVALID, "its job, its step or its inputs are malformed");
    return out->job != NULL || json_array_size(byproducts) > 0
               ? run_unpack(out, json_array_get(byproducts, 0), err)
               : GM_OK;
}

static enum gm_status record_unpack(struct gm_provenance *out, json_t *root, struct gm_error *err)
{
    enum gm_status status = statement_unpack(out, root, err);
    if (status == GM_OK && !gm_subject_list_is_valid(out->files))
        status = gm_error_set(err, GM_INVALID,
                              "its subject must list weights, and only files of a result, each "
                              "once and with its SHA-256");
    if (status != GM_OK)
        gm_provenance_fini(out);
    return status;
}

static enum gm_status text_decode(struct gm_bytes text, json_t **out, struct gm_error *err)
{
    int line;
    const enum gm_status status =
        gm_json_decode(text, JSON_REJECT_DUPLICATES, GM_JSON_MEMORY_SMALL, out, &line, err);
    return status == GM_OK
               ? GM_OK
               : gm_error_at(err, status == GM_LIMIT ? GM_INVALID : status, "line %d", line);
}

enum gm_status gm_provenance_parse(struct gm_bytes text, struct gm_provenance *out,
                                   struct gm_error *err)
{
    json_t *root;
    *out = (struct gm_provenance){.root = NULL};
    GM_TRY(text_decode(text, &root, err));
    return record_unpack(out, root, err);
}

static enum gm_status file_decode(const char *path, struct gm_buf *text, json_t **out,
                                  struct gm_error *err)
{
    struct gm_file_info about;
    GM_TRY(gm_error_reword(err, gm_path_info(path, &about, err), path, "cannot open"));
    if (about.kind != GM_KIND_FILE || about.size_bytes == 0 ||
        about.size_bytes > GM_PROVENANCE_BYTES_MAX)
        return gm_error_set(err, GM_INVALID, "%s: expected a regular file of 1 to %d bytes", path,
                            GM_PROVENANCE_BYTES_MAX);
    GM_TRY(gm_file_read(path, text, err));
    const enum gm_status status = text_decode(gm_buf_view(text), out, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "%s", path);
}

enum gm_status gm_provenance_load(const char *folder, const char *name, json_t **out,
                                  struct gm_error *err)
{
    struct gm_buf text;
    char *path = gm_path_join(folder, name);
    *out = NULL;
    gm_buf_init(&text, GM_PROVENANCE_BYTES_MAX);
    const enum gm_status status = path != NULL ? file_decode(path, &text, out, err)
                                               : gm_error_no_memory_for(err, gm_provenance_file);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return status;
}

enum gm_status gm_provenance_read(const char *folder, struct gm_provenance *out,
                                  struct gm_error *err)
{
    json_t *root;
    *out = (struct gm_provenance){.root = NULL};
    GM_TRY(gm_provenance_load(folder, gm_provenance_file, &root, err));
    const enum gm_status status = record_unpack(out, root, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "%s/%s", folder, gm_provenance_file);
}

void gm_provenance_fini(struct gm_provenance *record)
{
    json_decref(record->root);
    *record = (struct gm_provenance){.root = NULL};
}

bool gm_provenance_has_broker_flag(const struct gm_provenance *record, const char *flag)
{
    return json_is_true(json_object_get(record->broker, flag));
}

/* ---- making ---- */

/* Returns a metric as JSON, or NULL if it is unknown. Nine digits identify any float, and keep the
   text short. */
static json_t *metric_json(float value)
{
    char text[32];
    (void)snprintf(text, sizeof text, "%.9g", (double)value);
    return isfinite(value) ? json_real(strtod(text, NULL)) : NULL;
}

static json_t *reward_json(const struct gm_reward_history *rewards, uint64_t step, bool validation)
{
    const struct gm_reward_point *point = gm_reward_history_find(rewards, step, validation);
    if (point == NULL || point->reward.count == 0)
        return NULL;
    json_t *functions = json_object();
    for (uint32_t i = 0; i < rewards->name_count; i++)
        (void)json_object_set_new(functions, rewards->names[i],
                                  metric_json(gm_mean_value(point->functions[i])));
    return json_pack("{s:o, s:o}", "mean", metric_json(gm_mean_value(point->reward)), "functions",
                     functions);
}

static json_t *figures_json(const struct gm_run_facts *run)
{
    const struct gm_diloco *diloco = &run->diloco;
    const struct gm_reward_history *rewards = run->rewards;
    char hex[GM_HASH_HEX_SIZE];
    return json_pack(
        "{s:s, s:s, s:I, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*}", "params",
        gm_hash_hex(hex, &run->params), "profile", gm_profile_name(run->profile), "steps",
        (json_int_t)run->step_count, "diloco",
        diloco->replicas == 0
            ? NULL
            : json_pack("{s:i, s:i, s:i}", "replicas", diloco->replicas, "inner_steps",
                        diloco->inner_steps, "steps", diloco->step_count),
        "loss_first", run->step > 0 ? metric_json(run->loss_first) : NULL, "loss_last",
        metric_json(run->loss_last), "loss_validation_first", metric_json(run->loss_start),
        "loss_validation", metric_json(run->loss_validation), "reward_first",
        run->step > 0 ? reward_json(rewards, 1, false) : NULL, "reward_last",
        reward_json(rewards, run->step, false), "reward_validation_first",
        reward_json(rewards, 0, true), "reward_validation", reward_json(rewards, run->step, true));
}

static json_t *byproducts_json(const struct gm_run_facts *run)
{
    char params[GM_HASH_HEX_SIZE], job[GM_HASH_HEX_SIZE], decline[GM_RUN_DECLINE_CHARS];
    if (run->step_count == 0)
        return json_array();
    return json_pack("[{s:s, s:{s:s}, s:{s:o, s:o, s:s, s:s*, s:O*, s:O*}}]", "name", "run",
                     "digest", "blake3", gm_hash_hex(params, &run->params), "annotations",
                     "figures", figures_json(run), "states",
                     run->states != NULL ? json_incref(run->states) : json_array(), "job_hash",
                     gm_hash_hex(job, &run->job_hash), "warning",
                     gm_run_got_worse(run, decline) ? decline : NULL, "broker", run->broker,
                     "samples", json_object_get(run->origin, "samples"));
}

static enum gm_status rewards_add(json_t *inputs, const char *folder, struct gm_error *err)
{
    char *path = gm_private_file_path(folder, gm_rewards_file);
    const enum gm_status status =
        path != NULL
            ? gm_input_add(inputs, "rewards", path, (struct gm_file_digest){.sha256 = false}, err)
            : gm_error_no_memory_for(err, gm_provenance_file);
    gm_mem_free(path);
    return status == GM_NOT_FOUND ? GM_OK : status;
}

enum gm_status gm_provenance_make(const struct gm_run_facts *run, struct gm_provenance *out,
                                  struct gm_error *err)
{
    json_t *definition = json_pack(
        "{s:s, s:{s:O*, s:I, s:b, s:b}, s:{s:b}, s:o}", "buildType", build_type,
        "externalParameters", "job", json_object_get(run->origin, "job"), "step",
        (json_int_t)run->step, "merge", run->merge, "half", run->half, "internalParameters",
        "as_released", json_is_true(json_object_get(run->origin, "as_released")),
        "resolvedDependencies", gm_origin_inputs(run->origin));
    json_t *root =
        json_pack("{s:s, s:[], s:s, s:{s:o, s:{s:{s:s, s:{s:s}}, s:o}}}", "_type", statement_type,
                  "subject", "predicateType", predicate_type, "predicate", "buildDefinition",
                  definition, "runDetails", "builder", "id", "urn:gradmill", "version", "gradmill",
                  run->release, "byproducts", byproducts_json(run));
    *out = (struct gm_provenance){.root = NULL};
    GM_TRY(root != NULL ? statement_unpack(out, root, err)
                        : gm_error_no_memory_for(err, gm_provenance_file));
    return run->rewards_folder != NULL && gm_run_is_rewarded(run)
               ? rewards_add(out->inputs, run->rewards_folder, err)
               : GM_OK;
}

enum gm_status gm_provenance_mark_merged(struct gm_provenance *record, bool half,
                                         struct gm_error *err)
{
    json_t *definition =
        json_object_get(json_object_get(record->root, "predicate"), "buildDefinition");
    if (json_object_update_new(json_object_get(definition, "externalParameters"),
                               json_pack("{s:b, s:b}", "later_merge", true, "later_half", half)) !=
        0)
        return gm_error_no_memory_for(err, gm_provenance_file);
    return statement_unpack(record, record->root, err);
}

char *gm_provenance_dump(const json_t *value)
{
    const size_t flags = JSON_INDENT(2) | JSON_ENSURE_ASCII;
    char *text = json_dumps(value, flags | JSON_REAL_PRECISION(15));
    json_t *again = text == NULL ? NULL : json_loads(text, 0, NULL);
    if (!json_equal(value, again)) {
        gm_mem_free(text);
        text = json_dumps(value, flags);
    }
    json_decref(again);
    return text;
}

enum gm_status gm_provenance_save(const json_t *value, const char *folder, const char *name,
                                  struct gm_error *err)
{
    char *text = gm_provenance_dump(value), *path = gm_path_join(folder, name);
    const size_t size = text != NULL ? strlen(text) + 1 : 0;
    if (text != NULL)
        text[size - 1] = '\n';
    const enum gm_status status =
        text != NULL && path != NULL
            ? gm_file_write(path, 0644, (struct gm_bytes){(const uint8_t *)text, size}, err)
            : gm_error_no_memory_for(err, gm_provenance_file);
    gm_mem_free(path);
    gm_mem_free(text);
    return status;
}

enum gm_status gm_provenance_write(struct gm_provenance *record, const char *folder,
                                   struct gm_error *err)
{
    (void)json_array_clear(record->files);
    GM_TRY(gm_subject_files_hash(folder, NULL, record->files, err));
    return gm_provenance_save(record->root, folder, gm_provenance_file, err);
}
