/* gradmill fetch: a job's weights. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "cli/buyer/watch.h"
#include "cli/local/loss_log.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "train/result_files.h"

static void loss_note(void *ctx, uint32_t step, bool validation, float loss)
{
    gm_loss_log_add(ctx, step, validation, loss);
}

/* What `train` leaves beside the model, too. */
static enum gm_status losses_fetch(struct gm_market *market, const struct gm_job_view *view,
                                   const char *dir, struct gm_error *err)
{
    struct gm_loss_log log;
    gm_loss_log_open(&log, dir, 0);
    const enum gm_status status = gm_job_curve_get(market, view->job, loss_note, &log, err);
    gm_loss_log_close(&log, dir, view->name);
    return status;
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

static enum gm_status fetch_do(const struct gm_args *args, struct gm_market *market,
                               struct gm_error *err)
{
    uint8_t id[GM_ID_BYTES];
    const char *dir;
    struct gm_hash name;
    uint64_t step;
    char hex[GM_HASH_HEX_SIZE];
    GM_TRY(gm_job_id_parse(args->operands[0], id, err));
    GM_TRY(gm_args_required(args, "--out", &dir, err));
    if (gm_args_has(args, "--state"))
        return job_take(args, market, id, dir, err);
    struct gm_market_progress progress;
    struct gm_job_view before, after; /* a doubt may arise, or be resolved, during the download */
    GM_TRY(gm_job_view_get(market, id, &before, err));
    const bool json = gm_args_has(args, "--json");
    if (!json)
        gm_market_progress_begin(&progress, market, "fetching");
    enum gm_status status = gm_market_fetch(market, id, dir, &name, &step, err);
    if (!json)
        gm_market_progress_end(&progress);
    if (status == GM_OK && gm_args_has(args, "--merge"))
        status = gm_result_files_merge(dir, err);
    if (status == GM_OK)
        status = losses_fetch(market, &before, dir, err);
    if (status == GM_OK)
        status = gm_job_view_get(market, id, &after, err);
    if (status == GM_OK && gm_args_has(args, "--half"))
        status = gm_result_files_halve(dir, err);
    GM_TRY(failure_explain(&before, status, err));
    const struct gm_job_view *view = before.doubtful_steps > 0 ? &before : &after;
    gm_watch_warn(view);
    if (json) {
        (void)printf("{\"event\":\"fetched\",\"step\":%llu,\"params\":\"%s\","
                     "\"doubtful_steps\":%llu}\n",
                     (unsigned long long)step, gm_hash_hex(hex, &name),
                     (unsigned long long)view->doubtful_steps);
        return GM_OK;
    }
    char *file = gm_result_files_weights(dir);
    (void)printf("model   %s (after step %llu%s)\nparams  %s\n", file == NULL ? dir : file,
                 (unsigned long long)step, view->doubtful_steps > 0 ? ", DOUBTFUL" : "",
                 gm_hash_hex(hex, &name));
    gm_mem_free(file);
    return GM_OK;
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
             .details = "While the job is running, this downloads its latest accepted weights.",
             .options = fetch_options,
             .operands_min = 1,
             .operands_max = 1},
    .run = fetch_run,
};
