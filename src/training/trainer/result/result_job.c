#include "training/trainer/result/result_job.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file_name.h"
#include "training/model/adapter.h"
#include "training/model/fingerprint.h"
#include "training/trainer/result/model_card.h"
#include "training/trainer/result/provenance_inputs.h"
#include "training/trainer/result/result_prompting.h"

/* ---- the job ---- */

json_t *gm_result_job_field(const struct gm_result_job *result, const char *section,
                            const char *name)
{
    return json_object_get(json_object_get(result->job, section), name);
}

const char *gm_result_job_base(const struct gm_result_job *result)
{
    return result->pinned[0] != '\0'
               ? result->pinned
               : json_string_value(gm_result_job_field(result, "model", "base"));
}

bool gm_result_base_pin(char out[static GM_RESULT_BASE_CHARS], const char *name, const char *commit)
{
    struct gm_hub_model model;
    const bool valid = name != NULL && commit != NULL && gm_hub_is_commit(commit) &&
                       gm_hub_model_read(name, NULL, &model, NULL) == GM_OK;
    if (valid)
        (void)snprintf(out, GM_RESULT_BASE_CHARS, "%s@%.40s", model.name, commit);
    return valid;
}

/* Sets `result->pinned`. The earliest provenance records lack the base's commit, which then comes
   from the model card. */
static void base_commit_pin(struct gm_result_job *result, const char *folder)
{
    char shown[GM_HUB_REVISION_SIZE];
    const char *commit = gm_inputs_base_commit(result->record.inputs);
    if (commit == NULL)
        commit = gm_model_card_revision_read(folder, shown);
    (void)gm_result_base_pin(result->pinned, gm_result_job_base(result), commit);
}

static void job_prompt_settings_add(json_t *job, const char *folder)
{
    json_t *prompting = gm_prompting_read(folder), *data = json_object_get(job, "data");
    if (data != NULL)
        (void)json_object_update_missing(data, prompting);
    else
        (void)json_object_set(job, "data", prompting);
    json_decref(prompting);
}

/* Cuts paths on network servers down to their file names. Callers look for the job's inputs, and an
   untrusted record must not make them contact a server. */
static void network_paths_strip(json_t *paths)
{
    const char *path = json_string_value(paths);
    if (path != NULL && gm_path_is_network_share(path))
        (void)json_string_set(paths, gm_path_name(path)); /* Jansson copies before it frees. */
    for (size_t i = 0; i < json_array_size(paths); i++)
        network_paths_strip(json_array_get(paths, i));
}

void gm_result_job_read(const char *folder, struct gm_result_job *out)
{
    struct gm_error why;
    *out = (struct gm_result_job){.source = GM_RESULT_RECORD};
    if (gm_pretrained_has(folder, gm_provenance_file) &&
        gm_provenance_read(folder, &out->record, &why) != GM_OK)
        gm_warn(&out->warnings, "the record of the training is ignored: %s", why.text);
    out->job = json_deep_copy(out->record.job);
    if (out->job == NULL) {
        out->job = gm_model_card_job_read(folder);
        out->source = json_is_object(out->job) ? GM_RESULT_CARD : GM_RESULT_UNKNOWN;
    }
    if (out->source == GM_RESULT_CARD)
        gm_warn(&out->warnings,
                "%s has no job in a %s, so the settings of its training are taken from its model "
                "card",
                folder, gm_provenance_file);
    gm_job_recorded_version_add(out->job);
    if (out->source == GM_RESULT_UNKNOWN) {
        json_decref(out->job);
        out->job = json_object();
    }
    for (const struct gm_input_role *role = gm_input_roles; role->name != NULL; role++)
        network_paths_strip(json_object_get(gm_input_role_section(role, out->job), role->field));
    job_prompt_settings_add(out->job, folder);
    base_commit_pin(out, folder);
}

void gm_result_job_fini(struct gm_result_job *result)
{
    json_decref(result->job);
    result->job = NULL;
    gm_provenance_fini(&result->record);
}

/* ---- the job's inputs ---- */

/* Removes provenance.json from a list of input files. It changes with the release that wrote it,
   and affects no computation. */
static void provenance_entry_remove(json_t *list)
{
    for (size_t i = json_array_size(list); i-- > 0;) {
        const char *name = json_string_value(json_object_get(json_array_get(list, i), "name"));
        if (name != NULL && strcmp(name, gm_provenance_file) == 0)
            (void)json_array_remove(list, i);
    }
}

bool gm_result_job_has_input_folder(const struct gm_result_job *result, const char *role,
                                    const char *folder, const atomic_bool *cancelled)
{
    const struct gm_input_role of = {.name = role, .kind = GM_INPUT_FOLDER};
    if (!gm_input_is_listed(result->record.inputs, role, &(uint64_t){0}))
        return false;
    json_t *recorded = json_copy(result->record.inputs), *found = json_array();
    const bool listed =
        recorded != NULL && gm_input_folder_add(found, role, folder, cancelled, NULL) == GM_OK;
    provenance_entry_remove(recorded);
    provenance_entry_remove(found);
    const bool same = listed && gm_inputs_compare(recorded, found, &of, NULL) == GM_OK;
    json_decref(found);
    json_decref(recorded);
    return same;
}

/* ---- opening ---- */

char *gm_result_locate(const char *path)
{
    char *folder;
    return !gm_path_exists(path) && gm_hub_find_model_or_adapter(path, &folder, NULL) == GM_OK
               ? folder
               : gm_mem_copy_text(path);
}

/* Returns whether the adapter still names the pulled base of its job. A user who has edited its
   config, or has a local folder of that name, means another base. */
static bool adapter_uses_pinned_base(const char *folder, const struct gm_result_job *result)
{
    struct gm_hub_model named, recorded;
    struct gm_json *doc = gm_json_find(folder, gm_adapter_config_file);
    const json_t *config = doc != NULL ? doc->root : NULL;
    const char *name = gm_pretrained_base_named(folder, config);
    const char *revision = json_string_value(json_object_get(config, "revision"));
    const char *base = json_string_value(gm_result_job_field(result, "model", "base"));
    const bool names =
        result->pinned[0] != '\0' && name != NULL && !gm_pretrained_has(name, "config.json") &&
        gm_hub_model_read(name, revision, &named, NULL) == GM_OK &&
        gm_hub_model_read(base, NULL, &recorded, NULL) == GM_OK &&
        strcmp(named.name, recorded.name) == 0 && strcmp(named.revision, recorded.revision) == 0;
    gm_json_free(doc);
    return names;
}

const char *gm_result_base_find(const char *folder, char out[static GM_RESULT_BASE_CHARS])
{
    struct gm_result_job result;
    char *base = NULL;
    gm_result_job_read(folder, &result);
    const bool found = adapter_uses_pinned_base(folder, &result) &&
                       gm_hub_find(result.pinned, &base, NULL) == GM_OK;
    memcpy(out, result.pinned, sizeof result.pinned);
    gm_mem_free(base);
    gm_result_job_fini(&result);
    return found ? out : NULL;
}

static enum gm_status pinned_base_open(const char *folder, const char *pinned,
                                       struct gm_pretrained *out, struct gm_error *err)
{
    char *base;
    struct gm_error why;
    if (gm_hub_find(pinned, &base, &why) == GM_OK) {
        gm_mem_free(base);
        GM_TRY(gm_pretrained_open(folder, pinned, out, err));
        /* The record has named this base, and not the user. */
        const enum gm_status fits = gm_fingerprint_compare(out->weights, pinned, folder, NULL, err);
        if (fits != GM_OK)
            gm_pretrained_close(out);
        return fits;
    }
    const enum gm_status status = gm_pretrained_open(folder, NULL, out, err);
    if (status == GM_OK)
        gm_warn(&out->warnings,
                "the adapter was trained on another commit of its base than the one that is used; "
                "`gradmill pull %s` fetches the right one",
                pinned);
    if (status == GM_INVALID)
        return gm_error_at(err, status, "the base's commit is missing (`gradmill pull %s`)",
                           pinned);
    if (status != GM_NOT_FOUND || err == NULL)
        return status;
    *err = why;
    return gm_error_at(err, status, "%s: its base is missing (--base names another place)", folder);
}

enum gm_status gm_result_open(const char *path, const char *base, struct gm_pretrained *out,
                              struct gm_error *err)
{
    struct gm_result_job result = {0};
    char *folder = gm_result_locate(path);
    *out = (struct gm_pretrained){0};
    if (folder == NULL)
        return gm_error_no_memory(err);
    if (base == NULL && gm_pretrained_has(folder, gm_adapter_config_file))
        gm_result_job_read(folder, &result);
    const enum gm_status status = adapter_uses_pinned_base(folder, &result)
                                      ? pinned_base_open(folder, result.pinned, out, err)
                                      : gm_pretrained_open(folder, base, out, err);
    gm_result_job_fini(&result);
    gm_mem_free(folder);
    return status;
}
