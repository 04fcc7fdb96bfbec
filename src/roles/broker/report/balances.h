/* Answers the operator's request for the balances of all keys. */
#ifndef GM_BROKER_REPORT_BALANCES_H
#define GM_BROKER_REPORT_BALANCES_H

#include "roles/broker/state/state.h"

/* Each row of the reply has `key`, `name`, `on_chain`, and in nano-credits `free`, `unpaid` and
   `held`. */
enum gm_status gm_broker_balances_ask(struct gm_broker *broker,
                                      const struct gm_msg_balances_ask *ask) GM_MUST_USE;

#endif
