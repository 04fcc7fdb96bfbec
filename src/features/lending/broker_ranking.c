#include "features/lending/broker_ranking.h"

#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "features/buying/buyer.h"
#include "features/buying/job_json.h"
#include "features/lending/calls.h"
#include "foundations/base/mem.h"
#include "roles/client/account/earnings.h"
#include "roles/client/terms.h"

enum { DAY_HOURS = 24 };

struct candidate {
    const char *line;
    size_t index; /* The line has this place among those that were given. */
    struct gm_join_line broker;
    struct gm_error problem; /* The status is GM_OK if the broker has answered. */
    struct gm_prospect prospect;
    struct gm_market_terms terms;
    double busy_share, full_per_day, expected_per_day;
};

static enum gm_status candidate_read(struct gm_buyer *buyer, struct gm_error *err)
{
    struct candidate *candidate = buyer->ctx;
    GM_TRY(gm_market_terms_get(&buyer->market, &candidate->terms, err));
    return gm_market_pay_prospect_get(&buyer->market, &candidate->prospect, err);
}

/* Each broker sees a new key, and no invitation is used. Only a mistake in the line is an error,
   so that a broker that is away does not keep the others from being ranked. */
static enum gm_status candidate_ask(struct gm_call *call, struct candidate *candidate,
                                    struct gm_error *err)
{
    struct gm_buyer buyer = {.call = call, .ctx = candidate};
    struct gm_market_settings settings;
    GM_TRY(gm_market_broker_read(&call->args, candidate->line, &settings, err));
    GM_TRY(gm_key_generate(&settings.key, err));
    candidate->broker = settings.line;
    candidate->problem.status =
        gm_buyer_connected_run(&buyer, &settings, candidate_read, &candidate->problem);
    gm_key_wipe(&settings.key);
    return candidate->problem.status == GM_CANCELLED ? gm_error_set(err, GM_CANCELLED, "stopped")
                                                     : GM_OK;
}

/* A device earns, and needs its power, only while the broker has work for it. If no provider has
   been there lately, it would have all the work that there is now. */
static void candidate_price(struct candidate *candidate, const json_t *machine)
{
    const struct gm_msg_load *load = &candidate->prospect.load;
    const double all_ms = (double)load->busy_ms + (double)load->idle_ms;
    const double pay_nano = gm_prospect_hourly_pay_nano(
        &candidate->prospect,
        (uint64_t)json_integer_value(json_object_get(machine, "flops_per_s")));
    const double cost = json_real_value(json_object_get(machine, "cost_per_hour"));
    candidate->busy_share = all_ms > 0 ? (double)load->busy_ms / all_ms : load->jobs > 0;
    candidate->full_per_day = (pay_nano / (double)GM_CREDIT_NANO - cost) * DAY_HOURS;
    candidate->expected_per_day = fmax(0, candidate->full_per_day) * candidate->busy_share;
}

/* Amounts in different currencies cannot be compared, so each currency has its own ranks. */
static int currency_compare(const struct candidate *a, const struct candidate *b)
{
    return strcasecmp(a->prospect.currency, b->prospect.currency);
}

static int candidate_compare(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if ((a->problem.status == GM_OK) != (b->problem.status == GM_OK))
        return a->problem.status == GM_OK ? -1 : 1;
    if (currency_compare(a, b) != 0)
        return currency_compare(a, b);
    if (a->expected_per_day != b->expected_per_day)
        return a->expected_per_day > b->expected_per_day ? -1 : 1;
    if (a->full_per_day != b->full_per_day)
        return a->full_per_day > b->full_per_day ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

static json_t *candidate_json(const struct candidate *candidate, size_t rank)
{
    const struct gm_market_terms *terms = &candidate->terms;
    const struct gm_terms *next = &terms->next.terms;
    json_t *row = json_pack("{s:o, s:o}", "broker", gm_text_json(candidate->broker.address),
                            "broker_key", gm_json_hex(candidate->broker.broker.bytes, GM_KEY_SIZE));
    json_t *more =
        candidate->problem.status != GM_OK
            ? json_pack("{s:n, s:o}", "rank", "problem", gm_text_json(candidate->problem.text))
            : json_pack("{s:I, s:o, s:o, s:I, s:f, s:f, s:f, s:b, s:b, s:o, s:o?}", "rank",
                        (json_int_t)rank, "currency", gm_text_json(candidate->prospect.currency),
                        "price", gm_credits_json(terms->price), "fee_ppm",
                        (json_int_t)terms->fee_ppm, "expected_per_day", candidate->expected_per_day,
                        "net_per_day", candidate->full_per_day, "busy_share", candidate->busy_share,
                        "upper_bound", candidate->prospect.load.yield_ppm == 0, "needs_invitation",
                        !terms->is_open && candidate->broker.invitation[0] == '\0', "contact",
                        gm_text_json(terms->contact), "next",
                        !terms->has_next ? NULL
                                         : json_pack("{s:I, s:o, s:I, s:o}", "from_unix_s",
                                                     (json_int_t)terms->next.from_s, "price",
                                                     gm_credits_json(next->price), "fee_ppm",
                                                     (json_int_t)next->fee_ppm, "currency",
                                                     gm_text_json(next->currency)));
    if (json_object_update_new(row, more) == 0)
        return row;
    json_decref(row);
    return NULL;
}

/* Measures the devices by making the estimate for one broker, which becomes the call's result. */
static enum gm_status machine_measure(struct gm_call *call, const char *line, const json_t **out,
                                      struct gm_error *err)
{
    const struct gm_option *table = call->args.text->options;
    call->args.values[gm_option_find(table, "join", sizeof "join" - 1) - table] = line;
    GM_TRY(gm_provider_earnings_estimate(call, NULL, err));
    *out = gradmill_context_result(call->context)->object;
    return GM_OK;
}

static enum gm_status candidates_rank(struct gm_call *call, struct candidate *all, size_t count,
                                      struct gm_error *err)
{
    const json_t *machine;
    for (size_t i = 0; i < count; i++)
        GM_TRY(candidate_ask(call, &all[i], err));
    qsort(all, count, sizeof *all, candidate_compare);
    if (all[0].problem.status != GM_OK)
        return gm_error_set(err, all[0].problem.status, "no broker has answered: %s",
                            all[0].problem.text);
    GM_TRY(machine_measure(call, all[0].line, &machine, err));
    for (size_t i = 0; i < count; i++)
        candidate_price(&all[i], machine);
    qsort(all, count, sizeof *all, candidate_compare);
    json_t *rows = json_array();
    GM_TRY(gm_call_result(call,
                          json_pack("{s:O, s:O?, s:O?, s:o}", "flops_per_s",
                                    json_object_get(machine, "flops_per_s"), "power_price",
                                    json_object_get(machine, "power_price"), "watts",
                                    json_object_get(machine, "watts"), "brokers", rows),
                          err));
    for (size_t i = 0, rank = 0; i < count; i++) {
        rank = i > 0 && currency_compare(&all[i - 1], &all[i]) == 0 ? rank + 1 : 1;
        GM_TRY(gm_json_append(rows, candidate_json(&all[i], rank), err));
    }
    return GM_OK;
}

enum gm_status gm_provider_brokers_rank(struct gm_call *call, void *ctx, struct gm_error *err)
{
    struct candidate *all = gm_mem_new(GM_ARGS_VALUES_MAX, sizeof *all);
    size_t count = 0, at = 0;
    if (all == NULL)
        return gm_error_no_memory(err);
    for (const char *line; (line = gm_args_next(&call->args, "--join", &at)) != NULL; count++)
        all[count] = (struct candidate){.line = line, .index = count};
    const enum gm_status status = count > 1 ? candidates_rank(call, all, count, err)
                                            : gm_provider_earnings_estimate(call, ctx, err);
    gm_mem_free(all);
    return status;
}
