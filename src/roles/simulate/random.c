/* The simulation's random numbers and event scheduling. Both depend only on the seed. */
#include <string.h>

#include "foundations/base/draw.h"
#include "foundations/base/mem.h"
#include "roles/simulate/state.h"

uint64_t gm_simulate_random_draw(struct gm_market_sim *sim)
{
    return gm_draw_next(&sim->random);
}

bool gm_simulate_random_chance(struct gm_market_sim *sim, uint32_t ppm)
{
    return gm_simulate_random_draw(sim) % 1000000 < ppm;
}

bool gm_simulate_random_fault(struct gm_market_sim *sim, uint32_t ppm)
{
    return ppm != 0 && gm_simulate_random_chance(sim, ppm);
}

uint64_t gm_simulate_random_jitter(struct gm_market_sim *sim, uint64_t bound_ms)
{
    return sim->options.faults.jitter_ms == 0 ? 0 : gm_simulate_random_draw(sim) % bound_ms;
}

bool gm_simulate_random_event_occurs(struct gm_market_sim *sim, uint64_t mean_ms,
                                     uint64_t passed_ms)
{
    return mean_ms != 0 && gm_simulate_random_draw(sim) % mean_ms < passed_ms;
}

void gm_simulate_random_bytes(struct gm_market_sim *sim, uint8_t *out, size_t size_bytes)
{
    for (size_t i = 0; i < size_bytes; i += sizeof(uint64_t)) {
        const uint64_t drawn = gm_simulate_random_draw(sim);
        memcpy(out + i, &drawn, size_bytes - i < sizeof drawn ? size_bytes - i : sizeof drawn);
    }
}

uint64_t gm_simulate_random_near(struct gm_market_sim *sim, uint64_t middle)
{
    const uint64_t part = gm_simulate_random_draw(sim) % 1024;
    return part < 512 ? middle / 4 + middle * part * 3 / 2048 + 1
                      : middle + middle * (part - 512) * 3 / 512;
}

enum gm_status gm_simulate_event_put(struct gm_market_sim *sim, uint64_t after_ms,
                                     const struct gm_simulate_event *moment)
{
    const enum gm_status status = gm_event_queue_put(&sim->agenda, sim->now_ms + after_ms, moment);
    if (status != GM_OK)
        gm_mem_free(moment->bytes);
    return status;
}

enum gm_status gm_simulate_event_postpone(struct gm_market_sim *sim,
                                          struct gm_simulate_event moment, uint64_t until_ms)
{
    struct gm_buf copy;
    gm_buf_init(&copy, GM_WIRE_BYTES_MAX);
    gm_buf_append(&copy, moment.bytes, moment.size_bytes);
    GM_TRY(copy.status);
    moment.bytes = copy.data;
    return gm_simulate_event_put(sim, until_ms - sim->now_ms, &moment);
}

bool gm_simulate_event_next(struct gm_market_sim *sim, struct gm_simulate_event *out)
{
    const bool there = gm_event_queue_next(&sim->agenda, out);
    if (there)
        sim->now_ms = out->date.at_ms;
    return there;
}
