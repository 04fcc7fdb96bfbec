/* A test fixture of scripted workers that run segments at a broker without a network. Each fake
   training state is a hash of the one before, so the job's last state is right exactly if every
   step is. */
#ifndef GM_BROKER_SEGMENT_STORY_H
#define GM_BROKER_SEGMENT_STORY_H

#include "foundations/trust/token/token_lease.h"
#include "roles/broker/state/state.h"
#include "story.h"
#include "training/job/cost.h"

enum { OPERATOR = 1, HOUSE = GM_DESK_HOUSE, BUYER = GM_DESK_REQUESTER };
enum { FIRST = GM_DESK_WORKER, SECOND = GM_DESK_OTHER, THIRD = 6, FOURTH = 7 };
enum { STATE_MAX = 32, CHECKS_MAX = 256, NO_STEP = UINT32_MAX >> 1 };

#define PRICE GM_COST_UNIT /* one nano-credit per operation */

struct market {
    struct story story;
    bool restarts;           /* If set, the broker restarts before every request. */
    uint32_t forged[8];      /* for each worker, the step that it forges, or NO_STEP */
    bool collude;            /* If set, all cheaters forge the same result as worker SECOND. */
    uint32_t forged_loss[8]; /* for each worker, what it adds to every validation loss */
    int holder;              /* the worker that claims to have the job's base model, or 0 */
    uint64_t memory_bytes;   /* the memory that every worker offers; 1 GiB by default */
    uint8_t continues[8][GM_ID_BYTES];
    uint32_t requests;
    uint32_t best_step; /* The fake validation loss is lowest at this step. */
    struct gm_hash initial[STATE_MAX];
    /* the checks that the broker has requested, each named by its lease and query */
    struct gm_broker_checked checks[CHECKS_MAX];
    size_t check_count;
};

struct run {
    int who;
    struct gm_lease_token lease;
    struct gm_segment plan;
    struct gm_hash start[STATE_MAX], state[STATE_MAX];
    struct gm_segment_head head;
    bool wants_state;             /* whether the broker's receipt asked for the final state */
    struct gm_msg_committed said; /* the broker's last reply to a commit, without its queries */
    /* the audit queries of that reply, without their tokens */
    struct gm_query queries[GM_SEGMENT_QUERIES_MAX * 2];
    size_t query_count;
};

extern enum gm_segments_policy market_segments; /* the next broker's policy; ALWAYS by default */
extern bool market_restricts;                   /* If set, the next job admits only worker FIRST. */
extern uint64_t market_price;                   /* the next broker's price; PRICE by default */
extern int market_waiting; /* a worker that connects before the next job is submitted, or 0 */
extern int market_second;  /* the worker that the buyer names to repeat all steps, or 0 */

/* Returns options for a job of `step_count` steps, without random replays. */
struct gm_lab_options market_options(uint32_t step_count);
void market_open(struct market *market, const struct gm_lab_options *options, uint64_t budget_nano);
const struct gm_broker_job *market_job(const struct market *market);
const struct gm_message *market_ask(struct market *market, int who,
                                    const struct gm_message *message);
/* Advances the clock, while the runs in the NULL-terminated list `alive` send heartbeats. */
void market_wait(struct market *market, uint64_t seconds, const struct run *const *alive);
/* Answers all checks that the broker has requested with `outcome`. A comparison of two results
   always finds a chunk that differs. */
void market_check(struct market *market, enum gm_broker_outcome outcome);
void market_checked(struct market *market, size_t at, struct gm_broker_checked checked);
uint64_t market_earned(struct market *market, int who);
struct gm_msg_job_audit market_report(struct market *market);
bool market_explains(struct market *market, const char *words);
bool market_explains_key(struct market *market, int who, const char *words);
/* Gives the worker enough verified work to count as established, and sets its weight (its recent
   verified work). */
void market_establish(struct market *market, int who, double weight);
/* Advances the clock by whole days, without any heartbeats. */
void market_sleep(struct market *market, uint64_t days);
/* Pays for a recheck of the job, and returns the type of the broker's reply. */
enum gm_message_type market_recheck(struct market *market);
void market_cancel(struct market *market);
void market_ban(struct market *market, int who); /* The operator bans the worker. */
/* Bans the worker as if it had been proven to cheat in another job. */
void market_convict(struct market *market, int who);
void market_restore(struct market *market);
/* Returns the FLOPs of steps [first, first + count). */
uint64_t market_flops(const struct market *market, uint32_t first, uint32_t count);
/* Whether the job's newest state is that of an honest run. */
bool market_is_right(const struct market *market);

/* Leases a segment for the worker, and returns false if it gets none. */
bool run_begin(struct market *market, int who, struct run *out);
/* Computes and commits `count` steps, or fewer if the segment ends first. */
const struct gm_message *run_commit(struct market *market, struct run *run, uint32_t count);
/* Uploads the evidence for all open queries. */
void run_answer(struct market *market, struct run *run);
const struct gm_message *run_attest(struct market *market, struct run *run, bool diverged);
const struct gm_message *run_upload(struct market *market, struct run *run);
uint64_t run_verdict(struct market *market, const struct run *run);
/* Takes a run to its end: commits the remaining steps, passes all audits, signs and uploads. */
void run_deliver(struct market *market, struct run *run);
/* Has the worker run segments for as long as it gets any, and returns their number. */
uint32_t run_all(struct market *market, int who);
/* Like run_begin, but if there is no segment, it first waits a few minutes so that unclaimed
   replays time out. */
bool run_await(struct market *market, int who, struct run *out);
/* Has one side of a dispute lease the rerun of the disputed steps, and compute it. */
void side_begin(struct market *market, int who, struct run *out);
/* Has one side of a dispute answer the current round's query, which must be of kind `kind`. */
void side_answer(struct market *market, struct run *side, enum gm_query_kind kind);
/* Checks that the broker needs no more answers from this side of a dispute, and ends its run. */
void side_end(struct market *market, struct run *side);
/* Has both sides of a dispute answer all rounds from `round` on, until the final tile proves `liar`
   wrong. */
void sides_decide(struct market *market, struct run *liar, struct run *other,
                  enum gm_query_kind round);

#endif
