/* Deposits, withdrawals and queries of accounts. */
#ifndef GM_BROKER_BILLING_CREDITS_H
#define GM_BROKER_BILLING_CREDITS_H

#include "roles/broker/state/state.h"

/* Refuses a request that the account's balance does not cover. If `key` is not NULL, other
   partitions are asked for its free credits, and the client is told to retry if some may come. */
enum gm_status gm_broker_credits_lack(struct gm_broker *broker, const struct gm_key_public *key,
                                      uint64_t there_nano, uint64_t wanted_nano) GM_MUST_USE;
enum gm_status gm_broker_terms_ask(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_credit(struct gm_broker *broker,
                                const struct gm_msg_credit *credit) GM_MUST_USE;
enum gm_status gm_broker_budget(struct gm_broker *broker,
                                const struct gm_msg_budget *budget) GM_MUST_USE;
/* Stores the key whose account a request names in `out`; zeros name the sender's own. Returns false
   if the sender may not see that account. */
bool gm_broker_account_key_resolve(const struct gm_broker *broker,
                                   const uint8_t named[static GM_KEY_BYTES],
                                   struct gm_key_public *out);
enum gm_status gm_broker_account_ask(struct gm_broker *broker,
                                     const struct gm_msg_account_ask *ask) GM_MUST_USE;

#endif
