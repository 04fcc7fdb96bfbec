/* Stakes (gradmill bond) and their slashing, and the split of the fee where the terms share it:
   part is burnt, and part goes back to the worker for its stake and for work that was in demand.
   docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_STAKE_H
#define GM_BROKER_BILLING_STAKE_H

#include "broker/state/state.h"
#include "trust/cbor/cbor.h"

/* Serves BOND. */
enum gm_status gm_broker_stake_ask(struct gm_broker *broker,
                                   const struct gm_msg_bond *ask) GM_MUST_USE;
/* Returns the stakes whose notice period is over, and slashes those of liars. */
enum gm_status gm_broker_stakes_tick(struct gm_broker *broker) GM_MUST_USE;

/* Adds to a text for people what a key has put up. */
void gm_broker_stake_tell(const struct gm_broker *broker, const struct gm_broker_worker *worker,
                          char *text, size_t size_bytes);

/* What a fee of `fee` nano on `freed` nano of the worker's pay comes to. A pure function. */
struct gm_broker_fee {
    uint64_t burnt, back; /* the rest is the operator's */
};
struct gm_broker_fee gm_broker_fee_split(const struct gm_broker_config *terms, uint64_t fee,
                                         uint64_t freed, uint64_t held, uint64_t stake,
                                         uint64_t wanted);
/* The same of pay that becomes free now; `held` with it. */
struct gm_broker_fee gm_broker_fee_take(struct gm_broker *broker, struct gm_broker_worker *worker,
                                        uint64_t fee, uint64_t freed, uint64_t held);
/* Work was accepted at this price: above the terms' price it was wanted. */
void gm_broker_stake_wanted(const struct gm_broker *broker, struct gm_broker_worker *worker,
                            uint64_t nano, uint64_t price);

/* The key is being banned: its stake stays for a week, to pay for rechecks. */
void gm_broker_stake_freeze(const struct gm_broker *broker, struct gm_broker_worker *worker);
/* A recheck has cost the job so much more than the liar's escrow gave back. */
enum gm_status gm_broker_stake_owe(struct gm_broker *broker, const struct gm_broker_job *job,
                                   uint64_t nano) GM_MUST_USE;

/* An empty debt of a key to a job; GM_EXISTS gives the one that there is. */
enum gm_status gm_broker_debt_add(struct gm_broker *broker, const struct gm_key_public *key,
                                  const struct gm_broker_id *job,
                                  struct gm_broker_debt **out) GM_MUST_USE;
/* For loading: a stored debt. */
enum gm_status gm_broker_debt_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r) GM_MUST_USE;

#endif
