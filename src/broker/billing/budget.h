/* A job's budget. No lease is given unless the budget covers its pay, the replay and the second
   opinion that may follow, and the same of all that is under way; then the job waits, and says for
   what. docs/reference/billing.md. */
#ifndef GM_BROKER_BILLING_BUDGET_H
#define GM_BROKER_BILLING_BUDGET_H

#include "broker/state/state.h"
#include "trust/token/token_posting.h"

/* The note of a cancelled job's refund. It is stable: a restore reads it from the ledger. */
#define GM_BROKER_NOTE_CANCELLED "the job was cancelled"

/* What is left beside all that is under way; UINT64_MAX for a job that costs nothing. */
uint64_t gm_broker_spare_nano(const struct gm_broker *broker, const struct gm_broker_job *job);
/* The most that one task of this kind may cost, begun now. */
uint64_t gm_broker_need_nano(const struct gm_broker *broker, const struct gm_broker_job *job,
                             enum gm_task_kind kind);
/* Why the job cannot go on, as a sentence; false: nothing of its budget keeps it. */
enum gm_reason gm_broker_budget_stops(const struct gm_broker *broker,
                                      const struct gm_broker_job *job,
                                      char out[static GM_WIRE_TEXT_MAX]);

/* What the job has cost its owner so far. Pay that liars forfeited is not part of it, nor is work
   that was lost, which the operator refunds. */
uint64_t gm_broker_job_cost_nano(const struct gm_broker_job *job);

/* A liar's escrow or stake goes to the job, or to its owner once it has ended. `job` may be NULL.
 */
void gm_broker_budget_repaid(struct gm_broker_job *job, uint64_t nano);

/* How much more than is left it takes to pay for all that is under way. */
uint64_t gm_broker_budget_lack_nano(const struct gm_broker *broker,
                                    const struct gm_broker_job *job);

/* As gm_broker_move, with a note. */
enum gm_status gm_broker_budget_post(struct gm_broker *broker, enum gm_posting_kind kind,
                                     struct gm_posting_move move, const struct gm_broker_id *job,
                                     const char *note) GM_MUST_USE;
/* Sets aside so much of the owner's free credits; the caller has looked that they are there. */
enum gm_status gm_broker_budget_add(struct gm_broker *broker, struct gm_broker_job *job,
                                    uint64_t nano) GM_MUST_USE;
/* A trusted worker has done a task of the job's: it is paid as far as the budget goes beside what
   workers are sure of. */
enum gm_status gm_broker_trusted_charge(struct gm_broker *broker, struct gm_broker_job *job,
                                        const struct gm_broker_lease *lease) GM_MUST_USE;
/* What is left of the budget pays for so much. */
bool gm_broker_budget_has(const struct gm_broker *broker, const struct gm_broker_job *job,
                          uint64_t flops, uint64_t price);
/* It can still pay for everything that it has promised. */
bool gm_broker_budget_covers_all(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Counts what the job is about to pay; during a recheck, as work that is redone. */
enum gm_status gm_broker_budget_spend(struct gm_broker *broker, struct gm_broker_job *job,
                                      uint64_t nano) GM_MUST_USE;
/* A recheck drops so much paid work for good, which counts against --redo. */
enum gm_status gm_broker_budget_waste(struct gm_broker *broker, struct gm_broker_job *job,
                                      uint64_t flops) GM_MUST_USE;
/* What --redo and liars' forfeits still allow for work that is redone. */
uint64_t gm_broker_redo_left_nano(const struct gm_broker_job *job);
/* The budget that a recheck needs at today's price: if what is in doubt proves right, and with room
   to spare if it proves wrong at once. */
struct gm_broker_recheck_cost {
    uint64_t least_nano, most_nano;
    uint64_t rest_nano; /* of the steps that the job has yet to compute for the first time */
};
struct gm_broker_recheck_cost gm_broker_recheck_cost(const struct gm_broker *broker,
                                                     const struct gm_broker_job *job);
/* The job was cancelled: what the work under way cannot need is its owner's. */
enum gm_status gm_broker_budget_close(struct gm_broker *broker,
                                      struct gm_broker_job *job) GM_MUST_USE;
/* The job is over: what is left is its owner's. */
enum gm_status gm_broker_budget_end(struct gm_broker *broker,
                                    struct gm_broker_job *job) GM_MUST_USE;

#endif
