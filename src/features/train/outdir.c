#include "features/train/outdir.h"

#include <string.h>

#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/families/exported.h"
#include "training/model/pretrained.h"
#include "training/model/private_folder.h"
#include "training/trainer/local/local_job.h"
#include "training/trainer/result/provenance.h"

static const struct gm_own blob_files[] = {
    {.name = GM_OWN_HASH "*"}, {.name = ".new-??????"}, {.name = NULL}};

/* The checkpoint goes first, since the run counts as stopped while it is there. */
static const struct gm_own state_files[] = {
    {"checkpoint.cbor", .beside = "run.json"},
    {"checkpoint.cbor", .beside = "blobs"},
    {"states.json", .begins = "{*\"states\":*"},
    {"run.json", .begins = "{\"job_file\":*"},
    {"blobs", .inside = blob_files},
    {.name = NULL},
};
/* The Python package sets the job file of a run that it replaces aside, until the new one ends. */
static const struct gm_own set_aside_files[] = {{.name = "gradmill-old-*"}, {.name = NULL}};
static const struct gm_own run_files[] = {{"state", .inside = state_files}, {.name = NULL}};

static enum gm_status paths_make(struct gm_outdir *dir, const char *path, struct gm_error *err)
{
    dir->path = gm_mem_copy_text(path);
    dir->model = gm_path_join(path, "model.safetensors");
    dir->adapter = gm_path_join(path, gm_adapter_weights_file);
    dir->state = gm_path_join(path, "state");
    if (dir->state != NULL) {
        dir->checkpoint = gm_path_join(dir->state, "checkpoint.cbor");
        dir->blobs = gm_path_join(dir->state, "blobs");
    }
    if (dir->path == NULL || dir->model == NULL || dir->adapter == NULL ||
        dir->checkpoint == NULL || dir->blobs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    return GM_OK;
}

/* An export keeps its starting weights under the name that a result has, and no result repeats the
   frozen ones. */
static enum gm_status export_check(const char *path, struct gm_error *err)
{
    if (gm_pretrained_has(path, "model.safetensors") && !gm_pretrained_has(path, "config.json") &&
        gm_exported_is_file(path, "graph.json"))
        return gm_error_set(err, GM_EXISTS,
                            "%s/model.safetensors: exists already, and has the starting weights of "
                            "an exported model; choose another --out",
                            path);
    return GM_OK;
}

enum gm_status gm_outdir_result_check(const struct gm_outdir *dir, enum gm_outdir_mode mode,
                                      struct gm_error *err)
{
    const char *there = gm_path_exists(dir->model) ? dir->model : dir->adapter;
    const bool ours = gm_result_is_in(dir->path);
    if (!gm_path_exists(there) || (ours && mode == GM_OUTDIR_OVERWRITE))
        return GM_OK;
    if (mode == GM_OUTDIR_RESUME && gm_path_exists(dir->checkpoint))
        return gm_error_set(err, GM_EXISTS,
                            "%s: exists already, beside a stopped run; move it away, then resume",
                            there);
    const char *advice = !ours ? "choose another --out, as Gradmill did not write it"
                         : mode == GM_OUTDIR_RESUME
                             ? "its run is complete or was cancelled, and --overwrite in place of "
                               "--resume starts anew"
                             : "choose another --out, or replace it with --overwrite";
    if (gm_exported_is_file(dir->path, "config.json")) /* Such a model is no base. */
        return gm_error_set(err, GM_EXISTS, "%s: exists already; %s", there, advice);
    return gm_error_set(
        err, GM_EXISTS,
        "%s: exists already; %s. To train it further, name its folder as \"%s\" in a job", there,
        advice, there == dir->model ? "model.base" : "adapter.from");
}

/* A run that is killed after it has written its result leaves its state. */
static void spent_state_remove(const char *path)
{
    char state[GM_PATH_MAX], checkpoint[GM_PATH_MAX];
    struct gm_provenance record;
    struct gm_hash job;
    (void)gm_path_make(checkpoint, gm_path_make(state, path, "state"), "checkpoint.cbor");
    if (!gm_path_exists(state) || !gm_result_is_in(path) ||
        gm_provenance_read(path, &record, NULL) != GM_OK)
        return;
    if (!gm_path_exists(checkpoint) ||
        (record.job_hash != NULL && gm_hash_from_hex(&job, record.job_hash) &&
         gm_local_state_is_behind(checkpoint, &job, (uint32_t)record.step)))
        gm_own_remove(state, state_files);
    gm_provenance_fini(&record);
}

static enum gm_status folder_open(struct gm_result_folder *folder, const char *path,
                                  struct gm_error *err)
{
    GM_TRY(export_check(path, err));
    GM_TRY(gm_result_folder_open(folder, path, err));
    spent_state_remove(path);
    return GM_OK;
}

static enum gm_status open_checked(struct gm_outdir *dir, const char *path,
                                   enum gm_outdir_mode mode, struct gm_error *err)
{
    GM_TRY(paths_make(dir, path, err));
    GM_TRY(folder_open(&dir->folder, path, err));
    dir->folder.replaces = mode == GM_OUTDIR_OVERWRITE;
    if (mode != GM_OUTDIR_CONTINUE)
        GM_TRY(gm_outdir_result_check(dir, mode, err));
    GM_TRY(gm_own_check(path, gm_result_log_files, NULL, err));
    GM_TRY(gm_own_check(path, run_files, NULL, err));
    if (gm_path_exists(dir->checkpoint) && mode == GM_OUTDIR_NEW)
        return gm_error_set(
            err, GM_EXISTS,
            "%s: holds an interrupted run; --resume continues it, and --overwrite starts anew",
            dir->checkpoint);
    return gm_dir_make(dir->blobs, 0755, err);
}

enum gm_status gm_outdir_open(struct gm_outdir *dir, const char *path, enum gm_outdir_mode mode,
                              struct gm_error *err)
{
    *dir = (struct gm_outdir){0};
    const enum gm_status status = open_checked(dir, path, mode, err);
    return status == GM_OK ? GM_OK : gm_outdir_close(dir, status, err);
}

enum gm_status gm_outdir_claim(struct gm_result_folder *folder, const char *path,
                               struct gm_error *err)
{
    GM_TRY(folder_open(folder, path, err));
    if (gm_pretrained_has(path, "state/checkpoint.cbor"))
        return gm_error_set(err, GM_EXISTS,
                            "%s holds a stopped run, which could not be resumed beside another "
                            "model; choose another --out",
                            path);
    return GM_OK;
}

enum gm_status gm_outdir_close(struct gm_outdir *dir, enum gm_status status, struct gm_error *err)
{
    if (dir->folder.is_open && gm_dir_remove(dir->blobs, NULL) == GM_OK)
        (void)gm_dir_remove(dir->state, NULL);
    (void)gm_result_folder_close(&dir->folder, status, err);
    gm_mem_free(dir->path);
    gm_mem_free(dir->model);
    gm_mem_free(dir->adapter);
    gm_mem_free(dir->state);
    gm_mem_free(dir->checkpoint);
    gm_mem_free(dir->blobs);
    *dir = (struct gm_outdir){0};
    return status;
}

void gm_outdir_clean(const struct gm_outdir *dir)
{
    if (dir->state == NULL)
        return;
    gm_own_remove(dir->state, state_files);
    gm_own_remove(dir->state, set_aside_files);
}

/* A path need not be UTF-8, so its exact bytes are given too. */
static json_t *path_json(const char *path)
{
    char hex[(2 * GM_PATH_MAX) + 1];
    if (path == NULL)
        return json_pack("{s:n, s:n}", "path", "path_hex");
    gm_hex_encode(hex, (const uint8_t *)path, strnlen(path, GM_PATH_MAX));
    return json_pack("{s:o, s:s}", "path", gm_value_text(path), "path_hex", hex);
}

enum gm_status gm_outdir_private_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    const char *folder = *(const char **)ctx, *name = gm_args_value(&call->args, "--file");
    char private[GM_PATH_MAX];
    if (folder == NULL || folder[0] == '\0')
        return gm_error_set(err, GM_USAGE, "the result's folder is missing");
    if (gm_args_has(&call->args, "--make"))
        GM_TRY(gm_private_folder_make(folder, private, err));
    if (gm_args_has(&call->args, "--tidy"))
        gm_private_folder_tidy(folder);
    if (name == NULL)
        return gm_call_result(
            call, path_json(gm_private_folder_find(folder, private) ? private : NULL), err);
    char *file = gm_private_file_path(folder, name);
    json_t *result = file != NULL ? path_json(file) : NULL;
    gm_mem_free(file);
    return gm_call_result(call, result, err);
}
