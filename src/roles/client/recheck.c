#include "roles/client/recheck.h"

#include <string.h>

#include "foundations/base/text.h"
#include "roles/client/order.h"

enum gm_status gm_market_job_recheck_request(struct gm_market *market,
                                             const uint8_t id[static GM_ID_BYTES],
                                             const struct gm_recheck_order *choice, bool *needed,
                                             struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_BUDGET};
    struct gm_order order = {.name = choice->name, .job = id};
    struct gm_job_view view;
    GM_TRY(gm_job_view_get(market, id, &view, err));
    *needed = view.doubtful_steps > 0 || view.disputed_steps > 0 ||
              (view.contestable && !choice->keep) ||
              (view.withheld_steps > 0 && view.state != GM_JOB_RUNNING);
    if (!*needed)
        return GM_OK;
    request.budget = (struct gm_msg_budget){
        .nano = choice->budget_nano,
        .price_max = GM_AS_IT_IS,
        .redo_ppm = GM_AS_IT_IS,
        .recheck = choice->keep ? GM_RECHECK_KEEP : GM_RECHECK_PAY,
    };
    memcpy(request.budget.job, id, GM_ID_BYTES);
    return gm_order_begin_and_send(market, &order, &request, request.budget.request, err);
}

static const char *remedy_text(const struct gm_job_view *view)
{
    const bool has_checkpoint = view->clean_step < view->stored_steps;
    if (view->rechecking)
        return "a recheck is under way, and gradmill recheck --wait funds and awaits it";
    if (view->doubtful_steps == 0)
        return "gradmill recheck clears that if a trusted worker or two keys take part";
    if (has_checkpoint && view->state != GM_JOB_FAILED)
        return "gradmill recheck recomputes what is in doubt";
    return view->state == GM_JOB_RUNNING
               ? "the recomputed steps wait for a second key"
               : "the broker can no longer recheck the job, so submit it again";
}

enum gm_status gm_job_view_clean(const struct gm_job_view *view, struct gm_error *err)
{
    if (view->disputed_steps > 0 && !gm_job_view_has(view, GM_REASON_WEIGHTS_WRONG))
        return gm_error_set(err, GM_UNTRUSTED,
                            "the weights depend on %llu disputed %s%s: two keys have signed "
                            "different results, and nothing proves yet which is right; %s",
                            (unsigned long long)view->disputed_steps, gm_job_view_unit(view),
                            view->disputed_steps == 1 ? "" : "s", remedy_text(view));
    if (view->doubtful_steps == 0)
        return GM_OK;
    if (gm_job_view_has(view, GM_REASON_WEIGHTS_WRONG))
        return gm_error_set(err, GM_UNTRUSTED,
                            "the weights are wrong: a recheck has proved a step wrong that they "
                            "depend on; %s",
                            remedy_text(view));
    return gm_error_set(err, GM_UNTRUSTED,
                        "the weights are doubtful: they depend on unverified results of a key that "
                        "cheated or was contradicted; %s",
                        remedy_text(view));
}

enum gm_status gm_job_view_usable(const struct gm_job_view *view, uint64_t step,
                                  struct gm_error *err)
{
    if (step <= view->sound_steps || view->doubt_kept || gm_job_view_clean(view, err) == GM_OK)
        return GM_OK;
    if (err != NULL)
        gm_text_append(err->text, sizeof err->text,
                       "; gradmill recheck --keep accepts the weights as they are");
    return GM_UNTRUSTED;
}
