/* Unanswered audit challenges. A worker that drops a task after it saw the challenge may be
   cheating, or may be a laptop that went to sleep. The broker cannot tell, so a trusted worker
   recomputes the task to see whether there was anything to hide. The lease keeps the roots of all
   the task's inputs, so the comparison needs neither the job nor its step, and they do not wait for
   it. */
#ifndef GM_BROKER_JOBS_UNANSWERED_H
#define GM_BROKER_JOBS_UNANSWERED_H

#include "roles/broker/state/state.h"

/* Whether some result of this very task has an unanswered challenge. */
bool gm_broker_unanswered_task(const struct gm_broker *broker, const struct gm_hash *task);

/* Keeps the inputs that are needed to recompute a result whose challenge went unanswered, if the
   key has trust or escrow to lose. Call it before the task is reset. */
enum gm_status gm_broker_unanswered_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                          struct gm_broker_lease *lease) GM_MUST_USE;
/* Releases the inputs that the lease has kept, once its result will not be compared any more. */
void gm_broker_unanswered_end(struct gm_broker *broker, struct gm_broker_lease *lease);
/* Gives up all pending comparisons of a job, or of a key. The other argument is NULL. */
enum gm_status gm_broker_unanswered_drop(struct gm_broker *broker, const struct gm_broker_id *job,
                                         const struct gm_key_public *key) GM_MUST_USE;

#endif
