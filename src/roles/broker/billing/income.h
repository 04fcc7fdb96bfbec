/* A provider's pay over time, and how busy providers are. The sums are kept with the worker's
   record, which is part of the ledger, so no request has to read postings. */
#ifndef GM_BROKER_BILLING_INCOME_H
#define GM_BROKER_BILLING_INCOME_H

#include "roles/broker/state/state.h"

void gm_broker_income_add(struct gm_broker_income *income, uint64_t nano, uint64_t unix_s);
/* Subtracts forfeited pay from the newest periods, since only recent pay is still in escrow. */
void gm_broker_income_forfeit(struct gm_broker_income *income, uint64_t nano);
enum gm_status gm_broker_earnings_ask(struct gm_broker *broker,
                                      const struct gm_msg_earnings_ask *ask) GM_MUST_USE;

/* Samples which devices are busy and which are idle. */
void gm_broker_load_tick(struct gm_broker *broker);
enum gm_status gm_broker_load_ask(struct gm_broker *broker) GM_MUST_USE;

#endif
