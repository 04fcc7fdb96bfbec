/* Invariants of the stored state. Each object is held to its rules before it is written (flush.c):
   a step over what it changed, a snapshot over everything. The rules stay true when the broker is
   started anew with other settings; what does not, and what takes a count over everything, is left
   to tests/market/check.c. */
#ifndef GM_BROKER_STATE_INVARIANT_H
#define GM_BROKER_STATE_INVARIANT_H

#include "broker/state/state.h"

/* The rule that is broken, as a sentence for a report; NULL: none is. */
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
/* Of a task that is about to be removed. */
const char *gm_broker_parting_broken(const struct gm_broker *broker,
                                     const struct gm_broker_task *task);

/* GM_INTERNAL when a rule is broken; out->err then says which, and of what. */
enum gm_status gm_broker_hold(struct gm_broker_out *out, const struct gm_entry_key *key,
                              const char *broken) GM_MUST_USE;

#endif
