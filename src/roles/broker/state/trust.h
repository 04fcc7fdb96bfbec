/* What a key's word is worth. Trust counts work, not results: what was saved up on small tasks buys
   nothing on a large one. */
#ifndef GM_BROKER_STATE_TRUST_H
#define GM_BROKER_STATE_TRUST_H

#include "roles/broker/state/state.h"

/* Whether the key is a trusted worker's, or the job's buyer or the operator vouches for it. That
 * spares it the twin, probation and the replays that a job would wait for. It gives no other right,
 * and the key is still audited. */
bool gm_broker_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);
/* Whether a second key has to repeat all that this key computes for the job. */
bool gm_broker_needs_twin(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);
/* Whether one of the keys may confirm the other's work: they have different owners, or are two keys
   of which one is vouched for. */
bool gm_broker_keys_are_independent(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_key_public *a, const struct gm_key_public *b);
/* Counts independent keys, but only up to two. It begins as zeros. */
struct gm_broker_owners {
    struct gm_key_public first;
    uint32_t count;
};
void gm_broker_owners_add(const struct gm_broker *broker, const struct gm_broker_job *job,
                          struct gm_broker_owners *owners, const struct gm_key_public *key);
/* Whether the segment's steps stand on its worker's word. */
bool gm_broker_run_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_broker_segment *segment);

/* The share of a key's tasks of this size that a second operator gets too, in parts of a million:
   1/n, where the key has verified n times as much, but not below the broker's and the job's. */
uint32_t gm_broker_replica_ppm(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_key_public *key, uint64_t flops);

/* A replay, or a full set, found a result right. */
void gm_broker_trust_add(struct gm_broker_worker *worker, uint64_t flops);
/* The key has left an audit of a segment unanswered. */
void gm_broker_trust_reset(struct gm_broker_worker *worker);
/* The key owes an answer for what the house found wrong: what is held back is void, and trust
   begins anew. The first time it keeps its trust, as a device may be sick; that time never comes
   again, or a liar would wait for it. */
void gm_broker_trust_fault(struct gm_broker_worker *worker);

/* A key's weight in draws is the audited work that it was paid for, halved every week. `worker` may
   be NULL. */
double gm_broker_weight(const struct gm_broker_worker *worker, uint64_t unix_ms);
void gm_broker_weight_set(struct gm_broker_worker *worker, double flops, uint64_t unix_ms);

/* Returns the share of results, in ppm, that must be replayed because audits cannot reach enough of
   the job's work. */
uint32_t gm_broker_owed_ppm(const struct gm_broker *broker, const struct gm_broker_job *job);

#endif
