/* The workers' requests on their way to the broker: lost, doubled and late. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "sim_state.h"

void gm_sim_message_post(struct gm_sim *sim, const struct gm_message *message,
                         struct gm_sim_event event)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
    cr_assert_eq(gm_message_encode(message, GM_FEATURES_ALL, &bytes), GM_OK);
    int copies = gm_sim_chance(sim, sim->options.twice_ppm) ? 2 : 1;
    event.kind = GM_SIM_TO_BROKER;
    event.size_bytes = bytes.size_bytes;
    for (int i = 0; i < copies; i++) {
        if (gm_sim_message_lost(sim))
            continue;
        event.bytes = malloc(bytes.size_bytes);
        memcpy(event.bytes, bytes.data, bytes.size_bytes);
        gm_sim_schedule(sim, 1 + gm_sim_random(sim) % (i == 0 ? 40 : 4000), &event);
    }
    gm_buf_fini(&bytes);
}

void gm_sim_message_send(struct gm_sim *sim, size_t index, const struct gm_message *message,
                         uint64_t number, bool beat, uint64_t wait_ms)
{
    struct gm_sim_event event = {.kind = GM_SIM_UNANSWERED,
                                 .agent = index,
                                 .incarnation = sim->agents[index].incarnation,
                                 .number = number,
                                 .beat = beat};
    if (beat)
        event.number = ++sim->beat_count;
    *(beat ? &sim->agents[index].beat_asked : &sim->agents[index].asked) = event.number;
    gm_sim_schedule(sim, wait_ms, &event);
    gm_sim_message_post(sim, message, event);
}
