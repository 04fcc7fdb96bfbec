/* The verification level "inputs". It composes the recorded job with the verifier's own copies of
   the input files, and compares their digests and the files that follow from them. */
#include <stdio.h>
#include <string.h>

#include "features/train/job_options.h"
#include "features/verify/result.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file_name.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/fingerprint.h"
#include "training/model/job/job_base.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/provenance_inputs.h"
#include "training/trainer/result/result_files.h"
#include "training/trainer/result/result_finish.h"
#include "training/trainer/result/result_modelfile.h"
#include "training/trainer/result/result_sentencepiece.h"

enum { LABEL_CHARS = 512 };

/* ---- the job ---- */

/* Returns the path that a command-line option gives for an input's role, or NULL if the option is
   for another role. */
static const char *option_path_for_role(const char *role, const char *option, const char *value)
{
    const size_t length = strlen(role);
    if (strcmp(option + 2, role) == 0)
        return value;
    const bool named = strncmp(value, role, length) == 0 && value[length] == '=';
    return strcmp(option, "--input") == 0 && named ? value + length + 1 : NULL;
}

static bool is_input_option(const char *option)
{
    return gm_text_word_find("--base --data --input", option) != NULL;
}

/* Returns the absolute path as a JSON string, or NULL if it is not UTF-8. A base that is not a
   folder is left as the name of a pulled model. */
static json_t *path_json(const struct gm_input_role *role, const char *here, const char *path)
{
    if (gm_path_is_absolute(path) || (role == gm_input_roles && !gm_pretrained_has(path, ".")))
        return json_string(path);
    char *escaped = role->kind == GM_INPUT_PATTERN ? gm_pattern_escape(here) : NULL;
    json_t *absolute = json_sprintf("%s/%s", escaped != NULL ? escaped : here, path);
    gm_mem_free(escaped);
    return absolute;
}

/* Returns the folder from "--input folder=", which has the job's files under their recorded names,
   or NULL. */
static const char *folder_find(const struct gm_args *args)
{
    const char *folder = NULL;
    for (size_t i = 0; folder == NULL && i < args->repeat_count; i++)
        folder = option_path_for_role("folder", args->repeats[i].name, args->repeats[i].value);
    return folder;
}

/* Returns the last part of a recorded path, or NULL if that is no safe file name. The rest is
   dropped, so that a record cannot lead out of the folder. */
static const char *member_name(const char *recorded)
{
    const char *name = recorded != NULL ? gm_path_last_part(recorded) : "";
    return gm_file_name_is_safe(name, strlen(name)) ? name : NULL;
}

static json_t *member_json(const struct gm_input_role *role, const char *here, const char *folder,
                           const char *name)
{
    char *path = gm_path_join(folder, name);
    json_t *member = path != NULL ? path_json(role, here, path) : NULL;
    gm_mem_free(path);
    return member;
}

/* Replaces the job's path for one role by the paths from the command line, and adds the number of
   options that it used to *used. */
static enum gm_status role_paths_replace(const struct gm_args *args,
                                         const struct gm_input_role *role, const char *here,
                                         json_t *holder, size_t *used, struct gm_error *err)
{
    json_t *paths = json_array();
    int failed = 0;
    for (size_t i = 0; i < args->repeat_count; i++) {
        const char *option = args->repeats[i].name;
        const char *path = is_input_option(option)
                               ? option_path_for_role(role->name, option, args->repeats[i].value)
                               : NULL;
        char *parent =
            path != NULL && strcmp(role->name, "parent") == 0 ? gm_result_locate(path) : NULL;
        path = parent != NULL ? parent : path;
        failed |= path != NULL && json_array_append_new(paths, path_json(role, here, path)) != 0;
        gm_mem_free(parent);
    }
    const char *folder = folder_find(args);
    const char *recorded = member_name(json_string_value(json_object_get(holder, role->field)));
    *used += json_array_size(paths);
    if (json_array_size(paths) == 0 && folder != NULL && recorded != NULL &&
        role->kind == GM_INPUT_FILE)
        failed |= json_array_append_new(paths, member_json(role, here, folder, recorded));
    const size_t count = json_array_size(paths);
    const bool listed = role->kind == GM_INPUT_PATTERN;
    failed |= count > 0 &&
              json_object_set(holder, role->field, listed ? paths : json_array_get(paths, 0)) != 0;
    json_decref(paths);
    if (failed != 0)
        return gm_error_set(err, GM_USAGE, "the path of the input \"%s\" is not UTF-8", role->name);
    if (count == 1 || (count > 1 && listed))
        return GM_OK;
    char usage[GM_INPUT_USAGE_CHARS];
    return gm_error_set(err, GM_USAGE,
                        "the job has the input \"%s\": name your copy once, as %sPATH", role->name,
                        gm_input_role_option(role, usage));
}

static enum gm_status paths_bind(const struct gm_args *args, json_t *job, struct gm_error *err)
{
    char here[GM_PATH_MAX], roles[128] = "";
    size_t given = 0, used = folder_find(args) != NULL;
    GM_TRY(gm_path_current(here, err));
    for (size_t i = 0; i < args->repeat_count; i++)
        given += is_input_option(args->repeats[i].name);
    for (const struct gm_input_role *role = gm_input_roles; role->name != NULL; role++) {
        json_t *holder = gm_input_role_section(role, job);
        if (holder == NULL)
            continue;
        GM_TRY(role_paths_replace(args, role, here, holder, &used, err));
        gm_text_append(roles, sizeof roles, "%s%s", roles[0] != '\0' ? ", " : "", role->name);
    }
    return used == given ? GM_OK
                         : gm_error_set(err, GM_USAGE, "the job has only these inputs: %s", roles);
}

/* Builds the job's source with the verifier's paths. Its folder is set to provenance.json, a
   regular file, so a relative path that was not replaced cannot be opened. */
static enum gm_status job_source_make(struct gm_result_check *check, struct gm_error *err)
{
    json_t *job = json_deep_copy(check->record.job);
    enum gm_status status =
        job != NULL ? paths_bind(&check->call->args, job, err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = gm_result_base_choose(check, job, err);
    else if (gm_args_given(&check->call->args, "--base") == NULL)
        status = gm_result_base_hint_append(check, status, err);
    check->job_text = json_dumps(job, JSON_INDENT(2));
    check->job_path = gm_path_join(check->folder, "provenance.json/job");
    json_decref(job);
    GM_TRY(status);
    check->source =
        (struct gm_job_source){.path = check->job_path,
                               .text = check->job_text,
                               .rules = gm_job_recorded_rules(check->record.job, ""),
                               .as_released = check->record.as_released,
                               .has_rewards = true,
                               .thread_count = gm_args_job(&check->call->args, NULL).thread_count};
    return check->job_text != NULL && check->job_path != NULL ? GM_OK : gm_error_no_memory(err);
}

/* ---- digests ---- */

/* Compares the inputs' digests with the record. If `fetch` had no rewards file, the record lists
   none; the given one must then still be a regular file. */
static enum gm_status digests_compare(const struct gm_result_check *check, const struct gm_job *job,
                                      json_t *found, struct gm_error *err)
{
    struct gm_file_digest rewards = {.cancelled = check->call->cancelled};
    const bool listed = gm_input_is_listed(check->record.inputs, "rewards", &rewards.prefix_bytes);
    if (job->grpo.record != NULL)
        GM_TRY(gm_input_add(found, "rewards", job->grpo.record, rewards, err));
    const enum gm_status base = gm_inputs_compare(check->record.inputs, found, gm_input_roles, err);
    GM_TRY(gm_result_base_hint_append(check, base, err));
    for (const struct gm_input_role *role = gm_input_roles + 1; role->name != NULL; role++) {
        if (role->kind != GM_INPUT_LOG || listed)
            GM_TRY(gm_inputs_compare(check->record.inputs, found, role, err));
    }
    return GM_OK;
}

static enum gm_status job_check(const struct gm_result_check *check, struct gm_job *job,
                                bool replays, struct gm_error *err)
{
    json_t *origin;
    if (job->profile == GM_PROFILE_PRIVATE || (replays && !gm_profile_is_exact(job->profile)))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "nobody can replay a job under the profile %s, whose weights do not "
                            "follow from its inputs alone",
                            gm_profile_name(job->profile));
    if (job->model.base != NULL)
        GM_TRY(gm_result_base_hint_append(check, gm_job_base_find(job, err), err));
    GM_TRY(gm_origin_record_make(job, check->call->cancelled, &origin, err));
    const enum gm_status status =
        digests_compare(check, job, json_object_get(origin, "inputs"), err);
    json_decref(origin);
    return status;
}

/* ---- files ---- */

/* `fetch` writes these only if the base is on its machine. */
static bool file_is_optional(const char *name)
{
    return strcmp(name, gm_fingerprint_file) == 0 || strcmp(name, gm_sentencepiece_file) == 0;
}

static bool needs_weights(const char *name)
{
    return strstr(name, ".safetensors") != NULL || strcmp(name, gm_fingerprint_file) == 0 ||
           strcmp(name, gm_result_tower_file) == 0;
}

enum gm_status gm_result_files_compare(const struct gm_result_check *check, const json_t *own,
                                       bool trained, struct gm_error *err)
{
    for (const char *const *name = gm_subject_names; *name != NULL; name++) {
        const char *claimed = gm_subject_file_digest(check->record.files, *name);
        const char *made = gm_subject_file_digest(own, *name);
        /* The Modelfile is compared only before training, when it is written in the recorded
           form. */
        const bool skipped =
            (trained ? strcmp(*name, gm_modelfile_name) == 0 : needs_weights(*name)) ||
            (claimed == NULL && (made == NULL || file_is_optional(*name))) ||
            (check->config_checked && strcmp(*name, gm_adapter_config_file) == 0);
        if (!skipped && (claimed == NULL || made == NULL || strcmp(claimed, made) != 0))
            return gm_error_set(err, GM_UNTRUSTED, "the job and these inputs give %s %s%s",
                                made == NULL      ? "no"
                                : claimed == NULL ? "a file"
                                                  : "another",
                                *name, claimed == NULL ? ", which the folder lacks" : "");
    }
    return GM_OK;
}

/* Removes the base's name from an adapter's config, and returns it as NAME or NAME@REVISION. */
static const char *base_name_extract(json_t *config, char out[static LABEL_CHARS])
{
    const char *name = json_string_value(json_object_get(config, "base_model_name_or_path"));
    const char *revision = json_string_value(json_object_get(config, "revision"));
    (void)snprintf(out, LABEL_CHARS, "%s%s%s", name != NULL ? name : "",
                   revision != NULL ? "@" : "", revision != NULL ? revision : "");
    (void)json_object_del(config, "base_model_name_or_path");
    if (revision != NULL)
        (void)json_object_del(config, "revision");
    return out;
}

/* Returns whether `label`, an adapter's name for its base, means the pulled base of the verifier's
   job. Without a revision it matches any commit, and with the recorded branch or tag it matches the
   recorded commit. */
static bool label_is_pulled(const struct gm_result_check *check, const char *label,
                            const struct gm_job *job)
{
    const size_t length = strcspn(job->model.base, "@");
    return strncmp(label, job->model.base, length) == 0 &&
           (label[length] == '\0' ||
            (label[length] == '@' && !gm_hub_is_commit(label + length + 1) &&
             strcmp(job->model.base, check->pinned) == 0) ||
            (label[length] == '@' &&
             strcmp(label + length + 1, gm_path_last_part(job->base)) == 0));
}

/* Checks the name that the adapter's config gives its base. A local path may be anything. A Hub
   name is what loaders will download, so it must be the recorded job's, and also the verifier's if
   that is a Hub name too. */
static enum gm_status base_name_check(struct gm_result_check *check, const struct gm_job *job,
                                      json_t *claimed, json_t *own, struct gm_error *err)
{
    char label[LABEL_CHARS], own_label[LABEL_CHARS];
    const char *recorded =
        json_string_value(json_object_get(json_object_get(check->record.job, "model"), "base"));
    if (strcmp(base_name_extract(claimed, label), base_name_extract(own, own_label)) == 0 ||
        !json_equal(claimed, own))
        return GM_OK; /* The usual comparison of the files' digests decides. */
    if (!gm_path_is_absolute_on_any_os(label) && label[0] != '.' &&
        (recorded == NULL || strcmp(label, recorded) != 0 ||
         (job->base_pulled && !label_is_pulled(check, label, job))))
        return gm_error_set(err, GM_UNTRUSTED,
                            "the adapter names the base \"%.200s\", which is not both the recorded "
                            "job's and the one that --base names",
                            label);
    check->config_checked = true;
    if (recorded != NULL && strcmp(label, recorded) == 0 &&
        (check->base_links != NULL || (job->base_pulled && label_is_pulled(check, label, job))))
        return GM_OK; /* The verifier has only named the revision more exactly. */
    check->base_renamed = true;
    gm_call_log(check->call, GM_LOG_WARN,
                "the adapter names its base \"%.200s\", and only the files that --base names are "
                "checked; load it with those",
                label);
    return GM_OK;
}

static enum gm_status skeleton_compare(struct gm_result_check *check,
                                       const struct gm_composed *composed, const char *folder,
                                       struct gm_error *err)
{
    const bool adapter =
        gm_subject_file_digest(check->record.files, gm_adapter_config_file) != NULL;
    struct gm_json *claimed = adapter ? gm_json_find(check->folder, gm_adapter_config_file) : NULL;
    struct gm_json *own = gm_json_find(folder, gm_adapter_config_file);
    json_t *files = json_array();
    enum gm_status status = gm_subject_files_hash(folder, NULL, files, err);
    if (status == GM_OK && claimed != NULL && own != NULL)
        status = base_name_check(check, composed->job, claimed->root, own->root, err);
    if (status == GM_OK)
        status = gm_result_files_compare(check, files, false, err);
    json_decref(files);
    gm_json_free(own);
    gm_json_free(claimed);
    return status;
}

static enum gm_status outline_check(struct gm_result_check *check,
                                    const struct gm_composed *composed, const char *scratch,
                                    struct gm_error *err)
{
    const struct gm_provenance *record = &check->record;
    const uint32_t step_count = composed->recipe.step_count;
    char folder[GM_PATH_MAX], merged[GM_PATH_MAX];
    if (record->step > step_count)
        return gm_error_set(err, GM_UNTRUSTED, "the record claims step %lld of a job that has %u",
                            record->step, step_count);
    check->rounds = composed->recipe.diloco.replicas != 0;
    check->samples = composed->prompts != NULL;
    check->operations =
        gm_composed_training_operations(composed) * (double)record->step / step_count;
    for (uint32_t i = 0; i < composed->dataset.field_count; i++)
        check->data_bytes += gm_composed_blob_bytes(composed, &composed->dataset.fields[i].root);
    (void)snprintf(folder, sizeof folder, "%s/result", scratch);
    (void)snprintf(merged, sizeof merged, "%s/merged", scratch);
    GM_TRY(gm_dir_make(folder, 0700, err));
    GM_TRY(gm_dir_make(merged, 0700, err));
    GM_TRY(gm_result_skeleton_write(composed, record, folder, merged, err));
    return skeleton_compare(check, composed, record->export.later_merge ? merged : folder, err);
}

/* Composes and checks the job's outline. That reads no weights and writes no steps, so it is cheap
   however many steps the record claims. */
static enum gm_status job_outline_verify(struct gm_result_check *check, struct gm_error *err)
{
    char *scratch;
    struct gm_blob_store *store = NULL;
    struct gm_composed composed;
    struct gm_job_source source = check->source;
    source.lengths_only = true;
    GM_TRY(gm_scratch_make(&scratch, err));
    enum gm_status status = gm_blob_store_open(scratch, 0, &store, err);
    if (status == GM_OK) {
        gm_blob_store_cancel_on(store, check->call->cancelled);
        status = gm_compose_source(&source, GM_COMPOSE_OUTLINE, store, &composed, err);
    }
    if (status == GM_OK) {
        status = outline_check(check, &composed, scratch, err);
        gm_composed_fini(&composed);
    }
    gm_blob_store_close(store);
    gm_scratch_remove(scratch);
    return status;
}

enum gm_status gm_result_inputs_check(struct gm_result_check *check, bool replays,
                                      struct gm_error *err)
{
    struct gm_job *job;
    if (check->record.job == NULL)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "%s records no job, so only its files can be checked: it is federated, "
                            "or was fetched without --job, or merged from files without a record",
                            check->folder);
    if (replays && gm_subject_file_digest(check->record.files, gm_result_tower_file) != NULL)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "%s lacks its vision tower: add it with gradmill merge, and replay that",
            check->folder);
    struct gm_result_job recorded;
    gm_result_job_read(check->folder, &recorded);
    memcpy(check->pinned, recorded.pinned, sizeof check->pinned);
    gm_result_job_fini(&recorded);
    GM_TRY(job_source_make(check, err));
    GM_TRY(gm_job_open(&check->source, &job, err));
    const enum gm_status status = job_check(check, job, replays, err);
    gm_job_free(job);
    return status == GM_OK ? job_outline_verify(check, err) : status;
}
