/* What a buyer needs to know of the market to quote a job (client/estimate.h): the rules of
   verification, and the connected devices without their keys. */
#ifndef GM_BROKER_REPORT_SUPPLY_H
#define GM_BROKER_REPORT_SUPPLY_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_supply_ask(struct gm_broker *broker,
                                    const struct gm_msg_supply_ask *ask) GM_MUST_USE;

#endif
