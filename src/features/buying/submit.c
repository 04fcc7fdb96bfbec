/* Sending a job to a broker, or asking what it would cost. */
#include "features/buying/buyer.h"
#include "features/buying/calls.h"
#include "features/buying/feed.h"
#include "features/buying/job_json.h"
#include "features/buying/options.h"
#include "features/buying/quote.h"
#include "features/buying/submission.h"
#include "features/train/origin.h"
#include "features/train/rewards.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/path.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/result_files.h"

const struct gm_option gm_submit_options[] = {GM_SUBMIT_OPTIONS, {NULL, NULL, NULL, NULL}};

static json_t *tensor_profile_counts_json(const struct gm_market_natives *natives)
{
    json_t *counts = json_object();
    for (int p = GM_PROFILE_COUNT; p < GM_PROFILE_TENSOR_END; p++)
        (void)json_object_set_new(counts, gm_profile_name((enum gm_profile)p),
                                  json_integer(natives->of[p]));
    return json_pack("{s:I, s:o}", "devices", (json_int_t)natives->device_count, "native", counts);
}

static json_t *submitted_job_json(const struct gm_market_sent *sent)
{
    json_t *object =
        json_pack("{s:o, s:s, s:b, s:o, s:o, s:b}", "job", gm_json_hex(sent->id, GM_ID_BYTES),
                  "profile", gm_profile_name(sent->profile), "checked",
                  gm_profile_is_exact(sent->profile), "warning", gm_text_json(sent->warning),
                  "waiting", gm_text_json(sent->waits), "needs_credits", sent->needs_credits);
    if (sent->natives.device_count > 0)
        (void)json_object_update_new(object, tensor_profile_counts_json(&sent->natives));
    return object;
}

/* Reports that the job was refused for lack of credits. The balance is left out if it cannot be
   fetched, so that the refusal stays the error. */
static enum gm_status credits_needed_report(struct gm_buyer *buyer, struct gm_error *err)
{
    json_t *result = NULL;
    if (gm_buyer_account_get(buyer, &result, NULL) != GM_OK)
        result = json_object();
    (void)json_object_set_new(result, "needs_credits", json_true());
    GM_TRY(gm_call_result(buyer->call, result, err));
    return GM_REFUSED;
}

static enum gm_status job_quote(struct gm_buyer *buyer, const struct gm_job_source *source,
                                const char *state, const struct gm_market_budget *budget,
                                struct gm_error *err)
{
    struct gm_market *market = &buyer->market;
    struct gm_market_quote quoted;
    GM_TRY(state != NULL ? gm_market_quote_saved_job(market, state, budget, &quoted, err)
                         : gm_market_quote_job(market, source, budget, &quoted, err));
    return gm_call_result(buyer->call,
                          gm_market_quote_json(&quoted, budget, gm_market_currency(market)), err);
}

struct submission {
    struct gm_buyer *buyer;
    struct gm_market_budget *budget;
    struct gm_market_sent *sent;
    bool awaited; /* The folder --out is ready for the weights, which the caller has to fetch. */
    /* The folder may belong to this same job, with its prompts parsed as an earlier release did. */
    bool misread;
};

/* Refuses a folder that has weights, even the job's own: a broker that has removed the job would
   train it again, and `train` may have used the folder since. */
static enum gm_status folder_check(const char *folder, struct gm_error *err)
{
    char *weights = gm_result_weights_path(folder);
    const bool found = weights == NULL || gm_path_exists(weights);
    gm_mem_free(weights);
    if (found)
        return gm_error_set(err, GM_EXISTS,
                            "%s has a model already: give --out another folder, or use `fetch` and "
                            "`verify` for a finished job",
                            folder);
    return GM_OK;
}

static enum gm_status job_send(void *ctx, const struct gm_composed *composed, uint32_t first_step,
                               struct gm_error *err)
{
    struct submission *s = ctx;
    struct gm_submission recorded = {.buyer = s->buyer,
                                     .composed = composed,
                                     .folder = gm_args_value(&s->buyer->call->args, "--out"),
                                     .first_step = first_step};
    if (recorded.folder == NULL) {
        GM_TRY(gm_market_send(&s->buyer->market, composed, first_step, s->budget, s->sent, err));
        gm_origin_save(s->buyer->call, composed, NULL, false);
        gm_origin_broker_record(&composed->recipe_name, s->sent->id, &s->buyer->market.broker);
        return GM_OK;
    }
    GM_TRY(folder_check(recorded.folder, err));
    GM_TRY(gm_submission_open(&recorded, s->budget->id,
                              gm_pretrained_has(recorded.folder, "config.json"), err));
    s->awaited = true;
    return gm_submission_send(&recorded, *s->budget, s->sent, err);
}

static enum gm_status composed_job_send(void *ctx, const struct gm_composed *composed,
                                        struct gm_error *err)
{
    struct submission *s = ctx;
    const char *folder = gm_args_value(&s->buyer->call->args, "--out");
    s->misread = composed->recipe.fed && folder != NULL && composed->prompts->read.corrected > 0 &&
                 !gm_submission_matches_job(folder, &composed->recipe_name, NULL) &&
                 gm_pretrained_has(folder, GM_SUBMISSION_FILE);
    if (composed->recipe.fed)
        return gm_buyer_fed_job_run(s->buyer, composed, folder, *s->budget, s->sent, err);
    return job_send(s, composed, 0, err);
}

static enum gm_status source_send(struct submission *s, struct gm_job_source *source,
                                  struct gm_error *err)
{
    struct gm_market *market = &s->buyer->market;
    const enum gm_status status =
        gm_market_compose(market, source, false, composed_job_send, s, err);
    if (status != GM_EXISTS || !s->misread || source->uncorrected_prompts)
        return status;
    source->uncorrected_prompts = true;
    return gm_market_compose(market, source, false, composed_job_send, s, err);
}

static bool job_is_rejected(enum gm_status status)
{
    return status == GM_EXISTS || status == GM_INVALID || status == GM_UNSUPPORTED ||
           status == GM_LIMIT;
}

/* Sends the job. The first submit of a repeated --id may have left no record of its rules, so a job
   that is refused is then offered by those of earlier releases, but only as a repetition. */
static enum gm_status job_file_send(struct submission *s, struct gm_job_source *source,
                                    struct gm_error *err)
{
    const enum gm_status status = source_send(s, source, err);
    const bool unread = status == GM_INVALID && !gm_args_has(&s->buyer->call->args, "--out");
    if ((status != GM_EXISTS && !unread) || s->budget->id == NULL || source->rules.version != 0)
        return status;
    struct gm_job_source earlier = *source;
    while (gm_job_source_step_back(&earlier)) {
        struct gm_error why;
        s->budget->only_repeats = unread;
        const enum gm_status again = source_send(s, &earlier, &why);
        s->budget->only_repeats = false;
        if (job_is_rejected(again) || (again != GM_OK && unread))
            continue;
        *source = earlier;
        if (again != GM_OK)
            *err = why;
        return again;
    }
    return status;
}

enum gm_status gm_buyer_job_submit(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    const char *state =
        buyer->operand != NULL ? gm_args_given(args, "--state") : gm_args_value(args, "--state");
    struct gm_job_source source = gm_args_job(args, buyer->operand);
    struct gm_budget_options limits;
    struct gm_market_sent sent = {.needs_credits = false};
    struct submission submission = {buyer, &limits.budget, &sent, false, false};
    source.has_rewards = source.feeds = true;
    source.rules = gm_submission_rules_find(gm_args_value(args, "--out"));
    source.uncorrected_prompts = gm_reward_folder_is_uncorrected(gm_args_value(args, "--out"));
    if ((state != NULL) == (buyer->operand != NULL))
        return gm_error_set(err, GM_USAGE, "give either a job file or --state DIR");
    if (state != NULL && source.setting_count > 0)
        return gm_error_set(err, GM_USAGE, "--set needs a job file: a resumed job cannot change");
    GM_TRY(gm_budget_read(args, &limits, err));
    if (state != NULL && limits.budget.second.size_bytes == 0 && gm_moved_job_had_second(state))
        return gm_error_set(err, GM_USAGE,
                            "this job had a named second key, so name one with --second; or remove "
                            "%s/second.txt, and this broker draws one",
                            state);
    if (gm_args_has(args, "--dry-run"))
        return job_quote(buyer, &source, state, &limits.budget, err);
    buyer->transfer.what = "sending";
    /* Retries begin only after this call's first reply from the broker. */
    buyer->market.transfer.endures = true;
    enum gm_status status;
    uint32_t retries = 0;
    do /* A retry reaches the same job, through submission.txt in the --out folder. */
        status = state != NULL ? gm_market_give(state, job_send, &submission, err)
                               : job_file_send(&submission, &source, err);
    while (gm_args_has(args, "--out") &&
           gm_market_redo_await(&buyer->market, status, &retries, err));
    if (status == GM_REFUSED && sent.needs_credits)
        return credits_needed_report(buyer, err);
    GM_TRY(status);
    json_t *result = submitted_job_json(&sent);
    if (submission.awaited)
        (void)json_object_set_new(result, "awaited", json_true());
    return gm_call_result(buyer->call, result, err);
}
