#include "features/train/finished.h"

#include <math.h>
#include <string.h>

#include "features/train/loss_log.h"
#include "features/train/rewards.h"
#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/model/adapter.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/provenance.h"
#include "training/trainer/result/provenance_files.h"

struct finished {
    const char *folder;
    const struct gm_composed *composed;
    struct gm_provenance record;
    struct gm_reward_history rewards;
    struct gm_best best;
};

/* provenance.json is the last file of a result to be written. */
bool gm_finished_run_exists(const char *folder)
{
    return gm_pretrained_has(folder, gm_provenance_file);
}

static enum gm_status best_read(struct finished *run, struct gm_error *err)
{
    if (run->composed->prompts != NULL) {
        GM_TRY(gm_reward_record_read(run->folder, &run->rewards, err));
        run->best = gm_run_best_reward(&run->rewards);
        return GM_OK;
    }
    struct gm_buf points;
    gm_buf_init(&points, SIZE_MAX);
    gm_loss_log_points(run->folder, &points);
    run->best =
        gm_best_find(&run->composed->recipe, gm_buf_view(&points), (uint32_t)run->record.step);
    gm_buf_fini(&points);
    return GM_OK;
}

static enum gm_status same_run_check(struct gm_call *call, struct finished *run,
                                     struct gm_error *err)
{
    const struct gm_provenance *record = &run->record;
    const struct gm_recipe evaluations = gm_composed_evaluation_recipe(run->composed);
    char hex[GM_HASH_HEX_SIZE];
    if (record->job_hash == NULL ||
        strcmp(record->job_hash, gm_hash_hex(hex, &run->composed->recipe_name)) != 0)
        return gm_error_set(err, GM_EXISTS,
                            "it holds the result of another job, or of other data or weights");
    if (record->export.later_merge || record->export.merge != gm_args_has(&call->args, "--merge") ||
        record->export.half != gm_args_has(&call->args, "--half"))
        return gm_error_set(err, GM_EXISTS, "its result differs in --merge or --half");
    GM_TRY(best_read(run, err));
    if (record->step < gm_best_last_step(&evaluations, run->best))
        return gm_error_set(err, GM_EXISTS, "it holds this job only up to step %lld", record->step);
    return gm_subject_files_verify(run->folder, record->files, call->cancelled, err);
}

/* Rebuilds the finished run's JSON result, except for the fields that only the run itself could
   measure. */
static json_t *result_json(const struct finished *run)
{
    static const char *const figures[] = {"params",    "profile",         "loss_first",
                                          "loss_last", "loss_validation", "loss_validation_first"};
    const struct gm_recipe *recipe = &run->composed->recipe;
    const json_int_t step = run->record.step;
    const bool adapter = run->composed->model->base != NULL && !run->record.export.merge;
    const bool best = run->best.step != 0;
    char *best_path = gm_path_join(run->folder, "best");
    json_t *result = json_pack(
        "{s:o, s:s, s:I, s:I, s:b, s:o, s:o, s:o, s:n}", "path", gm_value_text(run->folder),
        "weights", adapter ? gm_adapter_weights_file : "model.safetensors", "step", step, "steps",
        (json_int_t)recipe->step_count, "stopped_early", step < recipe->step_count, "best_step",
        best ? json_integer(run->best.step) : json_null(), "best_loss_validation",
        gm_value_number(best && run->composed->prompts == NULL ? run->best.loss : NAN), "best_path",
        best && best_path != NULL && gm_path_exists(best_path) ? gm_value_text(best_path)
                                                               : json_null(),
        "update_kept");
    gm_mem_free(best_path);
    for (size_t i = 0; i < sizeof figures / sizeof *figures; i++) {
        json_t *value = json_object_get(run->record.figures, figures[i]);
        (void)json_object_set(result, figures[i], value != NULL ? value : json_null());
    }
    result = gm_reward_step_metrics_add(gm_value_diloco_add(result, &recipe->diloco), &run->rewards,
                                        (uint32_t)step, false);
    return gm_reward_summary_add(result, &run->rewards, (uint32_t)step);
}

enum gm_status gm_finished_result_adopt(struct gm_call *call, const char *folder,
                                        const struct gm_composed *composed, struct gm_error *err)
{
    struct finished run = {.folder = folder, .composed = composed};
    enum gm_status status = gm_provenance_read(folder, &run.record, err);
    if (status == GM_OK)
        status = same_run_check(call, &run, err);
    if (status == GM_OK) {
        gm_call_log(call, GM_LOG_INFO, "%s already holds the finished run of this job", folder);
        status = gm_call_result(call, result_json(&run), err);
    } else if (status == GM_EXISTS || status == GM_UNTRUSTED || status == GM_INVALID) {
        status = gm_error_at(err, GM_EXISTS, "%s is in use, so choose another --out", folder);
    }
    gm_reward_history_fini(&run.rewards);
    gm_provenance_fini(&run.record);
    return status;
}
