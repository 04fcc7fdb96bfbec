/* Stakes (gradmill bond), their slashing, and the split of the operator's fee. If the broker's
   terms say so, part of the fee is burnt, and part is rebated to the worker for its stake and for
   work that was in demand. See docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_STAKE_H
#define GM_BROKER_BILLING_STAKE_H

#include "foundations/trust/cbor/cbor.h"
#include "roles/broker/state/state.h"

/* Handles a BOND request, which adds to or withdraws a key's stake. */
enum gm_status gm_broker_stake_ask(struct gm_broker *broker,
                                   const struct gm_msg_bond *ask) GM_MUST_USE;
/* Returns the stakes whose notice period is over, and slashes those of liars. */
enum gm_status gm_broker_stakes_tick(struct gm_broker *broker) GM_MUST_USE;

/* Appends a description of the worker's stake to `text`, for people to read. */
void gm_broker_stake_describe(const struct gm_broker *broker, const struct gm_broker_worker *worker,
                              char *text, size_t size_bytes);

/* How a fee is split. The pure function below computes this for a `fee` on `freed` nano-credits of
   pay that leave a worker's escrow. */
struct gm_broker_fee {
    uint64_t burnt, back; /* `back` is rebated to the worker, and the operator keeps the rest. */
};
struct gm_broker_fee gm_broker_fee_split(const struct gm_broker_fees *terms, uint64_t fee,
                                         uint64_t freed, uint64_t held, uint64_t stake,
                                         uint64_t wanted);
/* Splits the fee on `freed` nano-credits that are about to leave one of the worker's lots. `held`
   is its whole escrow before that release. */
struct gm_broker_fee gm_broker_release_fee_split(const struct gm_broker *broker,
                                                 const struct gm_broker_worker *worker,
                                                 struct gm_broker_lot *lot, uint64_t fee,
                                                 uint64_t freed, uint64_t held);
/* Records how much of the pay `nano` earns the rebate for demand, which needs a `price` above the
   lot's base price. */
void gm_broker_demand_rebate_add(struct gm_broker_lot *lot, uint64_t nano, uint64_t price);

/* Freezes the stake of a key that is being banned for a week, so that it can pay for rechecks. */
void gm_broker_stake_freeze(const struct gm_broker *broker, struct gm_broker_worker *worker);
/* Records a claim on a cheater's stake: recomputing its work has cost the job `nano` more than its
   escrow gave back. */
enum gm_status gm_broker_stake_debt_add(struct gm_broker *broker, const struct gm_broker_job *job,
                                        uint64_t nano) GM_MUST_USE;

/* Creates an empty debt of a key to a job. If one exists, it is stored in *out and GM_EXISTS is
   returned. */
enum gm_status gm_broker_debt_add(struct gm_broker *broker, const struct gm_key_public *key,
                                  const struct gm_broker_id *job,
                                  struct gm_broker_debt **out) GM_MUST_USE;
/* Loads a debt from its stored entry. */
enum gm_status gm_broker_debt_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r) GM_MUST_USE;

#endif
