/* Simulates the private pool of `gradmill up`: its configuration, GPUs that come and go, and a
   broker on a laptop that sleeps. */
#include "roles/broker/defaults.h"
#include "sim_state.h"

enum { LATE_MS = 60000, PAUSE_MS = 200000, HOUR_MS = 3600000, NETWORK_MS = 15000 };

void gm_sim_pool_choose(struct gm_sim_options *options)
{
    options->pool = options->segments = true;
    options->price = 0;
    options->house_count = 1;
    options->partition_count = 0;
    options->house_slow = 100;
    options->work_ms = 200;
    options->pause_ppm = 5000;
}

void gm_sim_pool_make(struct gm_sim *sim)
{
    struct gm_broker_config *config = &sim->market.brokers->config;
    config->segment_ms = GM_DEFAULT_SEGMENT_MINUTES * UINT64_C(60000);
    config->access = GM_ACCESS_CLOSED;
    config->draws_evenly = true;
    config->segments = GM_SEGMENTS_AUTO;
    for (size_t i = 0; i < sim->market.options.slot_count; i++)
        sim->market.machines[i].segment_bytes = 0;
}

void gm_sim_admit(struct gm_sim *sim, const struct gm_key *key, uint64_t roles)
{
    char hex[GM_KEY_HEX_SIZE];
    const struct gm_message add = {
        .type = GM_MESSAGE_MEMBER_SET,
        .member_set = {.action = GM_MEMBER_ADD,
                       .who = gm_message_text(gm_key_public_hex(hex, &key->public_key)),
                       .roles = roles}};
    if (!sim->options.pool)
        return;
    (void)gm_sim_ask(sim, &sim->market.key, &add);
    GM_SIM_CHECK(sim, gm_broker_serves(sim->at->broker, &key->public_key), "a key is not admitted");
}

void gm_sim_pool_begin(struct gm_sim *sim)
{
    for (size_t i = sim->market.options.slot_count; i < sim->market.machine_count; i++) {
        struct gm_machine *card = &sim->market.machines[i];
        if (card->slot == 0)
            gm_sim_admit(sim, &card->key, GM_ROLE_WORKER);
        card->wakes_ms = card->slot == 0 ? gm_sim_random(sim) % LATE_MS : card[-1].wakes_ms;
    }
}

void gm_sim_pool_disturb(struct gm_sim *sim)
{
    struct gm_market_sim *market = &sim->market;
    for (size_t i = market->options.slot_count; i < market->machine_count; i++) {
        struct gm_machine *card = &market->machines[i];
        if (market->now_ms <= card->wakes_ms || market->now_ms < card->resumes_ms ||
            !gm_sim_chance(sim, sim->options.pause_ppm))
            continue;
        card->resumes_ms = market->now_ms + gm_sim_random(sim) % PAUSE_MS;
        GM_SIM_MUST(sim, gm_simulate_workers_notify(market, i, GM_WORKER_SUSPEND, &err));
    }
}

/* Suspends the broker for a random time. A stopped process finds its requests queued afterwards. A
   sleeping laptop loses them, suspends its trusted workers too, and needs a while to get its
   network back. */
uint64_t gm_sim_broker_suspend(struct gm_sim *sim)
{
    static const uint64_t lengths_ms[] = {9000, 140000, 9000, 30000, 140000, HOUR_MS};
    struct gm_market_sim *market = &sim->market;
    const size_t kind = gm_sim_random(sim) % (sizeof lengths_ms / sizeof *lengths_ms);
    sim->at->wakes_ms = market->now_ms + lengths_ms[kind];
    if (kind < 2)
        return lengths_ms[kind];
    sim->at->online_ms = sim->at->wakes_ms + gm_sim_random(sim) % NETWORK_MS;
    for (size_t i = 0; market->machines[i].trusted; i++)
        market->machines[i].wakes_ms = sim->at->wakes_ms;
    return sim->at->online_ms - market->now_ms;
}

/* Cuts the SSH tunnels for a random time. The broker keeps running, and its pool notices the cut
   after the hosts have missed some heartbeats. */
uint64_t gm_sim_tunnel_cut(struct gm_sim *sim)
{
    enum { NOTICE_MS = 2600 };
    static const uint64_t lengths_ms[] = {4000, 25000, 300000, 840000};
    const uint64_t length_ms = lengths_ms[gm_sim_random(sim) % 4];
    sim->at->cut_ms = sim->market.now_ms + NOTICE_MS;
    sim->at->online_ms = sim->market.now_ms + length_ms;
    return length_ms;
}

bool gm_sim_broker_is_away(const struct gm_sim *sim)
{
    return sim->market.now_ms < sim->at->wakes_ms || sim->market.now_ms < sim->at->online_ms;
}
