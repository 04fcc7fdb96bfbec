/* Queries about disputes, which arise when two workers get different results for the same steps.
   The second worker's run holds a dispute's state, and represents the dispute in these functions.
   Each side answers the broker by rerunning the steps. */
#ifndef GM_BROKER_STATE_DISPUTES_H
#define GM_BROKER_STATE_DISPUTES_H

#include "roles/broker/state/state.h"

/* In a job's first disputes, up to this many, even a new worker's objection makes the job recompute
   the steps, and the budget limit --redo does not apply. */
enum { GM_BROKER_DISPUTES_APPROVED = 3 };

/* These return the dispute about a segment, and the dispute that a rerun belongs to, or NULL if
   there is none. */
struct gm_broker_segment *gm_broker_challenger_of(const struct gm_broker_job *job,
                                                  const struct gm_broker_segment *segment);
struct gm_broker_segment *gm_broker_dispute_of_rerun(const struct gm_broker_job *job,
                                                     const struct gm_broker_segment *rerun);
/* Returns the original run whose results this side of the dispute has to defend. */
struct gm_broker_segment *gm_broker_dispute_side_run(const struct gm_broker *broker,
                                                     struct gm_broker_segment *dispute,
                                                     enum gm_broker_party side);
/* These return the side's rerun that is in progress, and its rerun that has answered the dispute's
   current stage, or NULL if there is none. */
struct gm_broker_segment *gm_broker_dispute_open_rerun(const struct gm_broker_job *job,
                                                       const struct gm_broker_segment *dispute,
                                                       enum gm_broker_party side);
struct gm_broker_segment *gm_broker_dispute_answered_rerun(const struct gm_broker_job *job,
                                                           const struct gm_broker_segment *dispute,
                                                           enum gm_broker_party side);
/* Returns whether the deadline of the dispute's current stage has passed. */
bool gm_broker_dispute_expired(const struct gm_broker *broker,
                               const struct gm_broker_segment *dispute);
/* Returns whether this side has to answer now. The defender has to only after the challenger has,
   unless the job is already recomputing the defender's steps. */
bool gm_broker_dispute_side_must_answer(const struct gm_broker *broker,
                                        const struct gm_broker_job *job,
                                        struct gm_broker_segment *dispute,
                                        enum gm_broker_party side);
/* Returns the side of the dispute for which this worker needs a rerun now, or GM_BROKER_NEITHER, as
   when `run` is in no dispute. */
enum gm_broker_party gm_broker_dispute_side_due(const struct gm_broker *broker,
                                                const struct gm_broker_job *job,
                                                struct gm_broker_segment *run,
                                                const struct gm_key_public *key);

/* Returns whether the run claims NaN for a step of a segment that the job has already used. A
   segment has one dispute at a time, so such claims wait their turn. */
bool gm_broker_nan_claim_is_queued(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run);
/* These return whether a run is kept when its job ends, and when the job moves to another step for
   a recheck. */
bool gm_broker_run_may_outlive_job(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run);
bool gm_broker_run_survives_rewind(const struct gm_broker_job *job,
                                   const struct gm_broker_segment *run);
/* Returns whether the job cannot end before one of its runs has. */
bool gm_broker_job_awaits_runs(const struct gm_broker_job *job);

/* Returns whether the run is under dispute, and has unconfirmed steps on which the job's weights
   depend. */
bool gm_broker_run_has_disputed_steps(const struct gm_broker_job *job,
                                      const struct gm_broker_segment *run);

struct gm_broker_disputed {
    uint32_t disputes; /* The number of open disputes. */
    /* The steps of disputed segments that are in the weights, and that nobody has confirmed. */
    uint32_t steps;
    /* The first differing step of the oldest dispute, numbered as in the job file. */
    uint32_t first_step;
};
struct gm_broker_disputed gm_broker_disputed(const struct gm_broker *broker,
                                             const struct gm_broker_job *job);

#endif
