/* Answers questions about the devices on offer. */
#ifndef GM_BROKER_REPORT_OFFERS_H
#define GM_BROKER_REPORT_OFFERS_H

#include "roles/broker/state/state.h"

/* Replies with the next device, after the one in `ask`, that is offered to all buyers. */
enum gm_status gm_broker_offer_ask(struct gm_broker *broker,
                                   const struct gm_msg_offer_ask *ask) GM_MUST_USE;

#endif
