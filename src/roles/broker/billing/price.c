/* Dynamic pricing: measures supply and demand, and adjusts the price to them. */
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "training/job/cost.h"

enum { EPOCH_MS = 600000, STEEPNESS = 8, IDLE_PART = 10 };

uint64_t gm_broker_price(const struct gm_broker *broker)
{
    return broker->config.price_moves && broker->ledger.book.price != 0 ? broker->ledger.book.price
                                                                        : broker->config.price;
}

static uint64_t clamp(uint64_t value, uint64_t low, uint64_t high)
{
    return value < low ? low : value > high ? high : value;
}

uint64_t gm_broker_price_next(uint64_t price, uint64_t day_price,
                              const struct gm_broker_epoch *epoch)
{
    /* This much idle capacity is wanted, so that new work begins at once. */
    const uint64_t wanted = epoch->able / IDLE_PART;
    const uint64_t idle = epoch->idle > wanted ? epoch->idle - wanted : 0;
    const bool rises = epoch->waiting > idle;
    uint64_t gap = rises ? epoch->waiting - idle : idle - epoch->waiting;
    /* The change is counted in thousandths of the largest step, which is an eighth of the price. */
    uint64_t parts = 1000;
    if (epoch->delivered != 0) {
        gap = gap < epoch->delivered ? gap : epoch->delivered;
        parts = (uint64_t)((double)gap / (double)epoch->delivered * 1000);
    } else if (gap == 0) {
        parts = 0;
    }
    const uint64_t step = price / 1000 * parts / STEEPNESS;
    const uint64_t least = day_price / 2 > 1 ? day_price / 2 : 1;
    return clamp(rises ? price + step : price - step, least, day_price * 2);
}

/* ---- supply and demand in a pricing period ---- */

/* Returns the operations of the job's ready gradient tasks that it can afford and no worker has
   taken. A site's tasks do not count, since no price brings another worker for them. */
static uint64_t waiting_flops(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    uint64_t ready = 0;
    if (job->state != GM_JOB_RUNNING || job->broken || !job->budget.priced ||
        job->recipe.site_count > 0 || gm_broker_segment_tip(job) != NULL)
        return 0;
    for (size_t i = 0; i < job->task_count; i++)
        ready +=
            job->tasks[i]->state == GM_BROKER_READY && job->tasks[i]->id.kind == GM_TASK_GRADIENT;
    const uint64_t task = job->sizes.flops[GM_TASK_GRADIENT];
    const uint64_t value = gm_u64_max(1, gm_cost_max_nano(task, gm_broker_price(broker)));
    const uint64_t paid = gm_broker_spare_nano(broker, job) / value;
    return (ready < paid ? ready : paid) * task;
}

/* Returns a slot's measured speed. Only keys that have been paid count, since anybody can make many
   new keys that claim any speed. */
static uint64_t paid_slot_flops_per_s(const struct gm_broker *broker,
                                      const struct gm_key_public *key, uint32_t slot)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    return worker == NULL || worker->pay.paid_flops == 0
               ? 0
               : worker->flops_per_s[slot][GM_PROFILE_EXACT];
}

static void supply_demand_sample(struct gm_broker *broker, uint64_t passed_ms)
{
    struct gm_broker_market *market = &broker->ledger.market;
    const uint64_t now = broker->event->now.mono_ms;
    for (size_t i = 0; i < broker->index.active_count; i++)
        market->epoch.waiting += waiting_flops(broker, broker->index.active[i]);
    for (size_t i = 0; i < broker->parked_count; i++) {
        const struct gm_broker_parked *parked = &broker->parked[i];
        if (parked->hold.until_mono_ms == 0 && parked->price_min <= gm_broker_price(broker))
            market->epoch.idle +=
                paid_slot_flops_per_s(broker, &parked->key, parked->slot) * passed_ms / 1000;
    }
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        for (uint32_t slot = 0; slot < GM_SLOTS_MAX; slot++) {
            if (gm_broker_slot_heard(broker, peer, slot, now))
                market->epoch.able +=
                    paid_slot_flops_per_s(broker, &peer->key, slot) * passed_ms / 1000;
        }
    }
    market->looks++;
}

void gm_broker_price_tick(struct gm_broker *broker)
{
    struct gm_broker_market *market = &broker->ledger.market;
    struct gm_broker_book *book = &broker->ledger.book;
    const uint64_t now = broker->event->now.mono_ms;
    if (!broker->config.price_moves || broker->config.price == 0)
        return;
    if (market->looks == 0)
        market->begun_mono_ms = market->looked_mono_ms = now;
    supply_demand_sample(broker, now - market->looked_mono_ms);
    market->looked_mono_ms = now;
    if (now - market->begun_mono_ms < EPOCH_MS)
        return;
    market->epoch.waiting /= market->looks;
    book->price = gm_broker_price_next(book->price, book->day_price, &market->epoch);
    book->dirty = true;
    *market = (struct gm_broker_market){0};
}
