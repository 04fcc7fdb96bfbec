/* How a job's segments and their second runs relate. They are paired by their steps, because a twin
   may outlast the segment that it was leased for, and then serves the next one. */
#ifndef GM_BROKER_STATE_SECOND_RUNS_H
#define GM_BROKER_STATE_SECOND_RUNS_H

#include "broker/state/state.h"

/* A second run without audits, which is paid only for steps that the job has from another run. */
bool gm_broker_is_twin(const struct gm_broker_job *job, const struct gm_broker_segment *run);
bool gm_broker_is_named_second(const struct gm_broker_job *job, const struct gm_key_public *key);
/* The key is a trusted worker's, or the one that the buyer has named. */
bool gm_broker_buyer_trusts(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_key_public *key);
/* The step after the last one that the run has, or may still compute. */
uint32_t gm_broker_run_reach(const struct gm_broker_segment *run);

struct gm_broker_overlap {
    bool exists;  /* they are runs by two keys of some step from one state, or may come to be */
    bool differs; /* in step `end`, or the second run says that it diverges */
    uint32_t end; /* they agree on their common steps before this one */
};
/* Empty, unless these are a segment and a second run. */
struct gm_broker_overlap gm_broker_overlap(const struct gm_broker_segment *segment,
                                           const struct gm_broker_segment *second);
/* The second run's key is one whose agreement counts for the segment. */
bool gm_broker_second_counts(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_segment *segment,
                             const struct gm_broker_segment *second);
/* Whether that run's key was chosen to check the segment, and the run spans it. */
bool gm_broker_may_confirm(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_segment *segment,
                           const struct gm_broker_segment *second);
/* Whether some run on the other side differs from this one, and that has yet to be disputed. */
bool gm_broker_run_contradicted(const struct gm_broker_job *job,
                                const struct gm_broker_segment *run);
/* The segment waits for its second run however long that takes. */
bool gm_broker_second_due(const struct gm_broker_segment *segment);
/* Whether a second run of the segment should be leased now. */
bool gm_broker_second_wanted(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_segment *segment);
/* A twin that has yet to be compared with this step; NULL: there is none. */
const struct gm_broker_segment *gm_broker_twin_at(const struct gm_broker_job *job, uint32_t step);
/* That twin is this key's, which therefore cannot be the step's first worker. */
bool gm_broker_has_twin_at(const struct gm_broker_job *job, const struct gm_broker_parked *request,
                           uint32_t step);

/* Whether the job's newest weights still follow from what this adopted segment gave. */
bool gm_broker_segment_on_record(const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment);

/* Whether the step owes its clean record to this recheck alone, which no second key has confirmed
   although the buyer has asked for one. The forger itself may have run it. */
bool gm_broker_recheck_unconfirmed(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *segment, uint32_t step);
/* Whether the budget holds the pay for a required second run of it that has not begun. */
bool gm_broker_second_reserved(const struct gm_broker_job *job,
                               const struct gm_broker_segment *segment);
/* What its second run is paid for at most. */
uint64_t gm_broker_second_flops(const struct gm_broker_job *job,
                                const struct gm_broker_segment *segment);
/* The operations that it may still cost the job, a required second run included. */
uint64_t gm_broker_segment_reserve_flops(const struct gm_broker_job *job,
                                         const struct gm_broker_segment *segment);

#endif
