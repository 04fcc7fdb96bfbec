/* The broker's terms: the price, fee and rules under which it grants leases. Of a broker with a
   price the terms are signed, stand in the transparency log, and hold until others were announced
   for long enough, whatever the broker was started with. Its price may move by what is asked for
   and offered. docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_TERMS_H
#define GM_BROKER_BILLING_TERMS_H

#include "broker/state/state.h"

/* Nano-credits for GM_COST_UNIT operations; 0: nothing is paid. */
uint64_t gm_broker_price(const struct gm_broker *broker);

/* Announces what the broker was started with, if it is new, and takes up what was announced long
   enough ago. */
enum gm_status gm_broker_terms_tick(struct gm_broker *broker) GM_MUST_USE;
/* Serves PROPOSED_ASK and ASSENT. */
enum gm_status gm_broker_proposed_ask(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_assent(struct gm_broker *broker,
                                const struct gm_msg_assent *assent) GM_MUST_USE;
/* For loading: the terms of the book are those that hold. */
enum gm_status gm_broker_terms_restore(struct gm_broker *broker, struct gm_error *err) GM_MUST_USE;

/* Looks, once a second, what waits and who is idle, and moves the price every ten minutes. */
void gm_broker_price_tick(struct gm_broker *broker);

/* The rule, of an epoch's work in operations: what could be paid and waited, less what idle slots
   could have done beyond a tenth of all, over what was delivered; an eighth at most, and within
   half and twice the price at which the day began. */
uint64_t gm_broker_price_next(uint64_t price, uint64_t day_price,
                              const struct gm_broker_epoch *epoch);

#endif
