#include "features/buying/folder.h"

#include <string.h>

#include "features/buying/submission.h"
#include "features/call/json.h"
#include "features/train/outdir.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/http/server/report.h"
#include "training/trainer/result/provenance.h"
#include "training/trainer/result/result_files.h"

static const struct gm_own fetched_files[] = {
    {"job.html", .begins = GM_PAGE_REPORT_BEGINS},
    {"sites.csv", .begins = "site,brought\n*"},
    {.name = NULL},
};

static enum gm_status folder_claim(struct gm_result_folder *folder, const char *path,
                                   struct gm_error *err)
{
    GM_TRY(gm_outdir_claim(folder, path, err));
    GM_TRY(gm_own_check(path, gm_result_log_files, NULL, err));
    return gm_own_check(path, fetched_files, NULL, err);
}

enum gm_status gm_buyer_folder_try(const struct gm_composed *composed, const char *path,
                                   struct gm_error *err)
{
    struct gm_result_folder folder = {.is_open = false};
    struct gm_buf files;
    gm_buf_init(&files, SIZE_MAX);
    enum gm_status status = folder_claim(&folder, path, err);
    if (status == GM_OK && gm_result_is_in(path))
        status = gm_error_set(err, GM_EXISTS, "%s has a model of another run", path);
    if (status == GM_OK && composed->recipe.evaluate_every != 0)
        status = gm_checkpoint_check(&folder, "best", &composed->recipe_name, err);
    if (status == GM_OK && composed->job != NULL)
        status = gm_result_files_pack_job(composed, NULL, &files, err);
    if (status == GM_OK)
        status = gm_result_folder_try(&folder, gm_buf_view(&files), false, err);
    gm_buf_fini(&files);
    return gm_result_folder_close(&folder, status, err);
}

/* The job's id decides, and not its recipe: with rewards, noise or fast/1, two runs of one recipe
   give different weights. */
static bool has_result_of(const char *path, const uint8_t job[static GM_ID_BYTES])
{
    struct gm_provenance record;
    if (gm_provenance_read(path, &record, NULL) != GM_OK)
        return false;
    json_t *id = gm_json_hex(job, GM_ID_BYTES);
    const bool same = json_equal(id, json_object_get(record.broker, "job"));
    json_decref(id);
    gm_provenance_fini(&record);
    return same;
}

static bool stands_for_other_job(const char *path, const uint8_t job[static GM_ID_BYTES],
                                 char hex[static GM_JOB_HEX_SIZE])
{
    uint8_t named[GM_ID_BYTES] = {0};
    const bool is_other = gm_job_of_folder(path, named) && memcmp(named, job, sizeof named) != 0;
    gm_hex_encode(hex, named, sizeof named);
    return is_other;
}

enum gm_status gm_buyer_folder_open(const struct gm_call *call,
                                    const uint8_t job[static GM_ID_BYTES], const char *path,
                                    struct gm_result_folder *folder, struct gm_error *err)
{
    char other[GM_JOB_HEX_SIZE];
    const bool overwrites = gm_args_has(&call->args, "--overwrite");
    GM_TRY(folder_claim(folder, path, err));
    folder->replaces = overwrites || has_result_of(path, job);
    if (overwrites || !stands_for_other_job(path, job, other))
        return GM_OK;
    return gm_error_set(err, GM_EXISTS,
                        "%s is the folder of job %s; choose another --out, or take it over with "
                        "--overwrite",
                        path, other);
}

enum gm_status gm_buyer_folder_take_over(struct gm_call *call,
                                         const struct gm_result_folder *folder,
                                         const uint8_t job[static GM_ID_BYTES],
                                         const struct gm_hash *recipe, struct gm_error *err)
{
    char other[GM_JOB_HEX_SIZE];
    if (!gm_args_has(&call->args, "--overwrite"))
        return GM_OK;
    GM_TRY(gm_checkpoints_clear(folder, recipe, err));
    if (!stands_for_other_job(folder->out, job, other))
        return GM_OK;
    gm_call_log(call, GM_LOG_WARN, "%s was the folder of job %s, and no longer stands for it",
                folder->out, other);
    return gm_submission_move_aside(folder->out, err);
}

enum gm_status gm_buyer_weights_withdraw(const char *path, struct gm_error *err)
{
    char download[GM_PATH_MAX], *weights = gm_result_weights_path(path);
    struct gm_result_folder folder;
    enum gm_status status = gm_result_folder_open(&folder, path, err);
    if (status == GM_OK)
        status = gm_checkpoint_remove(&folder, "best", err);
    if (status == GM_OK)
        status = weights != NULL
                     ? gm_path_rename(weights, gm_result_download_path(&folder, "", download), err)
                     : gm_error_no_memory(err);
    gm_mem_free(weights);
    (void)gm_result_folder_close(&folder, GM_CANCELLED, NULL); /* That status keeps downloads. */
    return status;
}
