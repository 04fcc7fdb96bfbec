/* gradmill fetch: a job's weights. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "api/local/loss_log.h"
#include "base/mem.h"
#include "base/plain_text.h"
#include "cli/buyer/watch.h"
#include "cli/figure.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "job/best.h"
#include "job/graph.h"
#include "train/result_files.h"

/* The training loss of the step that led to the weights of `step`. */
static float loss_of(const struct gm_fetched *fetched, uint32_t step)
{
    float loss = NAN;
    if (step > 0 && step <= fetched->curve.size_bytes / GM_POINT_BYTES) {
        const uint32_t bits =
            gm_load_u32(fetched->curve.data + (size_t)(step - 1) * GM_POINT_BYTES);
        memcpy(&loss, &bits, sizeof loss);
    }
    return loss;
}

static float validation_of(const struct gm_fetched *fetched, uint32_t step)
{
    return gm_best_loss(gm_buf_view(&fetched->curve), step);
}

/* What `train` leaves beside the model, as far as a broker records it. */
static void log_write(const struct gm_fetched *fetched, const char *dir)
{
    struct gm_loss_log log;
    gm_loss_log_open(&log, dir, 0);
    for (uint32_t step = 0; step < fetched->curve.size_bytes / GM_POINT_BYTES; step++) {
        const struct gm_step_figures figures = {.loss = loss_of(fetched, step + 1),
                                                .learning_rate =
                                                    gm_graph_learning_rate(fetched->update, step),
                                                .grad_norm = NAN,
                                                .tokens_per_s = NAN};
        gm_loss_log_evaluation(&log, step, validation_of(fetched, step), NULL);
        gm_loss_log_step(&log, step + 1, figures);
    }
    gm_loss_log_close(&log, dir, fetched->recipe.name);
}

static enum gm_status folder_finish(const struct gm_args *args, const struct gm_fetched *fetched,
                                    const char *dir, bool doubtful, struct gm_error *err)
{
    const struct gm_run_facts facts = {.name = fetched->recipe.name,
                                       .profile = fetched->recipe.profile,
                                       .doubtful = doubtful,
                                       .job_hash = fetched->job_hash,
                                       .params = fetched->params,
                                       .step = fetched->step,
                                       .step_count = fetched->recipe.step_count,
                                       .loss_first = loss_of(fetched, 1),
                                       .loss_last = loss_of(fetched, fetched->step),
                                       .loss_validation = validation_of(fetched, fetched->step),
                                       .merge = gm_args_has(args, "--merge"),
                                       .half = gm_args_has(args, "--half")};
    log_write(fetched, dir);
    GM_TRY(gm_result_files_finish(dir, &facts, err));
    if (gm_result_files_lack_tower(dir))
        gm_plain_print(
            stderr,
            "gradmill: warning: %s has the text model without its vision tower, because the base "
            "model is not on this machine; add it with: gradmill merge %s --base MODEL --out DIR\n",
            dir, dir);
    return GM_OK;
}

/* A download that fails only knows that a blob is not there. The job's status says why. */
static enum gm_status failure_explain(const struct gm_job_view *view, enum gm_status status,
                                      struct gm_error *err)
{
    const char *why = strstr(view->text, GM_JOB_MISSING_TEXT);
    return status == GM_NOT_FOUND && why != NULL ? gm_error_set(err, status, "%s", why) : status;
}

/* All that another broker needs to go on with it. */
static enum gm_status job_take(const struct gm_args *args, struct gm_market *market,
                               const uint8_t id[static GM_ID_BYTES], const char *dir,
                               struct gm_error *err)
{
    uint64_t step;
    struct gm_job_view view;
    GM_TRY(gm_job_view_get(market, id, &view, err));
    GM_TRY(failure_explain(&view, gm_market_take(market, id, dir, &step, err), err));
    GM_TRY(gm_job_view_get(market, id, &view, err));
    if (view.doubtful_steps > 0 && step <= view.clean_step)
        (void)fprintf(stderr,
                      "gradmill: warning: the weights after step %llu are doubtful, so this is the "
                      "last checkpoint before the doubt, after step %llu\n",
                      (unsigned long long)view.step, (unsigned long long)step);
    else
        gm_watch_warn(&view); /* the doubt arose during the download */
    if (gm_args_has(args, "--json"))
        (void)printf("{\"event\":\"taken\",\"step\":%llu,\"before_doubt\":%s}\n",
                     (unsigned long long)step,
                     view.doubtful_steps > 0 && step <= view.clean_step ? "true" : "false");
    else
        (void)printf("job     %s (after step %llu)\n", dir, (unsigned long long)step);
    return GM_OK;
}

static void result_print(const struct gm_args *args, const struct gm_fetched *fetched,
                         const char *dir, const struct gm_job_view *view)
{
    const uint64_t doubtful_steps = view->doubtful_steps;
    char hex[GM_HASH_HEX_SIZE];
    const struct gm_best best =
        gm_best_find(&fetched->recipe, gm_buf_view(&fetched->curve), UINT32_MAX);
    const float loss = validation_of(fetched, fetched->step);
    const bool worse = best.step != 0 && best.step != fetched->step;
    const bool asked = gm_args_has(args, "--best");
    if (worse && asked)
        (void)fprintf(stderr,
                      "gradmill: warning: step %u was better, but the broker did not have its "
                      "weights%s\n",
                      best.step,
                      gm_recipe_saves(&fetched->recipe)
                          ? ""
                          : "; set train.save_every or train.early_stopping to have them kept");
    if (gm_args_has(args, "--json")) {
        (void)printf("{\"event\":\"fetched\",\"step\":%u,\"params\":\"%s\",\"doubtful_steps\":%llu",
                     fetched->step, gm_hash_hex(hex, &fetched->params),
                     (unsigned long long)doubtful_steps);
        gm_figure_print("loss_validation", loss);
        gm_figure_print_best(best.step, best.loss);
        gm_job_cost_print_fields(view);
        (void)printf("}\n");
        return;
    }
    char *file = gm_result_files_weights(dir);
    (void)printf("model   %s (after step %u%s)\nparams  %s\n", file == NULL ? dir : file,
                 fetched->step, doubtful_steps > 0 ? ", DOUBTFUL" : "",
                 gm_hash_hex(hex, &fetched->params));
    gm_mem_free(file);
    if (!isnan(loss))
        (void)printf("loss    validation %.4f\n", (double)loss);
    gm_job_cost_print(view, false);
    if (worse && !asked)
        (void)printf("best    step %u was %s, with a validation loss of %.4f: fetch --best\n",
                     best.step, isnan(loss) ? "the best one evaluated" : "better",
                     (double)best.loss);
}

static enum gm_status weights_fetch(const struct gm_args *args, struct gm_market *market,
                                    const uint8_t id[static GM_ID_BYTES], uint64_t step,
                                    const char *dir, struct gm_error *err)
{
    struct gm_market_progress progress;
    struct gm_fetched fetched;
    struct gm_job_view before, after; /* a doubt may arise, or be resolved, during the download */
    GM_TRY(gm_job_view_get(market, id, &before, err));
    const bool json = gm_args_has(args, "--json");
    if (!json)
        gm_market_progress_begin(&progress, market, "fetching");
    enum gm_status status = gm_market_fetch(market, id, step, dir, &fetched, err);
    if (!json)
        gm_market_progress_end(&progress);
    if (status == GM_OK)
        status = gm_job_view_get(market, id, &after, err);
    if (status == GM_OK)
        status = folder_finish(args, &fetched, dir,
                               before.doubtful_steps + after.doubtful_steps > 0, err);
    if (status == GM_OK) {
        const struct gm_job_view *view = before.doubtful_steps > 0 ? &before : &after;
        gm_watch_warn(view);
        result_print(args, &fetched, dir, view);
    }
    gm_fetched_fini(&fetched);
    return failure_explain(&before, status, err);
}

static enum gm_status fetch_do(const struct gm_args *args, struct gm_market *market,
                               struct gm_error *err)
{
    uint8_t id[GM_ID_BYTES];
    const char *dir;
    const bool best = gm_args_has(args, "--best"), state = gm_args_has(args, "--state");
    const bool numbered = gm_args_value(args, "--step") != NULL;
    uint64_t step = best ? GM_STATE_BEST : UINT64_MAX;
    GM_TRY(gm_market_job_find(market, args->operands[0], GM_JOB_ONLY, id, err));
    GM_TRY(gm_args_required(args, "--out", &dir, err));
    if (best + numbered + state > 1)
        return gm_error_set(err, GM_USAGE, "give only one of --best, --step and --state");
    if (numbered)
        GM_TRY(gm_args_u64(args, "--step", 0, INT32_MAX, &step, err));
    return state ? job_take(args, market, id, dir, err)
                 : weights_fetch(args, market, id, step, dir, err);
}

static enum gm_status fetch_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_market market;
    GM_TRY(gm_market_open(args, &market, err));
    enum gm_status status = fetch_do(args, &market, err);
    gm_market_close(&market);
    return status;
}

static const struct gm_option fetch_options[] = {
    GM_MARKET_OPTIONS,
    {"--out", "DIR", "the folder for model.safetensors and config.json", NULL},
    {"--best", NULL, "download the weights with the lowest validation loss", NULL},
    {"--step", "N", "download the weights after this step, if the broker keeps them", NULL},
    {"--merge", NULL, "merge a LoRA adapter into its base model and write the full model", NULL},
    {"--state", NULL,
     "download a full checkpoint, from which another broker can resume, instead of the weights",
     NULL},
    {"--half", NULL, "write the weights as bfloat16: half the size, lower precision", NULL},
    {"--json", NULL, "print a JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_fetch = {
    .text = {.name = "fetch",
             .usage = "ID --out DIR --broker ADDRESS --broker-key KEY --key FILE",
             .summary = "download a job's weights from a broker",
             .details = "While the job is running, this downloads its latest accepted weights. "
                        "docs/reference/checkpoints.md says which earlier ones a broker keeps.",
             .options = fetch_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = fetch_run,
};
