/* Changes a running job's budget and priority, and decides whether its suspect steps are
   recomputed. */

#include "features/buying/buyer.h"
#include "features/buying/calls.h"
#include "features/buying/job_json.h"
#include "features/buying/options.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/client/account/shares.h"
#include "roles/client/order.h"
#include "roles/client/recheck.h"
#include "roles/client/terms.h"

enum { POLL_MS = 200 };

const struct gm_option gm_recheck_options[] = {GM_RECHECK_OPTIONS, {NULL, NULL, NULL, NULL}};

enum gm_status gm_buyer_budget_add(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    struct gm_market *market = &buyer->market;
    struct gm_message request = {.type = GM_MESSAGE_BUDGET};
    struct gm_order order = {.name = gm_args_given(args, "--id"), .job = request.budget.job};
    struct gm_job_view view;
    GM_TRY(gm_buyer_job_find(buyer, GM_JOB_ONLY_RUNNING, request.budget.job, err));
    GM_TRY(gm_text_credits("AMOUNT", buyer->value, &request.budget.nano, err));
    GM_TRY(gm_budget_max_price_read(args, GM_AS_IT_IS, &request.budget.price_max, err));
    GM_TRY(gm_budget_redo_share_read(args, GM_AS_IT_IS, &request.budget.redo_ppm, err));
    GM_TRY(gm_order_begin_and_send(market, &order, &request, request.budget.request, err));
    const enum gm_status status = gm_job_view_get(market, request.budget.job, &view, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "the budget is booked, but the job cannot be shown");
    return gm_call_result(
        buyer->call,
        json_pack("{s:o, s:o, s:o, s:o}", "job", gm_json_hex(view.job, GM_ID_BYTES), "budget",
                  gm_credits_json(view.given_nano), "left", gm_credits_json(view.left_nano),
                  "currency", gm_text_json(gm_market_currency(market))),
        err);
}

enum gm_status gm_buyer_priority_set(struct gm_buyer *buyer, struct gm_error *err)
{
    uint8_t id[GM_ID_BYTES];
    uint64_t priority;
    GM_TRY(gm_text_u64("N", buyer->value, 0, GM_PRIORITY_MAX, &priority, err));
    GM_TRY(gm_buyer_job_find(buyer, GM_JOB_ONLY_RUNNING, id, err));
    GM_TRY(gm_market_priority_set(&buyer->market, id, priority, err));
    return gm_call_result(
        buyer->call,
        json_pack("{s:o, s:i}", "job", gm_json_hex(id, sizeof id), "priority", (int)priority), err);
}

/* ---- recomputing suspect steps ---- */

static enum gm_status recheck_options_read(const struct gm_args *args, struct gm_recheck_order *out,
                                           struct gm_error *err)
{
    const char *budget = gm_args_value(args, "--budget");
    *out = (struct gm_recheck_order){.name = gm_args_given(args, "--id"),
                                     .keep = gm_args_has(args, "--keep")};
    if (out->keep && (budget != NULL || gm_args_has(args, "--wait")))
        return gm_error_set(err, GM_USAGE, "--keep takes neither --budget nor --wait");
    if (budget == NULL)
        return GM_OK;
    GM_TRY(gm_text_credits("--budget", budget, &out->budget_nano, err));
    return out->budget_nano > 0
               ? GM_OK
               : gm_error_set(err, GM_USAGE, "--budget: expected more than 0 credits");
}

/* Waits until the recheck has ended. If the buyer `contests` a claim of NaN, the job runs again,
   and this waits for its end. */
static enum gm_status recheck_wait(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                   bool contests, struct gm_job_view *view, struct gm_error *err)
{
    gm_buyer_endure(buyer);
    for (bool told = false; (contests || view->rechecking) && !gm_job_view_rests(view);) {
        const bool waits = gm_job_view_has(view, GM_REASON_WAITS);
        if (waits && !told)
            gm_call_log(buyer->call, GM_LOG_INFO, "%s", view->text);
        told = waits;
        gm_clock_wait_ms(POLL_MS);
        GM_TRY(gm_job_view_get(&buyer->market, id, view, err));
    }
    return GM_OK;
}

static enum gm_status recheck_order(struct gm_buyer *buyer, struct gm_error *err)
{
    const bool wait = gm_args_has(&buyer->call->args, "--wait");
    struct gm_recheck_order choice;
    struct gm_job_view view;
    uint8_t id[GM_ID_BYTES];
    bool needed;
    GM_TRY(gm_buyer_job_find(buyer, GM_JOB_ONLY, id, err));
    GM_TRY(recheck_options_read(&buyer->call->args, &choice, err));
    GM_TRY(gm_job_view_get(&buyer->market, id, &view, err));
    const bool contests = view.contestable;
    GM_TRY(gm_market_job_recheck_request(&buyer->market, id, &choice, &needed, err));
    if (!needed)
        gm_call_log(buyer->call, GM_LOG_INFO,
                    "no step of the job is in doubt, so there is nothing to recheck");
    GM_TRY(gm_job_view_get(&buyer->market, id, &view, err));
    if (wait)
        GM_TRY(recheck_wait(buyer, id, contests, &view, err));
    GM_TRY(gm_call_result(buyer->call, gm_job_view_json(&view), err));
    if (wait && contests && view.state != GM_JOB_DONE)
        GM_TRY(gm_job_view_outcome(&view, err));
    const enum gm_status status = wait ? gm_job_view_clean(&view, err) : GM_OK;
    return status == GM_OK || view.clean_step >= view.stored_steps
               ? status
               : gm_error_at(err, status, "the recheck's budget ran out, or it was stopped");
}

gradmill_status gm_job_recheck_call(gradmill_context *context, gradmill_broker *broker,
                                    const char *job, gradmill_options options)
{
    return gm_buyer_run(context, broker, "recheck", gm_recheck_options, options, job,
                        recheck_order);
}
