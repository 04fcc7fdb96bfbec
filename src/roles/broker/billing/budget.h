/* A job's budget. A lease is granted only if the budget covers its pay and the replay and second
   run that may check it, on top of the same for all work under way. Otherwise the job waits, and
   reports why. See docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_BUDGET_H
#define GM_BROKER_BILLING_BUDGET_H

#include "foundations/trust/token/token_posting.h"
#include "roles/broker/state/state.h"

/* The note of a cancelled job's refund. It is stable: a restore reads it from the ledger. */
#define GM_BROKER_NOTE_CANCELLED "the job was cancelled"

/* Returns the part of the budget that is not reserved for work under way, or UINT64_MAX for a job
   that costs nothing. */
uint64_t gm_broker_spare_nano(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Returns the most that one task of this kind may cost if it is leased now. */
uint64_t gm_broker_need_nano(const struct gm_broker *broker, const struct gm_broker_job *job,
                             enum gm_task_kind kind);
/* Returns why the job's budget or price limit keeps it waiting, and writes that to `out` as a
   sentence. Returns GM_REASON_NONE if neither does. */
enum gm_reason gm_broker_budget_stops(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      char out[static GM_WIRE_TEXT_MAX]);
/* Returns whether the job waits for any of those reasons. Reports do not count it as running. */
bool gm_broker_job_is_unfunded(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Counts the running jobs that are not unfunded, which are those that have work for providers. */
uint64_t gm_broker_funded_jobs_count(const struct gm_broker *broker);

/* Returns what the job has cost its owner so far. This excludes pay that cheating workers
   forfeited, and lost work, which the operator refunds. */
uint64_t gm_broker_job_cost_nano(const struct gm_broker_job *job);

/* Records that `nano` of a cheating worker's escrow or stake went to the job, or to its owner if it
   has ended. `job` may be NULL. */
void gm_broker_budget_repayment_add(struct gm_broker_job *job, uint64_t nano);

/* Returns by how much the remaining budget falls short of paying for all work under way. */
uint64_t gm_broker_budget_shortfall_nano(const struct gm_broker *broker,
                                         const struct gm_broker_job *job);

/* Posts one transfer between accounts like gm_broker_credits_move, but with a note. */
enum gm_status gm_broker_budget_post(struct gm_broker *broker, enum gm_posting_kind kind,
                                     struct gm_posting_move move, const struct gm_broker_id *job,
                                     const char *note) GM_MUST_USE;
/* Moves `nano` of the owner's free credits into the job's budget. The caller has checked that the
   owner has them. */
enum gm_status gm_broker_budget_add(struct gm_broker *broker, struct gm_broker_job *job,
                                    uint64_t nano) GM_MUST_USE;
/* Charges the job for a task that a trusted worker has done. The charge is limited to what the
   budget has beyond the pay that is promised to other workers. */
enum gm_status gm_broker_trusted_work_charge(struct gm_broker *broker, struct gm_broker_job *job,
                                             const struct gm_broker_lease *lease) GM_MUST_USE;
/* Returns whether the job's remaining budget pays for `flops` operations at `price`. */
bool gm_broker_budget_affords(const struct gm_broker *broker, const struct gm_broker_job *job,
                              uint64_t flops, uint64_t price);
/* Returns `price`, or the highest lower one at which the remaining budget pays for `flops`. */
uint64_t gm_broker_budget_payable_price(const struct gm_broker *broker,
                                        const struct gm_broker_job *job, uint64_t flops,
                                        uint64_t price);
/* Returns whether the job's budget still covers all that is reserved for work under way. */
bool gm_broker_budget_covers_all(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Adds a payment that is about to be made to the job's spending. During a recheck it also counts as
   redone work. */
enum gm_status gm_broker_budget_spend(struct gm_broker *broker, struct gm_broker_job *job,
                                      uint64_t nano) GM_MUST_USE;
/* Counts paid work that a recheck has discarded for good against the job's --redo limit. */
enum gm_status gm_broker_discarded_work_charge(struct gm_broker *broker, struct gm_broker_job *job,
                                               uint64_t flops) GM_MUST_USE;
/* Returns how much the job may still spend on redoing work, from its --redo limit and from the pay
   that cheating workers forfeited. */
uint64_t gm_broker_redo_left_nano(const struct gm_broker_job *job);
/* The budget that a recheck (recomputing suspect steps) needs at today's price. `least_nano`
   suffices if the steps prove right, and `most_nano`, with room to spare, if the first proves
   wrong. */
struct gm_broker_recheck_cost {
    uint64_t least_nano, most_nano;
    /* This pays for the steps that the job has yet to compute for the first time. */
    uint64_t rest_nano;
};
struct gm_broker_recheck_cost gm_broker_recheck_cost(const struct gm_broker *broker,
                                                     const struct gm_broker_job *job);
/* Refunds to the owner of a cancelled job the part of its budget that work under way cannot
   need. */
enum gm_status gm_broker_budget_close(struct gm_broker *broker,
                                      struct gm_broker_job *job) GM_MUST_USE;
/* Refunds the whole remaining budget to the owner of a job that has ended. */
enum gm_status gm_broker_budget_end(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;

#endif
