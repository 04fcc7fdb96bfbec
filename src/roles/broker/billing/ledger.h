/* The ledger, which uses double entry in whole nano-credits. Credits move only by postings, which
   are signed, numbered and kept forever. Each posting's hash is a leaf of the transparency log, and
   at the end of each day the log records how every account has changed. All accounts sum to 0, and
   only OUTSIDE is negative. docs/reference/billing.md has the rules, and
   docs/internals/format-log.md the leaves. */
#ifndef GM_BROKER_BILLING_LEDGER_H
#define GM_BROKER_BILLING_LEDGER_H

#include "foundations/trust/token/token_posting.h"
#include "roles/broker/state/state.h"

/* The credits of all accounts together may not exceed this. */
#define GM_BROKER_CREDITS_MAX_NANO (INT64_MAX / 2)

/* Returns an account's balance, or 0 if the account does not exist. */
uint64_t gm_broker_balance(const struct gm_broker *broker, struct gm_account name);

/* Returns the part of a key's spendable credits that it has earned and was not paid out yet. */
uint64_t gm_broker_unpaid_nano(const struct gm_broker *broker, const struct gm_key_public *key);
/* Returns all that a key has ever put into budgets, less what has come back. */
uint64_t gm_broker_budgeted_nano(const struct gm_broker *broker, const struct gm_key_public *key);

/* Advances *key to the first key that has an account of spendable credits or of escrow, from itself
   on or, with `after`, beyond itself. Returns false if there is none. */
bool gm_broker_account_holder_find(const struct gm_broker *broker, struct gm_key_public *key,
                                   bool after);

/* Returns the total of all deposits minus all withdrawals. */
uint64_t gm_broker_issued_nano(const struct gm_broker *broker);
/* Returns the account with a key's spendable credits. For the broker's own key this is the
   operator's account. */
struct gm_account gm_broker_account_free(const struct gm_broker *broker,
                                         const struct gm_key_public *key);

/* Fills in the posting's number, time and nonce, and books it. The caller has checked that the
   accounts cover it; if they do not, this returns GM_INTERNAL. */
enum gm_status gm_broker_ledger_post(struct gm_broker *broker,
                                     struct gm_posting_token *posting) GM_MUST_USE;
/* Books a posting with a single transfer, which is the usual case. Does nothing if `nano` is 0. */
enum gm_status gm_broker_credits_move(struct gm_broker *broker, enum gm_posting_kind kind,
                                      struct gm_account from, struct gm_account to, uint64_t nano,
                                      const struct gm_broker_id *job) GM_MUST_USE;
/* Appends `leaf` unchanged to the transparency log, under the next number. */
enum gm_status gm_broker_log_leaf_append(struct gm_broker *broker,
                                         struct gm_bytes leaf) GM_MUST_USE;
/* Writes the day's account changes to the transparency log once that day is over. */
enum gm_status gm_broker_ledger_tick(struct gm_broker *broker) GM_MUST_USE;

/* Records the request id of a deposit or withdrawal (an order), so that it can be posted again if a
   failover loses it. Its posting must follow at once, because the id is stored under that posting's
   number. */
enum gm_status gm_broker_order_id_record(struct gm_broker *broker,
                                         const uint8_t request[static GM_ID_BYTES]) GM_MUST_USE;

/* Creates an empty account, as when the state is loaded. Returns GM_EXISTS if there already is
   one. */
enum gm_status gm_broker_account_add(struct gm_broker *broker, const struct gm_account *name,
                                     struct gm_broker_account **out) GM_MUST_USE;
/* Finds an account, or creates it. */
enum gm_status gm_broker_account_get(struct gm_broker *broker, const struct gm_account *name,
                                     struct gm_broker_account **out) GM_MUST_USE;
struct gm_cbor_reader;
enum gm_status gm_broker_order_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                    struct gm_cbor_reader *r) GM_MUST_USE;

#endif
