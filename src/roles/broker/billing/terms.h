/* The broker's terms are the price, fee and rules under which it grants leases. If it has a price,
   they are signed and entered in the transparency log. They stay in force, whatever options the
   broker is started with, until new ones have been announced for long enough. The price may follow
   supply and demand. See docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_TERMS_H
#define GM_BROKER_BILLING_TERMS_H

#include "roles/broker/state/state.h"

/* Returns the current price in nano-credits per GM_COST_UNIT operations, or 0 if nothing is
   paid. */
uint64_t gm_broker_price(const struct gm_broker *broker);

/* Announces the terms in the broker's options if they are new, and puts announced terms into force
   once their notice period is over. */
enum gm_status gm_broker_terms_tick(struct gm_broker *broker) GM_MUST_USE;
/* These two handle PROPOSED_ASK and ASSENT, by which operators read and sign proposed terms. */
enum gm_status gm_broker_proposed_ask(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_assent(struct gm_broker *broker,
                                const struct gm_msg_assent *assent) GM_MUST_USE;
/* Puts the terms that are stored in the ledger into force when the state is loaded. */
enum gm_status gm_broker_terms_restore(struct gm_broker *broker, struct gm_error *err) GM_MUST_USE;

/* Reads the terms that the operator asked for last: a proposal that has a signature, or else the
   newest that were announced, or else its draft. *found is false if there are none of these. */
enum gm_status gm_broker_terms_last_read(const struct gm_broker *broker, struct gm_terms *out,
                                         bool *found, struct gm_error *err) GM_MUST_USE;
/* A broker that never had a price announces no terms, and keeps them as a draft. This appends that
   token to `out`, unless the terms are announced or are the defaults. */
enum gm_status gm_broker_terms_draft(const struct gm_broker *broker,
                                     const struct gm_broker_config *defaults,
                                     struct gm_buf *out) GM_MUST_USE;
/* Copies terms into a configuration, except for their operators. `currency` holds its text. */
void gm_broker_terms_copy(struct gm_broker_config *config, const struct gm_terms *terms,
                          char currency[static GM_TERMS_CURRENCY_SIZE]);

/* Samples waiting work and idle devices once a second, and adjusts the price every ten minutes. */
void gm_broker_price_tick(struct gm_broker *broker);

/* Returns the price after a pricing period (epoch). The gap is the affordable work that waited,
   less the idle capacity beyond a tenth of all capacity, in operations. The price changes by an
   eighth times the gap over the delivered work, but by an eighth at most, and stays between half
   and twice the day's first price. */
uint64_t gm_broker_price_next(uint64_t price, uint64_t day_price,
                              const struct gm_broker_epoch *epoch);
/* Refuses a start that would rename the currency of the ledger's entries. */
enum gm_status gm_broker_currency_check(const struct gm_broker *broker,
                                        struct gm_error *err) GM_MUST_USE;

#endif
