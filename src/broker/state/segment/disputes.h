/* Questions about disputes. The second run that differs holds a dispute's state, and stands for it
   here. Each side answers through reruns. */
#ifndef GM_BROKER_STATE_DISPUTES_H
#define GM_BROKER_STATE_DISPUTES_H

#include "broker/state/state.h"

/* For so many disputes of a job, a new key's word is enough to compute steps again, and --redo does
   not limit that. */
enum { GM_BROKER_DISPUTES_APPROVED = 3 };

/* The dispute about a segment, and the one that a rerun belongs to; NULL: there is none. */
struct gm_broker_segment *gm_broker_dispute_of(const struct gm_broker_job *job,
                                               const struct gm_broker_segment *segment);
struct gm_broker_segment *gm_broker_rerun_dispute(const struct gm_broker_job *job,
                                                  const struct gm_broker_segment *rerun);
/* The run that a side has to stand by. */
struct gm_broker_segment *gm_broker_dispute_run(const struct gm_broker *broker,
                                                struct gm_broker_segment *dispute,
                                                enum gm_broker_party side);
/* The side's rerun whose lease is open, and the one that has answered this stage; NULL: none. */
struct gm_broker_segment *gm_broker_dispute_rerun(const struct gm_broker_job *job,
                                                  const struct gm_broker_segment *dispute,
                                                  enum gm_broker_party side);
struct gm_broker_segment *gm_broker_dispute_answer(const struct gm_broker_job *job,
                                                   const struct gm_broker_segment *dispute,
                                                   enum gm_broker_party side);
/* The stage's deadline has passed. */
bool gm_broker_dispute_expired(const struct gm_broker *broker,
                               const struct gm_broker_segment *dispute);
/* The first worker has to answer only once the challenger has, unless its segment is in doubt. */
bool gm_broker_dispute_calls_for(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 struct gm_broker_segment *dispute, enum gm_broker_party side);
/* The side for which this key needs a rerun now. It is neither if `run` is in no dispute. */
enum gm_broker_party gm_broker_dispute_side_due(const struct gm_broker *broker,
                                                const struct gm_broker_job *job,
                                                struct gm_broker_segment *run,
                                                const struct gm_key_public *key);

/* The run is a claim of NaN for a step that an adopted segment has. A segment has one dispute at a
   time, so such claims take turns. */
bool gm_broker_claim_queues(const struct gm_broker_job *job, const struct gm_broker_segment *run);
/* A run that stays when its job ends, and one that stays when the job moves for a recheck. */
bool gm_broker_outlives_job(const struct gm_broker_job *job, const struct gm_broker_segment *run);
bool gm_broker_survives_move(const struct gm_broker_job *job, const struct gm_broker_segment *run);
/* Some run has to end before the job can. */
bool gm_broker_runs_awaited(const struct gm_broker_job *job);

/* Whether the run is a disputed segment with unconfirmed steps on which the weights depend. */
bool gm_broker_taints_weights(const struct gm_broker_job *job, const struct gm_broker_segment *run);

struct gm_broker_disputed {
    uint32_t disputes;   /* that are open */
    uint32_t steps;      /* of their segments, that are in the weights and nobody has confirmed */
    uint32_t first_step; /* in which the oldest one's runs differ, as the job file counts */
};
struct gm_broker_disputed gm_broker_disputed(const struct gm_broker *broker,
                                             const struct gm_broker_job *job);

#endif
