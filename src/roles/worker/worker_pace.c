/* Estimates whether a DiLoCo replica (one round of local steps) will finish before the owner takes
   the machine back. Only a complete replica is paid. */
#include <stdio.h>

#include "roles/worker/worker_state.h"

enum {
    TIMED_STEPS_MIN = 3,
    TIMED_NS_MIN = 250000000,
    /* A replica is started only with 1/8 of its time to spare, and abandoned only once it is 1/8
       short. So one that barely fits is not lost to a small error in the estimate. */
    MARGIN_PART = 8,
    /* A device that returns two replicas within AGAIN_MS pauses for AGAIN_REST_MS. The broker
       withholds only the job returned last, so two jobs could otherwise alternate in a busy
       loop. */
    AGAIN_MS = 20000,
    AGAIN_REST_MS = 2000,
};

static bool step_time_is_known(const struct gm_worker *worker)
{
    return gm_hash_equal(&worker->turn.pace.recipe, &worker->segment.terms.recipe);
}

void gm_worker_pace_guess(struct gm_worker *worker)
{
    const uint64_t flops_per_s = worker->turn.offer.flops_per_s;
    const struct gm_worker_segment *segment = &worker->segment;
    if (!step_time_is_known(worker) && flops_per_s > 0)
        worker->turn.pace = (struct gm_worker_pace){
            segment->terms.recipe, (double)segment->opened.cost.step_flops / (double)flops_per_s};
}

/* Updates the mean step time, and returns false if too little has been timed yet. The slowest step
   is left out, since it is the first one or was delayed by a pause or an outage. */
bool gm_worker_pace_measure(struct gm_worker *worker, uint64_t now_ns)
{
    struct gm_worker_segment *segment = &worker->segment;
    const uint64_t took_ns = now_ns - segment->stepped_ns;
    segment->stepped_ns = now_ns;
    if (took_ns > segment->longest_ns)
        segment->longest_ns = took_ns;
    const uint64_t timed_ns = now_ns - segment->first_ns - segment->longest_ns;
    if (segment->head.count < TIMED_STEPS_MIN || timed_ns < TIMED_NS_MIN)
        return false;
    worker->turn.pace = (struct gm_worker_pace){segment->terms.recipe,
                                                (double)timed_ns / 1e9 / (segment->head.count - 1)};
    return true;
}

static double remaining_steps_s(const struct gm_worker *worker)
{
    return worker->turn.pace.step_s * (worker->segment.terms.count - worker->segment.head.count);
}

static double time_to_deadline_s(const struct gm_worker *worker)
{
    return worker->due_ms > worker->now_ms ? (double)(worker->due_ms - worker->now_ms) / 1000 : 0;
}

bool gm_worker_pace_suffices(const struct gm_worker *worker)
{
    if (worker->due_ms == 0 || !step_time_is_known(worker))
        return true;
    const double margin_s = remaining_steps_s(worker) / MARGIN_PART;
    return remaining_steps_s(worker) + (worker->segment.head.count == 0 ? margin_s : -margin_s) <=
           time_to_deadline_s(worker);
}

void gm_worker_pace_missed(struct gm_worker *worker, char out[static GM_WORKER_MISSED_SIZE])
{
    if (worker->turn.missed_ms != 0 && worker->now_ms - worker->turn.missed_ms < AGAIN_MS)
        worker->rest_ms = AGAIN_REST_MS;
    worker->turn.missed_ms = worker->now_ms;
    (void)snprintf(out, GM_WORKER_MISSED_SIZE,
                   "the replica needs about %.0f s and the worker has %.0f s left",
                   remaining_steps_s(worker), time_to_deadline_s(worker));
}

/* Declines a replica that would not finish in time, and returns whether it did. A lease of one step
   may be an evaluation instead of a replica, so it is judged only once it has been opened. */
bool gm_worker_pace_declines(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out)
{
    const struct gm_worker_segment *segment = &worker->segment;
    char missed[GM_WORKER_MISSED_SIZE], why[GM_WORKER_MISSED_SIZE + 32];
    if (!segment->active || segment->terms.purpose != GM_SEGMENT_TRAIN ||
        (segment->terms.count == 1 && !gm_worker_in_replica(worker)) ||
        gm_worker_pace_suffices(worker))
        return false;
    gm_worker_pace_missed(worker, missed);
    (void)snprintf(why, sizeof why, "%s, so it declines", missed);
    gm_worker_deal_leave(worker, why, event, out);
    return true;
}
