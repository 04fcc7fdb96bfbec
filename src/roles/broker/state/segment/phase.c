#include "roles/broker/state/segment/phase.h"

#include <assert.h>

#include "roles/broker/state/segment/disputes.h"

enum gm_broker_run_phase gm_broker_run_phase(const struct gm_broker_job *job,
                                             const struct gm_broker_segment *run)
{
    if (run->lease->state == GM_BROKER_LEASE_LIVE)
        return GM_BROKER_RUN_COMPUTING;
    if (run->lease->state == GM_BROKER_LEASE_COMMITTED)
        return GM_BROKER_RUN_UPLOADING;
    if (run->query_count > 0)
        return GM_BROKER_RUN_AUDITING;
    if (gm_broker_is_challenger(run) || (run->adopted && gm_broker_challenger_of(job, run) != NULL))
        return GM_BROKER_RUN_DISPUTED;
    return run->adopted ? GM_BROKER_RUN_ADOPTED : GM_BROKER_RUN_DELIVERED;
}

static bool is_valid_next_phase(const struct gm_broker_segment *run, enum gm_broker_run_phase next)
{
    switch (run->stored_phase) {
    case GM_BROKER_RUN_COMPUTING:
        return next == GM_BROKER_RUN_UPLOADING;
    case GM_BROKER_RUN_DISPUTED:
        return next == (run->plan.purpose == GM_SEGMENT_TRAIN ? GM_BROKER_RUN_ADOPTED
                                                              : GM_BROKER_RUN_DELIVERED);
    default: /* A run skips the phases in which it has nothing to wait for. */
        return next > run->stored_phase;
    }
}

void gm_broker_run_phase_store(const struct gm_broker_job *job, struct gm_broker_segment *run)
{
    const enum gm_broker_run_phase phase = gm_broker_run_phase(job, run);
    assert(phase == run->stored_phase || is_valid_next_phase(run, phase));
    assert(!run->adopted ||
           (run->plan.purpose == GM_SEGMENT_TRAIN && phase >= GM_BROKER_RUN_ADOPTED));
    assert(!run->demoted || run->plan.purpose == GM_SEGMENT_REPLAY);
    run->stored_phase = phase;
}

void gm_broker_dispute_phase_set(struct gm_broker_segment *challenger,
                                 enum gm_broker_dispute_phase phase)
{
    static const enum gm_broker_dispute_phase before[] = {
        [GM_BROKER_DISPUTE_TRACE] = GM_BROKER_DISPUTE_NONE,
        [GM_BROKER_DISPUTE_CHUNKS] = GM_BROKER_DISPUTE_TRACE,
        [GM_BROKER_DISPUTE_TILE] = GM_BROKER_DISPUTE_CHUNKS,
    };
    assert(challenger->plan.purpose == GM_SEGMENT_REPLAY);
    if (phase == GM_BROKER_DISPUTE_NONE)
        assert(gm_broker_is_challenger(challenger));
    else
        assert(challenger->dispute.phase == before[phase] &&
               gm_broker_segment_delivered(challenger));
    challenger->dispute.phase = phase;
}
