#include "train/run/outdir.h"

#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/scratch.h"
#include "base/text.h"
#include "model/adapter.h"
#include "model/families/exported.h"
#include "model/private_folder.h"
#include "train/result/model_card.h"
#include "train/run/loss_log.h"
#include "train/run/value.h"

static enum gm_status paths_make(struct gm_outdir *dir, const char *path, struct gm_error *err)
{
    dir->path = gm_mem_copy_text(path);
    dir->model = gm_path_join(path, "model.safetensors");
    dir->adapter = gm_path_join(path, gm_adapter_weights_file);
    dir->config = gm_path_join(path, "config.json");
    dir->state = gm_path_join(path, "state");
    if (dir->state != NULL) {
        dir->checkpoint = gm_path_join(dir->state, "checkpoint.cbor");
        dir->blobs = gm_path_join(dir->state, "blobs");
    }
    if (dir->path == NULL || dir->model == NULL || dir->adapter == NULL || dir->config == NULL ||
        dir->checkpoint == NULL || dir->blobs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    return GM_OK;
}

/* As the model will be written: a folder that takes none says so before the work, not after it. */
static enum gm_status folder_try(const char *path, struct gm_error *err)
{
    static const uint8_t byte = 0;
    char *file = gm_path_join(path, ".gradmill-try");
    if (file == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    enum gm_status status = gm_file_write(file, 0644, (struct gm_bytes){&byte, 1}, err);
    gm_path_discard(file);
    gm_mem_free(file);
    return status;
}

/* An export keeps its starting weights under the name that a result has, and no result repeats the
   frozen ones. */
static enum gm_status export_check(const struct gm_outdir *dir, struct gm_error *err)
{
    if (gm_path_exists(dir->model) && !gm_path_exists(dir->config) &&
        gm_exported_is_file(dir->path, "graph.json"))
        return gm_error_set(err, GM_EXISTS,
                            "%s: exists already, and has the starting weights of an exported "
                            "model; choose another --out",
                            dir->model);
    return GM_OK;
}

enum gm_status gm_outdir_result_check(const struct gm_outdir *dir, enum gm_outdir_mode mode,
                                      struct gm_error *err)
{
    GM_TRY(export_check(dir, err));
    const char *there = gm_path_exists(dir->model) ? dir->model : dir->adapter;
    /* No result has both, so a model beside an adapter is somebody else's. */
    const bool ours = !(there == dir->model && gm_path_exists(dir->adapter)) &&
                      (gm_loss_log_is_in(dir->path) || gm_model_card_says(dir->path, GM_CARD_ANY));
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

/* The folder state/ itself is locked, so that a run that fails leaves no file. NFS cannot do that.
 */
static enum gm_status lock_take(struct gm_outdir *dir, struct gm_error *err)
{
    if (gm_dir_open(dir->state, &dir->lock, NULL) == GM_OK &&
        gm_dir_try_lock(dir->lock, NULL) == GM_BUSY)
        return gm_error_set(err, GM_BUSY, "%s: another run is using this folder", dir->path);
    return GM_OK;
}

static enum gm_status open_checked(struct gm_outdir *dir, const char *path,
                                   enum gm_outdir_mode mode, struct gm_error *err)
{
    GM_TRY(paths_make(dir, path, err));
    if (mode != GM_OUTDIR_CONTINUE)
        GM_TRY(gm_outdir_result_check(dir, mode, err));
    GM_TRY(gm_dir_make(dir->blobs, 0755, err));
    GM_TRY(lock_take(dir, err));
    if (gm_path_exists(dir->checkpoint) && mode == GM_OUTDIR_NEW)
        return gm_error_set(
            err, GM_EXISTS,
            "%s: holds an interrupted run; --resume continues it, and --overwrite starts anew",
            dir->checkpoint);
    return folder_try(path, err);
}

enum gm_status gm_outdir_open(struct gm_outdir *dir, const char *path, enum gm_outdir_mode mode,
                              struct gm_error *err)
{
    *dir = (struct gm_outdir){0};
    enum gm_status status = open_checked(dir, path, mode, err);
    if (status != GM_OK)
        gm_outdir_fini(dir);
    return status;
}

enum gm_status gm_outdir_idle_check(struct gm_call *call, const char *path, struct gm_error *err)
{
    struct gm_outdir dir = {0};
    enum gm_status status = paths_make(&dir, path, err);
    if (status == GM_OK)
        status = export_check(&dir, err);
    if (status == GM_OK)
        status = lock_take(&dir, err);
    if (status == GM_OK && gm_path_exists(dir.checkpoint))
        gm_call_log(call, GM_LOG_WARN,
                    "%s holds a stopped run, which cannot be resumed beside another model", path);
    gm_outdir_fini(&dir);
    return status;
}

enum gm_status gm_outdir_config_check(const struct gm_outdir *dir, const char *text,
                                      struct gm_error *err)
{
    struct gm_buf found;
    gm_buf_init(&found, GM_JSON_SIZE_MAX);
    enum gm_status status = GM_OK;
    if (gm_file_read(dir->config, &found, NULL) == GM_OK &&
        (found.size_bytes != strlen(text) || memcmp(found.data, text, found.size_bytes) != 0))
        status = gm_error_set(err, GM_EXISTS, "%s: holds another model; choose another --out",
                              dir->config);
    gm_buf_fini(&found);
    return status;
}

void gm_outdir_fini(struct gm_outdir *dir)
{
    gm_dir_close(&dir->lock);
    gm_mem_free(dir->path);
    gm_mem_free(dir->model);
    gm_mem_free(dir->adapter);
    gm_mem_free(dir->config);
    gm_mem_free(dir->state);
    gm_mem_free(dir->checkpoint);
    gm_mem_free(dir->blobs);
    *dir = (struct gm_outdir){0};
}

void gm_outdir_clean(const struct gm_outdir *dir)
{
    if (dir->state != NULL)
        gm_tree_remove(dir->state);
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
