/* Workers at a desk who run segments by hand. A state follows from the one before it by a hash, so
   the job's last state is right exactly if every step before it is. */
#ifndef GM_BROKER_SEGMENT_STORY_H
#define GM_BROKER_SEGMENT_STORY_H

#include "broker/state/state.h"
#include "job/cost.h"
#include "story.h"
#include "trust/token/token_lease.h"

enum { OPERATOR = 1, HOUSE = GM_DESK_HOUSE, BUYER = GM_DESK_REQUESTER };
enum { FIRST = GM_DESK_WORKER, SECOND = GM_DESK_OTHER, THIRD = 6, FOURTH = 7 };
enum { STATE_MAX = 32, CHECKS_MAX = 256, NO_STEP = UINT32_MAX >> 1 };

#define PRICE GM_COST_UNIT /* a nano-credit for an operation */

struct market {
    struct story story;
    bool restarts;           /* of the broker, before every request */
    uint32_t forged[8];      /* by key: the step that it forges; NO_STEP: none */
    bool collude;            /* all forgeries are those of the second key */
    uint32_t forged_loss[8]; /* by key: what it adds to every validation loss */
    int holder;              /* the key that says it has the job's base; 0: none */
    uint64_t memory_bytes;   /* that every worker offers; 1 GiB at first */
    uint8_t continues[8][GM_ID_BYTES];
    uint32_t requests;
    uint32_t best_step; /* the validation loss grows with the distance from it */
    struct gm_hash initial[STATE_MAX];
    struct gm_broker_checked checks[CHECKS_MAX]; /* that were asked for: lease and query */
    size_t check_count;
};

struct run {
    int who;
    struct gm_lease_token lease;
    struct gm_segment plan;
    struct gm_hash start[STATE_MAX], state[STATE_MAX];
    struct gm_segment_head head;
    bool wants_state;                                    /* as its receipt said */
    struct gm_msg_committed said;                        /* last; without its queries */
    struct gm_query queries[GM_SEGMENT_QUERIES_MAX * 2]; /* of that reply; without their tokens */
    size_t query_count;
};

extern enum gm_segments_policy market_segments; /* of the next market; ALWAYS at first */
extern bool market_restricts;                   /* its job admits only the first key */
extern int market_waiting; /* a key that is connected before the job comes; 0: none */
extern int market_second;  /* the key that its buyer names; 0: none */

/* No replay is drawn. */
struct gm_lab_options market_options(uint32_t step_count);
void market_open(struct market *market, const struct gm_lab_options *options, uint64_t budget_nano);
const struct gm_broker_job *market_job(const struct market *market);
const struct gm_message *market_ask(struct market *market, int who,
                                    const struct gm_message *message);
/* Time passes in seconds, and these runs send their heartbeats; the list ends with NULL. */
void market_wait(struct market *market, uint64_t seconds, const struct run *const *alive);
/* Answers all checks that were asked for; a comparison finds a chunk that differs. */
void market_check(struct market *market, enum gm_broker_outcome outcome);
void market_checked(struct market *market, size_t at, struct gm_broker_checked checked);
uint64_t market_earned(struct market *market, int who);
struct gm_msg_job_audit market_report(struct market *market);
bool market_explains(struct market *market, const char *words);
bool market_explains_key(struct market *market, int who, const char *words);
/* The key is established, and has so much weight. */
void market_establish(struct market *market, int who, double weight);
/* Days pass, and nobody is heard. */
void market_sleep(struct market *market, uint64_t days);
enum gm_message_type market_recheck(struct market *market); /* the type of the reply */
void market_cancel(struct market *market);
void market_ban(struct market *market, int who); /* by the operator */
/* The key is proven to have lied in some other job. */
void market_convict(struct market *market, int who);
void market_restore(struct market *market);
/* Of steps [first, first + count). */
uint64_t market_flops(const struct market *market, uint32_t first, uint32_t count);
/* Whether the job's newest state is that of an honest run. */
bool market_is_right(const struct market *market);

/* False: the key gets no segment. */
bool run_begin(struct market *market, int who, struct run *out);
/* Computes and commits so many steps, or up to the segment's end. */
const struct gm_message *run_commit(struct market *market, struct run *run, uint32_t count);
/* Uploads the evidence for all open queries. */
void run_answer(struct market *market, struct run *run);
const struct gm_message *run_attest(struct market *market, struct run *run, bool diverged);
const struct gm_message *run_upload(struct market *market, struct run *run);
uint64_t run_verdict(struct market *market, const struct run *run);
/* All that is left of a run that has begun, and its checks. */
void run_deliver(struct market *market, struct run *run);
/* The key takes segments for as long as it gets any; their number. */
uint32_t run_all(struct market *market, int who);
/* Like run_begin, but it waits a few minutes for replays that nobody comes for. */
bool run_await(struct market *market, int who, struct run *out);
/* A side of a dispute takes its rerun and computes it. */
void side_begin(struct market *market, int who, struct run *out);
/* It answers the round's query, which must be of this kind. */
void side_answer(struct market *market, struct run *side, enum gm_query_kind kind);
/* The broker has let it go. */
void side_end(struct market *market, struct run *side);
/* Both sides answer the rounds from this one on, and the tile proves the first side wrong. */
void sides_decide(struct market *market, struct run *liar, struct run *other,
                  enum gm_query_kind round);

#endif
