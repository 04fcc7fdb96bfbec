/* Speculative execution. When a gradient takes many times longer than usual, an idle trusted worker
   gets a backup lease for it, and the job continues with the result that comes first. The slow
   worker is still paid if its result is the same, unless it withheld the upload and has no verified
   work. */
#ifndef GM_BROKER_VERIFY_STRAGGLER_H
#define GM_BROKER_VERIFY_STRAGGLER_H

#include "roles/broker/state/state.h"

/* Updates the job's usual duration of a gradient task, after this lease's upload. */
void gm_broker_duration_note(const struct gm_broker *broker, struct gm_broker_job *job,
                             const struct gm_broker_lease *lease);
/* Returns whether the job has waited unusually long for this lease of an untrusted worker. */
bool gm_broker_lease_lags(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_lease *lease);
/* Whether the trusted worker that asks should get a backup lease for the task. */
bool gm_broker_backup_due(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_task *task,
                          const struct gm_broker_parked *request);
/* Makes the new lease `backup` a speculative duplicate of the task's slow lease. */
enum gm_status gm_broker_backup_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                      const struct gm_broker_task *task,
                                      struct gm_broker_lease *backup) GM_MUST_USE;
/* Handles a backup lease's signed result. Unless another result has come first, the backup becomes
   the task's lease. */
enum gm_status gm_broker_backup_attested(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_lease *backup) GM_MUST_USE;
/* Handles the signed result of a slow lease whose backup finished first, and pays it if the two
   agree. */
enum gm_status gm_broker_overtaken_attested(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_lease *lease) GM_MUST_USE;
/* Ends the backup leases, and the slow leases that they overtook, once they are no longer
   useful. */
enum gm_status gm_broker_stragglers_tick(struct gm_broker *broker) GM_MUST_USE;

#endif
