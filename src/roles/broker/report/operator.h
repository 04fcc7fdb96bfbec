/* Answers the operator's questions about workers. */
#ifndef GM_BROKER_REPORT_OPERATOR_H
#define GM_BROKER_REPORT_OPERATOR_H

#include "roles/broker/state/state.h"

/* The first function counts the workers that the sender may ask about. The second replies with the
   next worker after the one in `ask`. */
uint64_t gm_broker_workers_known(const struct gm_broker *broker);
enum gm_status gm_broker_worker_ask(struct gm_broker *broker,
                                    const struct gm_msg_worker_ask *ask) GM_MUST_USE;

#endif
