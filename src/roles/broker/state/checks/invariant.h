/* Invariants of the broker's stored state. Each object is checked before it is written (flush.c):
   an event checks what it changed, and a snapshot checks everything. These rules also hold after a
   restart with other settings. Rules that do not, or that need sums over all objects, are left to
   tests/roles/market/check.c. */
#ifndef GM_BROKER_STATE_INVARIANT_H
#define GM_BROKER_STATE_INVARIANT_H

#include "roles/broker/state/state.h"

/* Each of these returns a sentence that describes a violated invariant, or NULL if all hold. */
const char *gm_broker_job_broken(const struct gm_broker_job *job);
const char *gm_broker_task_broken(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_task *task);
const char *gm_broker_provenance_broken(const struct gm_broker *broker,
                                        const struct gm_broker_provenance *block);
const char *gm_broker_lease_broken(const struct gm_broker *broker,
                                   const struct gm_broker_lease *lease);
const char *gm_broker_worker_broken(const struct gm_broker *broker,
                                    const struct gm_broker_worker *worker);
const char *gm_broker_account_broken(const struct gm_broker_account *account);
/* Returns the invariant that removing this task would violate, or NULL. */
const char *gm_broker_parting_broken(const struct gm_broker *broker,
                                     const struct gm_broker_task *task);

/* Returns GM_INTERNAL unless `broken` is NULL. out->err then names the violated invariant and the
   entry. */
enum gm_status gm_broker_hold(struct gm_broker_out *out, const struct gm_entry_key *key,
                              const char *broken) GM_MUST_USE;

#endif
