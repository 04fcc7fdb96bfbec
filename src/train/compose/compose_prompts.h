/* The part of composing a GRPO job that reads its prompts. Its rows are made anew for every step
   (train/local/local_rollouts.h), so the recipe's slices name no blob: their root is a hash of the
   prompts and of all that decides how they are answered. */
#ifndef GM_TRAIN_COMPOSE_PROMPTS_H
#define GM_TRAIN_COMPOSE_PROMPTS_H

#include "rollout/prompt_split.h"
#include "rollout/schedule.h"
#include "train/compose/compose.h"

/* Shared by a job and its variants. */
struct gm_job_prompts {
    uint32_t holds;
    struct gm_token_io speech;
    struct gm_prompts read;
    size_t validation_first;  /* of the prompts of validation files; 0: there are none */
    json_t *validation_lacks; /* This list, or NULL, has the columns that validation lacks. */
    struct gm_prompt_split split;
};

/* Reads them unless they are shared, and completes the job's numbers that depend on them. */
enum gm_status gm_compose_prompts(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
void gm_compose_prompt_slices(struct gm_composed *out);

struct gm_rollout_schedule gm_composed_schedule(const struct gm_composed *composed);
/* Returns the schedule of a GRPO job at a broker, whose job file is not at hand. */
struct gm_rollout_schedule gm_recipe_schedule(const struct gm_recipe *recipe);
/* A view of any job's recipe for job/best.h and gm_graph_evaluates. GRPO's evaluations are not in
   the recipe itself, because they are no tasks of its graph. */
struct gm_recipe gm_composed_evaluations(const struct gm_composed *composed);

/* An evaluation's last batch may have fewer than the others, and so may a generation job's. */
uint32_t gm_composed_answer_count(const struct gm_composed *composed,
                                  struct gm_rollout_batch batch);
/* The answers to each of the batch's prompts. */
uint32_t gm_composed_group(const struct gm_composed *composed, struct gm_rollout_batch batch);
/* The number of its first answer. Every evaluation has the same numbers, and so the same draws. */
uint32_t gm_composed_first_number(const struct gm_composed *composed,
                                  struct gm_rollout_batch batch);
/* For all answers to the prompt of the batch's answer `place`; `index` gets that prompt's. */
struct gm_decode_request gm_composed_request(const struct gm_composed *composed,
                                             struct gm_rollout_batch batch, uint32_t place,
                                             uint64_t *index);
void gm_job_prompts_release(struct gm_job_prompts *prompts); /* NULL is allowed */

#endif
