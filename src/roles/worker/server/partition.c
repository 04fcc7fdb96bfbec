/* Chooses which partition the worker asks for work, when several brokers share a market. */
#include "foundations/base/os/clock.h"
#include "roles/worker/server/state.h"

enum { STAY_MS = 1000, VAIN_MAX = 6 };

static bool has_open_lease(const struct gm_runner *runner)
{
    for (uint32_t i = 0; i < runner->config.slot_count * GM_HANDS; i++) {
        if (gm_worker_is_engaged(runner->slots[i / GM_HANDS].hands[i % GM_HANDS].worker))
            return true;
    }
    return runner->unsettled.size_bytes > 0;
}

/* Moves to the partition that is said to have work, unless a lease is open here. The worker may not
   qualify for the tasks there, so it waits longer after each move that brought none. */
bool gm_runner_partition_change(struct gm_runner *runner)
{
    const uint32_t partition = runner->partition;
    const uint64_t now_ns = gm_clock_monotonic_ns();
    const uint64_t stay_ns = ((uint64_t)STAY_MS * 1000000) << runner->vain_moves;
    runner->partition = 0;
    if (now_ns - runner->moved_ns < stay_ns || has_open_lease(runner))
        return false;
    runner->moved_ns = now_ns;
    runner->vain_moves += runner->vain_moves < VAIN_MAX;
    gm_client_go(runner->config.client, partition);
    return true;
}
