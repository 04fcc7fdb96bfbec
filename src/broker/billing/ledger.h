/* The ledger: double entry in whole nano-credits. What moves credits is a posting, signed, numbered
   and kept for good; its hash is a leaf of the transparency log, and each day's end tells there how
   every account has changed. The sum of all accounts is 0, and none but OUTSIDE is below it.
   docs/reference/billing.md has the rules, docs/internals/format-log.md the leaves. */
#ifndef GM_BROKER_BILLING_LEDGER_H
#define GM_BROKER_BILLING_LEDGER_H

#include "broker/state/state.h"
#include "trust/token/token_posting.h"

/* All credits together fit so many. */
#define GM_BROKER_CREDITS_MAX_NANO (INT64_MAX / 2)

/* 0 for an account that there is not. */
uint64_t gm_broker_balance(const struct gm_broker *broker, struct gm_account name);

/* All that came in and has not gone out. */
uint64_t gm_broker_issued_nano(const struct gm_broker *broker);
/* Free credits of a key; of the broker's own, the operator's account. */
struct gm_account gm_broker_account_free(const struct gm_broker *broker,
                                         const struct gm_key_public *key);

/* Carries the posting out: number, time and nonce are filled in. The caller has seen to it that the
   accounts cover it; GM_INTERNAL otherwise. */
enum gm_status gm_broker_post(struct gm_broker *broker,
                              struct gm_posting_token *posting) GM_MUST_USE;
/* The usual posting: one move. Nothing happens for 0. */
enum gm_status gm_broker_move(struct gm_broker *broker, enum gm_posting_kind kind,
                              struct gm_account from, struct gm_account to, uint64_t nano,
                              const struct gm_broker_id *job) GM_MUST_USE;
/* Into the log as it is: the next place is its. */
enum gm_status gm_broker_leaf_add(struct gm_broker *broker, struct gm_bytes leaf) GM_MUST_USE;
/* Ends the day in the log, once it is over. */
enum gm_status gm_broker_ledger_tick(struct gm_broker *broker) GM_MUST_USE;

/* The ids of the newest credits and debits, by which they are posted again if a failover loses
   them. Earlier versions recognized all repeated requests by these alone (request.h). */
bool gm_broker_order_done(const struct gm_broker *broker,
                          const uint8_t request[static GM_ID_BYTES]);
/* Right before its posting, which there must be: it is known by that one's number. */
enum gm_status gm_broker_order_note(struct gm_broker *broker,
                                    const uint8_t request[static GM_ID_BYTES]) GM_MUST_USE;

/* For loading: a new object under its name; GM_EXISTS when there is one. */
enum gm_status gm_broker_account_add(struct gm_broker *broker, const struct gm_account *name,
                                     struct gm_broker_account **out) GM_MUST_USE;
struct gm_cbor_reader;
enum gm_status gm_broker_order_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                    struct gm_cbor_reader *r) GM_MUST_USE;

#endif
