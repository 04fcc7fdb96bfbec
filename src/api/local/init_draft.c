#include "api/local/init_draft.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/local/init_shards.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "data/record_survey.h"
#include "model/pretrained.h"
#include "train/compose/compose_data.h"

enum { NAME_CHARS = 64 };

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* ---- what is given ---- */

/* A path from the working directory, as a job file in `folder` has to write it. A file below that
   folder gets a relative path, so that both can move together. */
static json_t *path_json(const char *here, const char *folder, const char *path, bool pattern)
{
    char parent[PATH_MAX];
    char *own = gm_path_folder(path), *whole = NULL;
    const char *slash = strrchr(path, '/');
    const bool exists = own != NULL && access(path, F_OK) == 0 && realpath(own, parent) != NULL;
    const size_t length = strlen(folder);
    if (exists)
        whole = gm_path_join(parent, slash != NULL ? slash + 1 : path);
    else
        whole = path[0] == '/' ? gm_mem_copy_text(path) : gm_path_join(here, path);
    const char *shown = whole;
    if (whole != NULL && strncmp(whole, folder, length) == 0 && whole[length] == '/' &&
        whole[length + 1] != '\0')
        shown += length + 1;
    char *escaped = shown != NULL && exists && pattern ? gm_pattern_escape(shown) : NULL;
    json_t *value = json_string(exists && pattern ? escaped : shown);
    gm_mem_free(escaped);
    gm_mem_free(whole);
    gm_mem_free(own);
    return value;
}

/* The data's file name without its extensions, as far as a job's name can hold it. */
static json_t *name_json(const char *data)
{
    const char *slash = strrchr(data, '/'), *name = slash != NULL ? slash + 1 : data;
    size_t length = 0;
    while (length < NAME_CHARS && (isalnum((unsigned char)name[length]) || name[length] == '_' ||
                                   (length > 0 && name[length] == '-')))
        length++;
    return length > 0 ? json_stringn(name, length) : json_string("job");
}

static enum gm_status text_update(struct gm_draft *draft, struct gm_error *err)
{
    gm_mem_free(draft->text);
    draft->text = json_dumps(draft->job, JSON_INDENT(2) | JSON_REAL_PRECISION(15));
    return draft->text != NULL ? GM_OK : no_memory(err);
}

enum gm_status gm_draft_begin(struct gm_draft *draft, const char *base, const char *data,
                              const struct gm_job_source *settings, struct gm_error *err)
{
    char here[PATH_MAX], folder[PATH_MAX];
    char *named = gm_path_folder(draft->path);
    const int error =
        named != NULL && realpath(named, folder) != NULL && realpath(".", here) != NULL ? 0 : errno;
    gm_mem_free(named);
    if (error != 0)
        return gm_error_errno(err, error, draft->path, "cannot create");
    draft->job =
        json_pack("{s:i, s:o, s:{s:o}, s:{s:o}, s:{}}", "version", 2, "name", name_json(data),
                  "model", "base",
                  gm_pretrained_has(base, "config.json") ? path_json(here, folder, base, false)
                                                         : json_string(base),
                  "data", "path", path_json(here, folder, data, true), "adapter");
    if (draft->job == NULL)
        return gm_error_set(err, GM_USAGE, "a job file can only name paths that are UTF-8");
    GM_TRY(text_update(draft, err));
    struct gm_job_source source = *settings;
    struct gm_json *doc;
    source.text = draft->text;
    GM_TRY(gm_job_source_load(&source, &doc, err));
    draft->given = json_deep_copy(doc->root);
    gm_json_free(doc);
    return draft->given != NULL ? GM_OK : no_memory(err);
}

/* ---- choices ---- */

/* Takes `value` and `reason`. */
static enum gm_status choose(struct gm_draft *draft, json_t *object, const char *field,
                             json_t *value, json_t *reason, struct gm_error *err)
{
    int failed = json_object_set_new(object, field, value);
    failed |= json_object_set_new(draft->choices, field, reason);
    return failed == 0 ? GM_OK : no_memory(err);
}

static enum gm_status records_survey(struct gm_draft *draft, enum gm_survey *out,
                                     struct gm_error *err)
{
    struct gm_job *job;
    GM_TRY(text_update(draft, err));
    GM_TRY(
        gm_job_open(&(struct gm_job_source){.path = draft->path, .text = draft->text}, &job, err));
    enum gm_status status = GM_OK;
    *out = GM_SURVEY_SAMPLES;
    if (job->data.kind == GM_DATA_TEXT) {
        char *pattern = gm_compose_files_pattern(job, "path");
        status = pattern != NULL ? gm_records_survey(pattern, job->data.columns, out, err)
                                 : no_memory(err);
        gm_mem_free(pattern);
    }
    gm_job_free(job);
    return status;
}

static enum gm_status objective_choose(struct gm_draft *draft, struct gm_error *err)
{
    static const struct {
        const char *name, *reason;
    } objectives[] = {
        [GM_SURVEY_SAMPLES] = {"sft", "the data has answers or texts to learn"},
        [GM_SURVEY_PAIRS] = {"dpo", "the records have a chosen and a rejected answer"},
        [GM_SURVEY_PROMPTS] =
            {"grpo", "the records have only prompts; train it from Python, with a reward function"},
    };
    enum gm_survey found;
    if (json_object_get(draft->job, "objective") != NULL)
        return GM_OK;
    GM_TRY(records_survey(draft, &found, err));
    return choose(draft, draft->job, "objective", json_string(objectives[found].name),
                  json_sprintf("%s, because %s", objectives[found].name, objectives[found].reason),
                  err);
}

static enum gm_status adapter_choose(struct gm_draft *draft, struct gm_error *err)
{
    const json_t *adapter = json_object_get(draft->job, "adapter");
    if (!json_is_object(adapter) || json_object_size(adapter) > 0)
        return GM_OK;
    return choose(
        draft, draft->job, "adapter", json_pack("{s:i, s:i}", "rank", 16, "alpha", 32),
        json_string("LoRA of rank 16, because it needs far less memory than training all weights"),
        err);
}

static enum gm_status precision_choose(struct gm_draft *draft, const struct gm_draft_target *target,
                                       struct gm_error *err)
{
    const char *objective = json_string_value(json_object_get(draft->job, "objective"));
    const bool allows_int8 = json_object_get(draft->job, "adapter") != NULL &&
                             (objective == NULL || strcmp(objective, "grpo") != 0);
    const char *int8 = target->int8_gains && allows_int8
                           ? "; the experimental \"precision\": \"int8\" would be much faster there"
                           : "";
    const char *native = gm_profile_name(target->native);
    if (json_object_get(draft->job, "precision") != NULL ||
        json_object_get(draft->job, "profile") != NULL)
        return GM_OK;
    if (gm_profile_is_tensor(target->native))
        return choose(
            draft, draft->job, "profile", json_string(native),
            json_sprintf("%s, because that is the native bf16 of %s%s", native, target->name, int8),
            err);
    return choose(draft, draft->job, "precision", json_string("f32"),
                  json_sprintf("f32, because %s would have to emulate bf16%s", target->name, int8),
                  err);
}

static enum gm_status draft_try(struct gm_draft *draft, const struct gm_draft_target *target,
                                enum gm_draft_fit *fit, struct gm_error *err)
{
    gm_composed_fini(&draft->composed);
    GM_TRY(text_update(draft, err));
    const struct gm_job_source source = {
        .path = draft->path, .text = draft->text, .has_rewards = true, .feeds = target->remote};
    GM_TRY(gm_compose_source(&source, GM_COMPOSE_OUTLINE, draft->store, &draft->composed, err));
    return target->holds(target->ctx, &draft->composed, fit, err);
}

static enum gm_status shards_choose(struct gm_draft *draft, const struct gm_draft_target *target,
                                    enum gm_draft_fit *fit, struct gm_error *err)
{
    const struct gm_job *job = draft->composed.job;
    struct gm_init_shards choice;
    char reason[GM_ERROR_TEXT_SIZE] = "";
    if (target->card_count < 2 || !job->train.shards_open || job->train.diloco.outer.replicas > 0)
        return GM_OK;
    GM_TRY(gm_init_shards_choose(&draft->composed, target->card_count, &choice, err));
    if (choice.batch_for_all == 0)
        gm_text_append(reason, sizeof reason, "%u, so that %u cards can share each step",
                       choice.shards, target->card_count);
    else
        gm_text_append(reason, sizeof reason,
                       "%u, because more would raise the samples in a step; --set train.batch=%u "
                       "would use all %u cards",
                       choice.shards, choice.batch_for_all, target->card_count);
    if (target->cards_hint != NULL)
        gm_text_append(reason, sizeof reason, " (%s)", target->cards_hint);
    if (json_object_set_new(draft->choices, "shards", json_string(reason)) != 0)
        return no_memory(err);
    if (choice.shards == job->train.shards)
        return GM_OK;
    /* The default of the batch depends on the shards, so it is written too. */
    json_t *more = json_pack("{s:{s:I, s:I}}", "train", "batch", (json_int_t)job->train.batch,
                             "shards", (json_int_t)choice.shards);
    const int failed = json_object_update_recursive(draft->job, more);
    json_decref(more);
    return failed == 0 ? draft_try(draft, target, fit, err) : no_memory(err);
}

enum gm_status gm_draft_suit(struct gm_draft *draft, const struct gm_draft_target *target,
                             enum gm_draft_fit *fit, struct gm_error *err)
{
    json_decref(draft->job);
    json_decref(draft->choices);
    draft->job = json_deep_copy(draft->given);
    draft->choices = json_object();
    GM_TRY(objective_choose(draft, err));
    GM_TRY(adapter_choose(draft, err));
    GM_TRY(precision_choose(draft, target, err));
    GM_TRY(draft_try(draft, target, fit, err));
    GM_TRY(shards_choose(draft, target, fit, err));
    const struct gm_model *base = draft->composed.model->base;
    if (*fit == GM_DRAFT_FITS || base == NULL || gm_model_is_quantized(base))
        return GM_OK;
    GM_TRY(choose(
        draft, json_object_get(draft->job, "model"), "quantize", json_string("nf4"),
        json_sprintf("nf4, because the base does not fit the memory of %s otherwise", target->name),
        err));
    return draft_try(draft, target, fit, err);
}

void gm_draft_fini(struct gm_draft *draft)
{
    gm_composed_fini(&draft->composed);
    json_decref(draft->given);
    json_decref(draft->job);
    json_decref(draft->choices);
    gm_mem_free(draft->text);
}
