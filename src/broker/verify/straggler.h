/* Speculative execution. When a gradient takes many times longer than usual, an idle trusted worker
   gets a backup lease for it, and the job goes on with the result that comes first. The slow worker
   is still paid if its result is the same, unless it withheld that and has no verified work. */
#ifndef GM_BROKER_VERIFY_STRAGGLER_H
#define GM_BROKER_VERIFY_STRAGGLER_H

#include "broker/state/state.h"

/* A gradient has been uploaded: notes how long that usually takes in this job. */
void gm_broker_duration_note(const struct gm_broker *broker, struct gm_broker_job *job,
                             const struct gm_broker_lease *lease);
/* The job has waited unusually long for this lease of an untrusted worker. */
bool gm_broker_lease_lags(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_lease *lease);
/* Whether the trusted worker that asks should get a backup lease for the task. */
bool gm_broker_backup_due(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_broker_task *task,
                          const struct gm_broker_parked *request);
/* Makes a new lease the backup of the task's. */
enum gm_status gm_broker_backup_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                      const struct gm_broker_task *task,
                                      struct gm_broker_lease *backup) GM_MUST_USE;
/* The backup is attested. Unless another result has come first, it becomes the task's lease. */
enum gm_status gm_broker_backup_attested(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_lease *backup) GM_MUST_USE;
/* A lease that its backup has overtaken is attested: pays it if the two agree. */
enum gm_status gm_broker_overtaken_attested(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_lease *lease) GM_MUST_USE;
/* Ends the backups and the overtaken leases that are of no use any more. */
enum gm_status gm_broker_stragglers_tick(struct gm_broker *broker) GM_MUST_USE;

#endif
