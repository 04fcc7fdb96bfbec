/* How a worker's pay is computed. Accepted work is paid at its lease's price, to the nano-credit
   over all tasks together. The pay is held in escrow as work is (escrow.h), in lots that know who
   paid: what a proven liar still has in them goes back there. docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_PAY_H
#define GM_BROKER_BILLING_PAY_H

#include "broker/billing/history.h"
#include "broker/state/state.h"

/* What a lease given now to this key would pay: 0 where nobody checks the work, half where replays
   for new keys have taken their share of the budget. `task` is what the lease is for. */
uint64_t gm_broker_price_for(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_task *task, enum gm_broker_role role,
                             const struct gm_key_public *key);

/* The worker asks for paid tasks only, and this job's gradients would earn it nothing although the
   broker has a price. A site has agreed to the jobs on its own data. */
bool gm_broker_unpaid_declined(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request);

/* For settle.c: the job pays the lease's worker, once the verdict is signed. */
enum gm_status gm_broker_earn(struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_lease *lease,
                              struct gm_broker_worker *worker) GM_MUST_USE;
/* Frees what has been held for long enough, less the fee. */
enum gm_status gm_broker_pay_release(struct gm_broker *broker,
                                     struct gm_broker_worker *worker) GM_MUST_USE;
/* The same of all, once an hour. */
enum gm_status gm_broker_pay_tick(struct gm_broker *broker) GM_MUST_USE;
/* The day of the oldest work whose pay is held; today, if none is. */
uint64_t gm_broker_held_since(const struct gm_broker *broker, const struct gm_key_public *key);
/* What is held of the pay that the key got from this job. */
uint64_t gm_broker_held_of(const struct gm_broker *broker, const struct gm_key_public *key,
                           const struct gm_broker_id *job);
/* A proven lie: all that is held goes back to the jobs that paid it, or to their owners. */
enum gm_status gm_broker_forfeit(struct gm_broker *broker,
                                 struct gm_broker_worker *worker) GM_MUST_USE;

/* For loading: an empty lot; GM_EXISTS when there is one. */
enum gm_status gm_broker_lot_add(struct gm_broker *broker, const struct gm_key_public *key,
                                 uint64_t day, const struct gm_broker_id *job,
                                 struct gm_broker_lot **out) GM_MUST_USE;

/* The operator pays a party of a lost dispute about that job; *paid is false if it cannot yet. */
struct gm_broker_disputant;
enum gm_status gm_broker_lost_work_pay(struct gm_broker *broker, const struct gm_broker_id *id,
                                       const struct gm_broker_disputant *party,
                                       bool *paid) GM_MUST_USE;

#endif
