/* gradmill_pull: downloads a model from the Hugging Face Hub. */
#include <stdio.h>
#include <string.h>

#include "features/train/value.h"
#include "features/weights/calls.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/hub/hub.h"
#include "foundations/text/tokenizer.h"
#include "training/model/adapter.h"
#include "training/model/config_file.h"
#include "training/trainer/result/provenance_files.h"
#include "training/trainer/result/result_job.h"

enum { EVENT_EVERY_NS = 50000000 };

struct pull {
    struct gm_call *call;
    uint64_t done_bytes, total_bytes;
    uint64_t told_ns;
};

static void progress_event_emit(struct pull *pull)
{
    pull->told_ns = gm_clock_monotonic_ns();
    gm_call_event_emit(pull->call, json_pack("{s:s, s:s, s:I, s:I}", "event", "transfer", "what",
                                             "fetching", "bytes", (json_int_t)pull->done_bytes,
                                             "total_bytes", (json_int_t)pull->total_bytes));
}

static enum gm_status on_download_start(void *ctx, uint64_t total_bytes, struct gm_error *err)
{
    struct pull *pull = ctx;
    (void)err;
    pull->total_bytes = total_bytes;
    progress_event_emit(pull);
    return GM_OK;
}

static void on_download_progress(void *ctx, uint64_t size_bytes)
{
    struct pull *pull = ctx;
    const uint64_t left_bytes = pull->total_bytes - pull->done_bytes;
    pull->done_bytes += size_bytes < left_bytes ? size_bytes : left_bytes;
    if (size_bytes >= left_bytes || gm_clock_monotonic_ns() - pull->told_ns >= EVENT_EVERY_NS)
        progress_event_emit(pull);
}

static void on_download_retry(void *ctx, const char *why, uint32_t wait_s)
{
    const struct pull *pull = ctx;
    gm_call_log(pull->call, GM_LOG_INFO, "%s: trying again in %u s", why, wait_s);
}

static bool pull_stopped(void *ctx)
{
    const struct pull *pull = ctx;
    return atomic_load(pull->call->cancelled);
}

static enum gm_status config_check(void *ctx, const char *path, struct gm_error *err)
{
    const struct pull *pull = ctx;
    struct gm_warnings warnings = {""};
    if (gm_model_config_check(path, &warnings, err) != GM_OK)
        return gm_error_at(err, err->status, "no weights were downloaded");
    gm_call_warn(pull->call, &warnings);
    return GM_OK;
}

/* Only warns if the tokenizer is unusable, since the model can still be trained on token ids. */
static enum gm_status tokenizer_check(void *ctx, const char *path, struct gm_error *err)
{
    const struct pull *pull = ctx;
    struct gm_tokenizer *tokenizer;
    struct gm_error why;
    (void)err;
    if (gm_tokenizer_open(path, &tokenizer, &why) != GM_OK)
        gm_call_log(pull->call, GM_LOG_WARN,
                    "this model can be trained only on token ids, and not on text, so stop the "
                    "download unless you have those: %s",
                    why.text);
    gm_tokenizer_free(tokenizer);
    return GM_OK;
}

/* If the download is an adapter whose base model is not cached, tells the user how to fetch it. The
   base is large and was chosen by the adapter's publisher, so we do not fetch it unasked. */
static void base_download_suggest(struct gm_call *call, const char *folder)
{
    struct gm_result_job result;
    struct gm_hub_model base;
    struct gm_json *config = gm_json_find(folder, gm_adapter_config_file);
    if (config == NULL)
        return;
    char name[GM_RESULT_BASE_CHARS], *found = NULL;
    gm_result_job_read(folder, &result);
    const bool pinned = result.pinned[0] != '\0';
    const char *text =
        pinned ? result.pinned
               : json_string_value(json_object_get(config->root, "base_model_name_or_path"));
    const char *revision =
        pinned ? NULL : json_string_value(json_object_get(config->root, "revision"));
    if (text != NULL && gm_hub_model_read(text, revision, &base, NULL) == GM_OK) {
        (void)snprintf(name, sizeof name, "%s@%s", base.name, base.revision);
        if (gm_hub_find(name, &found, NULL) != GM_OK)
            gm_call_log(call, GM_LOG_INFO,
                        "this is an adapter, and `gradmill pull %s` fetches its base", name);
    }
    gm_mem_free(found);
    gm_result_job_fini(&result);
    gm_json_free(config);
}

static json_t *result_json(const struct gm_hub_model *model, const char *folder)
{
    char base[GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE];
    const bool is_main = strcmp(model->revision, "main") == 0;
    (void)snprintf(base, sizeof base, "%s%s%s", model->name, is_main ? "" : "@",
                   is_main ? "" : model->revision);
    return json_pack("{s:o, s:o, s:o}", "model", gm_value_text(model->name), "folder",
                     gm_value_text(folder), "base", gm_value_text(base));
}

static enum gm_status pull_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    const char *name = *(const char **)ctx;
    struct pull pull = {.call = call};
    const struct gm_hub_watch watch = {.admit = on_download_start,
                                       .moved = on_download_progress,
                                       .waits = on_download_retry,
                                       .stopped = pull_stopped,
                                       .config_check = config_check,
                                       .tokenizer_check = tokenizer_check,
                                       .recorded_names = gm_subject_names,
                                       .ctx = &pull};
    struct gm_hub_model model;
    char *folder;
    if (name == NULL)
        return gm_error_set(err, GM_USAGE, "pull needs the name of a model");
    GM_TRY(gm_hub_model_read(name, gm_args_value(&call->args, "--revision"), &model, err));
    GM_TRY(gm_hub_pull(&model, &watch, &folder, err));
    base_download_suggest(call, folder);
    json_t *result = result_json(&model, folder);
    gm_mem_free(folder);
    return gm_call_result(call, result, err);
}

const struct gm_option gm_pull_options[] = {GM_PULL_OPTIONS, {NULL, NULL, NULL, NULL}};

gradmill_status gm_pull_call(gradmill_context *context, const char *model, gradmill_options options)
{
    return gm_call_run(context, "pull", gm_pull_options, options, pull_run, (void *)&model);
}
