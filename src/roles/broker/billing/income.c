#include "roles/broker/billing/income.h"

#include <string.h>

#include "foundations/base/os/clock.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/credits.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/table.h"
#include "training/job/cost.h"

enum {
    SAMPLE_MS = 200,
    SAMPLE_MS_MAX = 10000, /* A longer gap between samples is an outage, and is not counted. */
    /* With less busy time than this, the ratio of paid work to claimed speed is reported as
       unknown. */
    YIELD_BUSY_MS = 10000,
};

typedef unsigned _BitInt(128) wide;

/* ---- pay over time ---- */

/* Shifts the income periods forward to `unix_s`. If the clock was set back, pay keeps counting for
   the newest periods. */
static void income_periods_advance(struct gm_broker_income *income, uint64_t unix_s)
{
    if (unix_s <= income->unix_s)
        return;
    for (size_t i = 0; i < GM_INCOME_SERIES; i++) {
        const struct gm_income_series series = gm_income_series[i];
        const uint64_t passed = unix_s / series.period_s - income->unix_s / series.period_s;
        const size_t shift = passed < series.count ? (size_t)passed : series.count;
        uint64_t *nano = income->nano + series.first;
        memmove(nano + shift, nano, (series.count - shift) * sizeof *nano);
        memset(nano, 0, shift * sizeof *nano);
    }
    income->unix_s = unix_s;
}

void gm_broker_income_add(struct gm_broker_income *income, uint64_t nano, uint64_t unix_s)
{
    income_periods_advance(income, unix_s);
    for (size_t i = 0; i < GM_INCOME_SERIES; i++)
        income->nano[gm_income_series[i].first] += nano;
}

void gm_broker_income_forfeit(struct gm_broker_income *income, uint64_t nano)
{
    for (size_t i = 0; i < GM_INCOME_SERIES; i++) {
        uint64_t left = nano;
        for (size_t j = 0; j < gm_income_series[i].count; j++) {
            uint64_t *period = &income->nano[gm_income_series[i].first + j];
            const uint64_t taken = *period < left ? *period : left;
            *period -= taken;
            left -= taken;
        }
    }
}

static void disputed_pay_sum(const struct gm_broker *broker, const struct gm_key_public *key,
                             struct gm_msg_earnings *out)
{
    for (size_t i = 0; i < 2 * broker->dispute_count; i++) {
        const struct gm_broker_dispute_record *record = &broker->disputes[i / 2];
        const struct gm_broker_disputant *party = &record->parties[i % 2];
        if (!gm_key_public_equal(&party->key, key) ||
            (record->phase != GM_BROKER_RECORD_OPEN && party->price == 0))
            continue;
        out->disputes++;
        out->disputed_nano += gm_cost_nano(party->flops, party->price, &(uint64_t){0});
        const struct gm_broker_segment *run = gm_broker_dispute_record_challenger(broker, record);
        if (run == NULL) /* A dispute that was lost in a restore has no deadline to answer. */
            continue;
        const uint64_t deadline_s = (run->dispute.asked_unix_ms + broker->config.dispute_ms) / 1000;
        if (out->deadline_unix_s == 0 || deadline_s < out->deadline_unix_s)
            out->deadline_unix_s = deadline_s;
    }
}

enum gm_status gm_broker_earnings_ask(struct gm_broker *broker,
                                      const struct gm_msg_earnings_ask *ask)
{
    struct gm_key_public key;
    if (!gm_broker_account_key_resolve(broker, ask->key, &key))
        return gm_broker_refuse(broker, GM_REFUSED, "this account belongs to another key");
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &key);
    if (worker != NULL)
        GM_TRY(gm_broker_pay_release(broker, worker));
    struct gm_broker_pay pay = worker != NULL ? worker->pay : (struct gm_broker_pay){0};
    uint8_t periods[sizeof pay.income.nano];
    income_periods_advance(&pay.income, broker->event->now.unix_ms / 1000);
    for (size_t i = 0; i < GM_INCOME_PERIODS; i++)
        gm_store_u64(periods + i * sizeof(uint64_t), pay.income.nano[i]);
    struct gm_message reply = {.type = GM_MESSAGE_EARNINGS};
    reply.earnings = (struct gm_msg_earnings){
        .earned_nano = gm_broker_escrow_held(&pay.escrow) + pay.escrow.released,
        .held_nano = gm_broker_balance(broker, gm_account_make(GM_ACCOUNT_HELD, key.bytes)),
        .fee_nano = pay.income.fee_nano,
        .held_fee_nano = gm_broker_escrow_fee_nano(broker, &key),
        .fee_ppm = broker->config.fee_ppm,
        .currency = gm_message_text(broker->config.currency),
        .unix_s = pay.income.unix_s,
    };
    disputed_pay_sum(broker, &key, &reply.earnings);
    GM_TRY(gm_broker_out_copy(broker->out, (struct gm_bytes){periods, sizeof periods},
                              &reply.earnings.periods));
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* ---- the load ---- */

/* Returns a provider's slot (device) and marks it as counted in this sample. Returns NULL if it is
   already counted, unknown, or a trusted worker's. */
static const struct gm_broker_slot *slot_mark_sampled(struct gm_broker *broker,
                                                      const struct gm_key_public *key,
                                                      uint32_t number)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    const uint64_t now_ms = broker->event->now.mono_ms;
    if (peer == NULL || peer->house || peer->slots[number].sampled_mono_ms == now_ms)
        return NULL;
    peer->slots[number].sampled_mono_ms = now_ms;
    return &peer->slots[number];
}

/* Slots that wait for work are counted first, because one that waits while it still uploads a
   result has an idle device. */
void gm_broker_load_tick(struct gm_broker *broker)
{
    struct gm_broker_load *load = &broker->ledger.market.load;
    const uint64_t passed_ms = broker->event->now.mono_ms - load->sampled_mono_ms;
    if (passed_ms < SAMPLE_MS)
        return;
    const double ms = passed_ms < SAMPLE_MS_MAX ? (double)passed_ms : 0;
    const double kept = 1 - ms / GM_DAY_MS;
    double flops_per_s = 0;
    load->sampled_mono_ms = broker->event->now.mono_ms;
    load->idle = load->busy = 0;
    for (size_t i = 0; i < broker->parked_count; i++)
        load->idle +=
            broker->parked[i].hold.until_mono_ms == 0 &&
            slot_mark_sampled(broker, &broker->parked[i].key, broker->parked[i].slot) != NULL;
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        const struct gm_broker_slot *slot =
            gm_broker_lease_open(lease) ? slot_mark_sampled(broker, &lease->key, lease->slot)
                                        : NULL;
        load->busy += slot != NULL;
        flops_per_s += slot != NULL ? (double)slot->flops_claimed : 0;
    }
    load->idle_ms = load->idle_ms * kept + (double)load->idle * ms;
    load->busy_ms = load->busy_ms * kept + (double)load->busy * ms;
    load->able_flops = load->able_flops * kept + flops_per_s * ms / 1000;
    load->paid_flops *= kept;
}

enum gm_status gm_broker_load_ask(struct gm_broker *broker)
{
    const struct gm_broker_load *load = &broker->ledger.market.load;
    const bool known = load->busy_ms >= YIELD_BUSY_MS && load->able_flops > 0;
    const double yield_ppm = known ? load->paid_flops / load->able_flops * GM_PPM : 0;
    struct gm_message reply = {.type = GM_MESSAGE_LOAD};
    reply.load = (struct gm_msg_load){
        .devices = load->busy + load->idle,
        .devices_busy = load->busy,
        .busy_ms = (uint64_t)load->busy_ms,
        .idle_ms = (uint64_t)load->idle_ms,
        .yield_ppm = yield_ppm < UINT32_MAX ? (uint64_t)yield_ppm : UINT32_MAX,
        .jobs = gm_broker_funded_jobs_count(broker),
    };
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
