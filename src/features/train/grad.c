#include "features/train/grad.h"

#include "features/device_choice/gpu_choice.h"
#include "features/train/grad_write.h"
#include "features/train/value.h"
#include "foundations/base/os/path.h"
#include "foundations/base/scratch.h"
#include "training/trainer/compose/compose_words.h"
#include "training/trainer/result/file_hash.h"

const struct gm_option gm_grad_options[] = {
    GM_GRAD_OPTIONS, GM_DEVICE_OPTIONS, GM_SET_OPTION, {NULL, NULL, NULL, NULL}};

enum { GRADIENTS, WEIGHTS, BATCH, FILES };

struct grad {
    struct gm_call *call;
    const char *paths[FILES]; /* the output files; NULL for one that was not asked for */
    struct gm_blob_store *store;
    struct gm_composed composed;
    struct gm_device *device;
    struct gm_local *local;
};

/* Reads the output paths. No file is overwritten, so an existing one is refused before the work
   begins. */
static enum gm_status paths_read(struct grad *grad, struct gm_error *err)
{
    GM_TRY(gm_args_required(&grad->call->args, "--out", &grad->paths[GRADIENTS], err));
    grad->paths[WEIGHTS] = gm_args_value(&grad->call->args, "--weights-out");
    grad->paths[BATCH] = gm_args_value(&grad->call->args, "--batch-out");
    for (int i = 0; i < FILES; i++) {
        if (grad->paths[i] != NULL && gm_path_is_taken(grad->paths[i]))
            return gm_error_set(err, GM_EXISTS, "%s: exists already", grad->paths[i]);
    }
    return GM_OK;
}

static enum gm_status file_report(json_t *result, const char *name, const char *path,
                                  struct gm_error *err)
{
    struct gm_hash hash;
    GM_TRY(gm_file_hash(path, &hash, err));
    json_t *file = json_pack("{s:o, s:o}", "file", gm_value_text(path), "blake3",
                             gm_json_hex(hash.bytes, sizeof hash.bytes));
    return json_object_set_new(result, name, file) == 0 ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status grad_result_set(const struct grad *grad,
                                      const struct gm_grad_figures *figures, struct gm_error *err)
{
    static const char *const names[FILES] = {"gradients", "weights", "batch"};
    json_t *result = json_pack("{s:I, s:f, s:I}", "step", (json_int_t)grad->local->step, "loss",
                               (double)figures->loss, "count", (json_int_t)figures->count);
    enum gm_status status = GM_OK;
    for (int i = 0; status == GM_OK && i < FILES; i++)
        status =
            grad->paths[i] != NULL ? file_report(result, names[i], grad->paths[i], err) : GM_OK;
    if (status == GM_OK)
        return gm_call_result(grad->call, result, err);
    json_decref(result);
    return status;
}

static enum gm_status gradients_make(struct grad *grad, struct gm_error *err)
{
    struct gm_task_result sums;
    struct gm_grad_figures figures = {0};
    struct gm_hash name;
    GM_TRY(gm_local_gradients(grad->local, &sums, err));
    enum gm_status status =
        atomic_load(grad->call->cancelled)
            ? gm_error_set(err, GM_CANCELLED, "cancelled")
            : gm_grad_write(grad->local, &sums, grad->paths[GRADIENTS], &figures, err);
    gm_task_result_drop(grad->local->executor, &sums);
    GM_TRY(status);
    if (grad->paths[WEIGHTS] != NULL)
        GM_TRY(gm_local_write_model(grad->local, grad->paths[WEIGHTS], &name, err));
    if (grad->paths[BATCH] != NULL)
        GM_TRY(gm_grad_write_batch(grad->local, grad->paths[BATCH], err));
    return grad_result_set(grad, &figures, err);
}

static void line_log(void *call, const char *line)
{
    const char *warning = gm_warning_text(line);
    gm_call_log(call, warning != NULL ? GM_LOG_WARN : GM_LOG_INFO, "%s",
                warning != NULL ? warning : line);
}

static enum gm_status job_gradients_compute(struct grad *grad, const char *job_path,
                                            const char *scratch, struct gm_error *err)
{
    const struct gm_args *args = &grad->call->args;
    uint64_t step;
    GM_TRY(gm_blob_store_open(scratch, 0, &grad->store, err));
    gm_blob_store_cancel_on(grad->store, grad->call->cancelled);
    const struct gm_job_source source = gm_args_job(args, job_path);
    GM_TRY(gm_compose_source(&source, GM_COMPOSE_GRADIENTS, grad->store, &grad->composed, err));
    if (grad->paths[BATCH] != NULL && grad->composed.job->data.batched)
        return gm_error_set(
            err, GM_USAGE, "--batch-out needs a row for each sample; add --set data.packing=false");
    gm_composed_warn(&grad->composed, line_log, grad->call);
    GM_TRY(gm_args_u64(args, "--step", 0, grad->composed.recipe.step_count - 1, &step, err));
    const struct gm_device_notes notes = gm_call_device_notes(grad->call);
    gm_gpu_idle_tell(args, notes, GM_GPU_IDLE_BY_DEFAULT);
    GM_TRY(gm_device_from_args(args, notes, &grad->device, err));
    GM_TRY(gm_local_new(&grad->composed, grad->device, &grad->local, err));
    GM_TRY(gm_local_start(grad->local, err));
    grad->local->step = (uint32_t)step;
    return gradients_make(grad, err);
}

enum gm_status gm_grad_run(struct gm_call *call, void *job_path, struct gm_error *err)
{
    const char *path = *(const char **)job_path;
    struct grad grad = {.call = call};
    char *scratch;
    if (path == NULL)
        return gm_error_set(err, GM_USAGE, "grad needs a job file");
    GM_TRY(paths_read(&grad, err));
    GM_TRY(gm_scratch_make(&scratch, err));
    const enum gm_status status = job_gradients_compute(&grad, path, scratch, err);
    gm_local_free(grad.local);
    if (grad.device != NULL)
        grad.device->ops->close(grad.device);
    if (grad.store != NULL)
        gm_composed_fini(&grad.composed);
    gm_blob_store_close(grad.store);
    gm_scratch_remove(scratch);
    return status;
}
