/* Audits: a challenge at the receipt, the worker's answer, its check, and what follows. A check is
   carried out elsewhere: the step asks for it, and an event says what came of it. It is not stored
   that a check is under way, so that after a crash it is asked for again. */
#ifndef GM_BROKER_VERIFY_AUDIT_H
#define GM_BROKER_VERIFY_AUDIT_H

#include "roles/broker/state/state.h"

/* Challenges a result that was just attested, if one is due. What cannot be asked for, because its
   answer would be too large, is replayed instead. */
enum gm_status gm_broker_audit_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                     struct gm_broker_lease *lease,
                                     struct gm_broker_task *task) GM_MUST_USE;
/* Serves ANSWER. */
enum gm_status gm_broker_answer(struct gm_broker *broker,
                                const struct gm_msg_answer *answer) GM_MUST_USE;
/* The size of a whole answer to the lease's challenge. */
enum gm_status gm_broker_answer_size(const struct gm_program *program, const struct gm_task *task,
                                     const struct gm_broker_lease *lease,
                                     uint64_t *size_bytes) GM_MUST_USE;
/* Whether the answer to the challenge, or its bytes, are not here; the reply is then written. */
enum gm_status gm_broker_answer_missing(struct gm_broker *broker,
                                        const struct gm_broker_lease *lease,
                                        bool *missing) GM_MUST_USE;
/* Asks for checks of what is answered, as many as may be under way. */
enum gm_status gm_broker_checks_issue(struct gm_broker *broker) GM_MUST_USE;
/* Takes CHECKED. */
enum gm_status gm_broker_checked(struct gm_broker *broker,
                                 const struct gm_broker_checked *checked) GM_MUST_USE;

/* The lease owes an answer and will not have it: it ends, SILENT, and the task is ready again. The
   house does the task, too (unanswered.h). */
enum gm_status gm_broker_silence(struct gm_broker *broker, struct gm_broker_lease *lease,
                                 const char *why) GM_MUST_USE;

#endif
