/* A job of 140 steps at a desk, with keys that lie and are caught. */
#ifndef GM_BROKER_RECHECK_STORY_H
#define GM_BROKER_RECHECK_STORY_H

#include "job/cost.h"
#include "story.h"

enum { OPERATOR = 1, LIAR = GM_DESK_OTHER, HONEST = GM_DESK_WORKER, HOUSE = GM_DESK_HOUSE };
enum { BUYER = GM_DESK_REQUESTER, SECOND_LIAR = 6 };
enum { STEPS = 140, SHARDS = 2, EVERY = 8 };

#define PRICE (2 * GM_COST_UNIT)

extern uint32_t replay_first;                                         /* of the next market */
extern uint32_t evaluate_every, evaluate_tasks, save_every, patience; /* of its job */
extern uint64_t disk_used_bytes;                                      /* of 100 */

struct gm_broker_job;

/* The budget is twice what the job costs, so that the default --redo covers 56 steps. */
void market_open(struct story *story, uint64_t price);
const struct gm_broker_job *job_of(const struct story *story);
struct gm_msg_job_info info(struct story *story);
bool status_says(struct story *story, const char *words);
uint64_t balance(struct story *story, int who);
/* False: there is no task for this key. */
bool task_take(struct story *story, int who, bool wrong);
bool task_do(struct story *story, int who, bool wrong);
/* The trusted worker does only what nobody else may. */
bool honest_task(struct story *story);
void run_to(struct story *story, uint32_t step);
/* Until nobody gets a task; the number of gradients that the honest worker computed. */
uint32_t run(struct story *story, bool restarts);
/* The key computes a shard of each of these steps, and is not found out. */
void take_part(struct story *story, int who, uint32_t first, uint32_t count, bool wrong);
void get_caught(struct story *story, int who);
/* In another job, which is cancelled afterwards. */
void get_caught_elsewhere(struct story *story, int who);
const struct gm_message *choose(struct story *story, uint64_t choice, uint64_t nano);
/* The root of what the buyer fetches, which has to be the state after `step` steps. */
struct gm_hash fetched(struct story *story, uint32_t step);
/* Beside the same job, computed by the trusted worker alone. */
bool weights_are_right(struct story *story, uint32_t step);
void expect_clean_end(struct story *story);

#endif
