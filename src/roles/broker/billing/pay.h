/* How a worker's pay is computed. Accepted work is paid at its lease's price, and rounding
   remainders carry over, so the total is exact to the nano-credit. Pay is held in escrow
   (escrow.h), in one entry (a lot) for each key, day, job and set of fees. So a proven cheater's
   escrow can go back to the jobs that paid it, and pay keeps the fees of its lease. See
   docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_PAY_H
#define GM_BROKER_BILLING_PAY_H

#include "roles/broker/billing/history.h"
#include "roles/broker/state/state.h"

/* Returns the price that a lease of `task` to this key would pay now. It is 0 for work that nobody
   can check, and half for a new key once replaying new keys' results has used up its share of the
   budget. */
uint64_t gm_broker_price_for(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_task *task, enum gm_broker_role role,
                             const struct gm_key_public *key);

/* Returns whether the worker asks for paid tasks only, and this job's gradients would earn it
   nothing although the broker has a price. It is false for federated jobs, since a site has agreed
   to the jobs on its own data. */
bool gm_broker_unpaid_declined(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request);

/* Pays the lease's worker from the job's budget. settle.c calls this once the verdict is signed. */
enum gm_status gm_broker_lease_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_lease *lease,
                                   struct gm_broker_worker *worker) GM_MUST_USE;
/* Releases the worker's pay that has been in escrow long enough, less the fees of its leases. */
enum gm_status gm_broker_pay_release(struct gm_broker *broker,
                                     struct gm_broker_worker *worker) GM_MUST_USE;
/* Releases the pay that is due from every worker's escrow, once an hour. */
enum gm_status gm_broker_pay_tick(struct gm_broker *broker) GM_MUST_USE;
/* Returns the day of the key's oldest work whose pay is in escrow, or today if there is none. */
uint64_t gm_broker_escrow_oldest_day(const struct gm_broker *broker,
                                     const struct gm_key_public *key);
/* Returns how much of the pay that the key got from this job is still in escrow. */
uint64_t gm_broker_escrow_from_job_nano(const struct gm_broker *broker,
                                        const struct gm_key_public *key,
                                        const struct gm_broker_id *job);
/* Returns the fees that are still to be taken from the key's escrow, before any rebate. */
uint64_t gm_broker_escrow_fee_nano(const struct gm_broker *broker, const struct gm_key_public *key);
/* Returns the whole escrow of a proven cheater to the jobs that paid it, or to their owners. */
enum gm_status gm_broker_forfeit(struct gm_broker *broker,
                                 struct gm_broker_worker *worker) GM_MUST_USE;

/* Creates an empty escrow entry with the key, day, job and fees of `name`. If there already is one,
   it is stored in *out and GM_EXISTS is returned. */
enum gm_status gm_broker_lot_add(struct gm_broker *broker, const struct gm_broker_lot *name,
                                 struct gm_broker_lot **out) GM_MUST_USE;
enum gm_status gm_broker_lot_remove(struct gm_broker *broker, size_t at) GM_MUST_USE;

/* Pays one side of a dispute about job `id` from the operator's account, after a restore has lost
   the dispute. *paid is false if that account cannot cover it yet. */
struct gm_broker_disputant;
enum gm_status gm_broker_lost_work_pay(struct gm_broker *broker, const struct gm_broker_id *id,
                                       const struct gm_broker_disputant *party,
                                       bool *paid) GM_MUST_USE;

#endif
