/* Payouts on blockchains. A key names an address by a signed token, which the transparency log
   keeps; what it earns is then due there, and the operator's settlement moves all that is due into
   accounts of these addresses, once a day. docs/reference/settlement.md. */
#ifndef GM_BROKER_BILLING_PAYOUT_H
#define GM_BROKER_BILLING_PAYOUT_H

#include "broker/state/state.h"
#include "trust/cbor/cbor.h"

/* Serves PAYOUT and SETTLE. */
enum gm_status gm_broker_payout_ask(struct gm_broker *broker,
                                    const struct gm_msg_payout *ask) GM_MUST_USE;
enum gm_status gm_broker_settle(struct gm_broker *broker,
                                const struct gm_msg_settle *ask) GM_MUST_USE;

/* Pay for that day's work has become free. */
void gm_broker_payout_add(struct gm_broker_worker *worker, uint64_t day, uint64_t nano);
/* Adds to a text for people where the key is paid, and from when on elsewhere. */
void gm_broker_payout_tell(const struct gm_broker_worker *worker, const char *currency, char *text,
                           size_t size_bytes);

#endif
