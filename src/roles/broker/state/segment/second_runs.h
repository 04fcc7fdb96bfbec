/* Matches a job's segments (leases for many consecutive steps) with the second runs that repeat
   them on another worker. They are paired by step numbers, because a twin, which is a simultaneous
   second run, may outlast the segment that it was leased for and then checks the next one. */
#ifndef GM_BROKER_STATE_SECOND_RUNS_H
#define GM_BROKER_STATE_SECOND_RUNS_H

#include "roles/broker/state/state.h"

/* Returns whether the run is a twin: a second run without audits, which is paid only for steps that
   the job also has from another run. */
bool gm_broker_is_parallel_replay(const struct gm_broker_job *job,
                                  const struct gm_broker_segment *run);
bool gm_broker_is_named_second(const struct gm_broker_job *job, const struct gm_key_public *key);
/* Returns whether the key is a trusted worker's, or the one that the buyer has named to check the
   job. */
bool gm_broker_buyer_trusts(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_key_public *key);
/* Returns the step after the last one that the run has computed, or may still compute. */
uint32_t gm_broker_run_possible_end_step(const struct gm_broker_segment *run);

struct gm_broker_overlap {
    bool exists;  /* Two different workers run, or may yet run, some step from the same state. */
    bool differs; /* The runs differ in step `end`, or the second run claims that it gives NaN. */
    uint32_t end; /* The runs agree on their common steps before this one. */
};
/* Compares a training segment with a second run. For any other pair, `exists` is false. */
struct gm_broker_overlap gm_broker_runs_compare(const struct gm_broker_segment *segment,
                                                const struct gm_broker_segment *second);
/* Returns whether the second run's worker is one whose agreement counts as confirming the
   segment. */
bool gm_broker_second_run_is_eligible(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment,
                                      const struct gm_broker_segment *second);
/* Returns whether the second run covers the whole segment, and its worker was chosen to check
   it. */
bool gm_broker_may_confirm(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_segment *segment,
                           const struct gm_broker_segment *second);
/* Returns whether another worker's run of the same steps differs from this one, and no dispute has
   been opened yet. */
bool gm_broker_run_contradicted(const struct gm_broker_job *job,
                                const struct gm_broker_segment *run);
/* Returns whether the segment must wait, with no timeout, for another worker to repeat it. */
bool gm_broker_second_run_mandatory(const struct gm_broker_segment *segment);
/* Returns whether another worker should now be given a lease to repeat the segment's steps. */
bool gm_broker_second_run_wanted(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment);
/* Returns a simultaneous second run (twin) that has yet to be compared at this step, or NULL. */
const struct gm_broker_segment *gm_broker_twin_at(const struct gm_broker_job *job, uint32_t step);
/* Returns whether the requesting worker's owner runs the twin, or simultaneous second run, of this
   step, so that it cannot be the first worker. A vouched key can. */
bool gm_broker_requester_replays_step(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      const struct gm_broker_parked *request, uint32_t step);

/* Returns whether the job's newest weights still derive from the result of this adopted segment. */
bool gm_broker_segment_is_in_weights(const struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment);

/* Returns whether the step counts as clean only because this segment has recomputed it, and the
   second worker that the buyer requires has not confirmed that. The original cheater may have run
   this segment too. */
bool gm_broker_recheck_is_unconfirmed(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *segment, uint32_t step);
/* Returns whether the budget must reserve pay for a required second run of the segment that has not
   begun. */
bool gm_broker_second_run_needs_reserve(const struct gm_broker_job *job,
                                        const struct gm_broker_segment *segment);
/* Returns the most flops that the segment's second run can be paid for. */
uint64_t gm_broker_second_run_flops(const struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment);
/* Returns the flops that the job may still have to pay for the segment, including a required second
   run. */
uint64_t gm_broker_segment_reserve_flops(const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment);

#endif
