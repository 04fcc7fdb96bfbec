/* Unanswered audit challenges. A worker that ends a task after it saw the challenge may be a liar,
   or a laptop that went to sleep. The broker cannot tell, so a trusted worker does the task, too:
   what it gives shows whether there was anything to hide. Such a lease keeps the roots of all that
   its task is computed from; neither the job nor its step waits for the comparison, or is needed
   for it. */
#ifndef GM_BROKER_JOBS_UNANSWERED_H
#define GM_BROKER_JOBS_UNANSWERED_H

#include "broker/state/state.h"

/* Whether some result of this very task has an unanswered challenge. */
bool gm_broker_unanswered_task(const struct gm_broker *broker, const struct gm_hash *task);

/* An answer is owed about the task's result: keeps what the comparison needs, if the key has
   anything to lose by it. Before the task is reset. */
enum gm_status gm_broker_unanswered_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                          struct gm_broker_lease *lease) GM_MUST_USE;
/* Nobody will compare it any more. */
void gm_broker_unanswered_end(struct gm_broker *broker, struct gm_broker_lease *lease);
/* The same of all that is the job's, or the key's; the other is NULL. */
enum gm_status gm_broker_unanswered_drop(struct gm_broker *broker, const struct gm_broker_id *job,
                                         const struct gm_key_public *key) GM_MUST_USE;

#endif
