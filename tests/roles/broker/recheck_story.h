/* A test scenario: a job of 140 steps at a broker without a network, with workers that cheat and
   are caught. */
#ifndef GM_BROKER_RECHECK_STORY_H
#define GM_BROKER_RECHECK_STORY_H

#include "story.h"
#include "training/job/cost.h"

enum { OPERATOR = 1, LIAR = GM_DESK_OTHER, HONEST = GM_DESK_WORKER, HOUSE = GM_DESK_HOUSE };
enum { BUYER = GM_DESK_REQUESTER, SECOND_LIAR = 6 };
enum { STEPS = 140, SHARDS = 2, EVERY = 8 };

#define PRICE (2 * GM_COST_UNIT)

extern uint32_t replay_first; /* the next broker's --replay-first */
/* settings for the next job */
extern uint32_t evaluate_every, evaluate_tasks, save_every, patience;
extern uint64_t disk_used_bytes; /* the disk usage that the broker sees, out of 100 bytes */

struct gm_broker_job;

/* Starts the broker and submits the job. Its budget is twice its cost, so that the default --redo
   covers 56 steps. */
void market_open(struct story *story, uint64_t price);
const struct gm_broker_job *job_of(const struct story *story);
struct gm_msg_job_info info(struct story *story);
bool status_says(struct story *story, const char *words);
uint64_t balance(struct story *story, int who);
/* Leases and computes a task, wrongly if `wrong` is set. Returns false if there is no task for this
   worker. */
bool task_take(struct story *story, int who, bool wrong);
bool task_do(struct story *story, int who, bool wrong);
/* Has an honest worker do the next task, or the trusted one if nobody else may. Returns false if
   there is no task. */
bool honest_task_do(struct story *story);
void run_to(struct story *story, uint32_t step);
/* Runs honest workers until no task is left, with periodic broker restarts if `restarts` is set.
   Returns the number of gradients that the untrusted one computed. */
uint32_t run(struct story *story, bool restarts);
/* Has worker `who` compute one shard in each of `count` steps from `first`, without being
   caught. */
void shards_contribute(struct story *story, int who, uint32_t first, uint32_t count, bool wrong);
void get_caught(struct story *story, int who);
/* Has worker `who` get caught cheating in another job, which is cancelled afterwards. */
void get_caught_elsewhere(struct story *story, int who);
const struct gm_message *recheck_choice_send(struct story *story, uint64_t choice, uint64_t nano);
/* Returns the Merkle root of the state that the buyer would fetch, and checks that it is at
   `step`. */
struct gm_hash fetched_state_root(struct story *story, uint32_t step);
/* Returns whether the weights at `step` equal those of the same job on the trusted worker alone. */
bool weights_are_right(struct story *story, uint32_t step);
void expect_clean_end(struct story *story);

#endif
