#include "roles/client/account/earnings.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "training/job/cost.h"

static const double PPM = 1e6;

static void currency_copy(char out[static GM_CURRENCY_CHARS], struct gm_bytes name)
{
    (void)snprintf(out, GM_CURRENCY_CHARS, "%.*s", (int)name.size_bytes, (const char *)name.data);
    gm_plain_text(out);
}

/* The client is pinned to each partition, since a failover would otherwise count another twice. */
enum gm_status gm_market_partitions_ask(struct gm_market *market, gm_partition_ask *ask, void *ctx,
                                        struct gm_error *err)
{
    uint32_t count;
    GM_TRY(ask(market, ctx, err));
    const uint32_t first = gm_client_partition(market->client, &count);
    enum gm_status status = GM_OK;
    for (uint32_t partition = 1; count > 1 && partition <= count && status == GM_OK; partition++) {
        if (partition == first)
            continue;
        gm_client_pin(market->client, partition);
        status = ask(market, ctx, err);
        gm_client_pin(market->client, 0);
    }
    return status;
}

static enum gm_status terms_get(struct gm_market *market, struct gm_prospect *out,
                                struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_TERMS_ASK};
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_TERMS, &reply, err));
    *out = (struct gm_prospect){.price = reply.message.terms.price,
                                .fee_ppm = reply.message.terms.fee_ppm};
    currency_copy(out->currency, reply.message.terms.currency);
    gm_reply_fini(&reply);
    return GM_OK;
}

/* ---- earnings ---- */

struct earning {
    const struct gm_key_public *key;
    struct gm_earned *sum;
};

/* Adds one partition's earnings per period to the sum. Partitions answer at different times, so the
   periods are aligned to those of the first answer. */
static void periods_add(struct gm_earned *sum, const struct gm_msg_earnings *said)
{
    if (said->periods.size_bytes != sizeof sum->periods)
        return;
    for (size_t i = 0; i < GM_INCOME_SERIES; i++) {
        const struct gm_income_series series = gm_income_series[i];
        const uint64_t ours = sum->unix_s / series.period_s,
                       theirs = said->unix_s / series.period_s;
        for (size_t j = 0; j < series.count; j++) {
            const uint64_t age = ours + j > theirs ? ours + j - theirs : 0;
            if (age < series.count)
                sum->periods[series.first + age] +=
                    gm_load_u64(said->periods.data + (series.first + j) * sizeof(uint64_t));
        }
    }
}

static enum gm_status partition_earnings_add(struct gm_market *market, void *ctx,
                                             struct gm_error *err)
{
    const struct earning *earning = ctx;
    struct gm_earned *sum = earning->sum;
    struct gm_message request = {.type = GM_MESSAGE_EARNINGS_ASK};
    struct gm_reply reply;
    memcpy(request.earnings_ask.key, earning->key->bytes, GM_KEY_BYTES);
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_EARNINGS, &reply, err));
    const struct gm_msg_earnings *said = &reply.message.earnings;
    sum->unix_s = sum->unix_s != 0 ? sum->unix_s : said->unix_s;
    sum->total_nano += said->earned_nano;
    sum->held_nano += said->held_nano;
    sum->fee_nano += said->fee_nano;
    sum->held_fee_nano += said->held_fee_nano;
    sum->disputes += said->disputes;
    sum->disputed_nano += said->disputed_nano;
    if (said->deadline_unix_s != 0 &&
        (sum->deadline_unix_s == 0 || said->deadline_unix_s < sum->deadline_unix_s))
        sum->deadline_unix_s = said->deadline_unix_s;
    sum->fee_ppm = said->fee_ppm;
    currency_copy(sum->currency, said->currency);
    periods_add(sum, said);
    gm_reply_fini(&reply);
    return GM_OK;
}

enum gm_status gm_market_earnings_get(struct gm_market *market, const struct gm_key_public *key,
                                      struct gm_earned *out, struct gm_error *err)
{
    struct earning earning = {key, out};
    *out = (struct gm_earned){.unix_s = 0};
    return gm_market_partitions_ask(market, partition_earnings_add, &earning, err);
}

uint64_t gm_earned_series_nano(const struct gm_earned *earned, size_t series)
{
    uint64_t nano = 0;
    for (size_t i = 0; i < gm_income_series[series].count; i++)
        nano += earned->periods[gm_income_series[series].first + i];
    return nano;
}

uint64_t gm_earned_net(const struct gm_earned *earned)
{
    return gm_u64_saturating_sub(gm_u64_saturating_sub(earned->total_nano, earned->fee_nano),
                                 earned->held_fee_nano);
}

/* ---- estimating a provider's pay ---- */

struct loads {
    struct gm_msg_load sum;
    /* The sum of yield_ppm times busy time, and the sum of that time, for a weighted mean. */
    double yield_ms, measured_ms;
};

static enum gm_status partition_load_add(struct gm_market *market, void *ctx, struct gm_error *err)
{
    const struct gm_message request = {.type = GM_MESSAGE_LOAD_ASK};
    struct loads *loads = ctx;
    struct gm_reply reply;
    GM_TRY(gm_market_ask(market, &request, GM_MESSAGE_LOAD, &reply, err));
    const struct gm_msg_load *said = &reply.message.load;
    loads->sum.devices += said->devices;
    loads->sum.devices_busy += said->devices_busy;
    loads->sum.jobs += said->jobs;
    loads->sum.busy_ms += said->busy_ms;
    loads->sum.idle_ms += said->idle_ms;
    if (said->yield_ppm != 0 && said->yield_ppm <= UINT32_MAX) {
        loads->yield_ms += (double)said->yield_ppm * (double)said->busy_ms;
        loads->measured_ms += (double)said->busy_ms;
    }
    gm_reply_fini(&reply);
    return GM_OK;
}

enum gm_status gm_market_pay_prospect_get(struct gm_market *market, struct gm_prospect *out,
                                          struct gm_error *err)
{
    struct loads loads = {.measured_ms = 0};
    GM_TRY(terms_get(market, out, err));
    GM_TRY(gm_market_partitions_ask(market, partition_load_add, &loads, err));
    out->load = loads.sum;
    if (loads.measured_ms > 0)
        out->load.yield_ppm = (uint64_t)(loads.yield_ms / loads.measured_ms);
    return GM_OK;
}

double gm_prospect_hourly_pay_nano(const struct gm_prospect *prospect, uint64_t flops_per_s)
{
    const double yield = prospect->load.yield_ppm != 0 ? (double)prospect->load.yield_ppm / PPM : 1;
    const double kept = (double)prospect->fee_ppm < PPM ? 1 - (double)prospect->fee_ppm / PPM : 0;
    return (double)flops_per_s * yield * 3600 / (double)GM_COST_UNIT * (double)prospect->price *
           kept;
}
