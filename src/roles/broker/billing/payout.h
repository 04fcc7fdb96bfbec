/* Payouts on blockchains. A worker names its address in a signed token, which the transparency log
   keeps, and what it earns is then owed to that address. Once a day, the operator's settlement
   moves all that is owed into the ledger accounts of these addresses. See
   docs/reference/settlement.md. */
#ifndef GM_BROKER_BILLING_PAYOUT_H
#define GM_BROKER_BILLING_PAYOUT_H

#include "foundations/trust/cbor/cbor.h"
#include "roles/broker/state/state.h"

/* These two handle the requests PAYOUT and SETTLE. */
enum gm_status gm_broker_payout_ask(struct gm_broker *broker,
                                    const struct gm_msg_payout *ask) GM_MUST_USE;
enum gm_status gm_broker_settle(struct gm_broker *broker,
                                const struct gm_msg_settle *ask) GM_MUST_USE;

/* Returns whether the worker has an address on a chain on which the broker still pays, and
   nothing is due on another, which only a bank can pay now. */
bool gm_broker_pays_on_chain(const struct gm_broker *broker, const struct gm_broker_worker *worker);
/* Makes what the worker's addresses are due add up to its unpaid earnings. Other postings change
   those, so this comes before any use of the amounts. */
void gm_broker_payouts_fit(const struct gm_broker *broker, struct gm_broker_worker *worker);
/* Adds pay that has left escrow to what is owed to the worker's address for the work of `day`. */
void gm_broker_payout_add(struct gm_broker_worker *worker, uint64_t day, uint64_t nano);
/* Appends to `text`, for people to read, the worker's payout address and any upcoming change of
   it. */
void gm_broker_payout_describe(const struct gm_broker *broker,
                               const struct gm_broker_worker *worker, char *text,
                               size_t size_bytes);

#endif
