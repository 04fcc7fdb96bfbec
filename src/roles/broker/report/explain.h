/* Explanations of why a job waits, a lease was not paid or a worker is idle. */
#ifndef GM_BROKER_REPORT_EXPLAIN_H
#define GM_BROKER_REPORT_EXPLAIN_H

#include "roles/broker/state/state.h"

/* Handles an EXPLAIN_ASK request. The reply is text, with one sentence on each line. */
enum gm_status gm_broker_explain_ask(struct gm_broker *broker,
                                     const struct gm_msg_explain_ask *ask) GM_MUST_USE;

#endif
