/* Reads the prompts of a GRPO job. Its training rows are generated anew for every step
   (trainer/local/local_rollouts.h), so the recipe's dataset slices refer to no blob. Their root is
   a hash of the prompts and of all settings that affect the completions. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_PROMPTS_H
#define GM_TRAINER_COMPOSE_COMPOSE_PROMPTS_H

#include "training/rollout/prompt_split.h"
#include "training/rollout/schedule.h"
#include "training/trainer/compose/compose.h"

/* A job's prompts, which it shares with its variants by the reference count `holds`. */
struct gm_job_prompts {
    uint32_t holds;
    struct gm_token_io speech;
    struct gm_prompts read;
    /* the index of the first prompt from validation files, or 0 if there is none */
    size_t validation_first;
    json_t *validation_lacks; /* the columns that the validation prompts lack, or NULL */
    struct gm_prompt_split split;
};

/* Reads the job's prompts unless it shares those of another job, and completes the settings that
   depend on them. */
enum gm_status gm_compose_prompts(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
void gm_compose_prompt_slices(struct gm_composed *out);

struct gm_rollout_schedule gm_composed_schedule(const struct gm_composed *composed);
/* Recovers a GRPO job's schedule from its recipe, for a submitted job whose job file is not
   available. */
struct gm_rollout_schedule gm_recipe_schedule(const struct gm_recipe *recipe);
/* Returns a shallow copy of any job's recipe with its evaluation schedule, for job/best.h and
   gm_graph_evaluates. A GRPO recipe lacks that schedule, because its evaluations are not tasks of
   its graph. */
struct gm_recipe gm_composed_evaluation_recipe(const struct gm_composed *composed);

/* Returns the number of completions in a batch. The last batch of an evaluation or of a generation
   job may have fewer than the others. */
uint32_t gm_composed_answer_count(const struct gm_composed *composed,
                                  struct gm_rollout_batch batch);
/* Returns how many completions are generated for each of the batch's prompts. */
uint32_t gm_composed_group_size(const struct gm_composed *composed, struct gm_rollout_batch batch);
/* Returns the serial number of the batch's first completion. Every evaluation uses the same
   numbers, and therefore the same random draws. */
uint32_t gm_composed_first_answer_number(const struct gm_composed *composed,
                                         struct gm_rollout_batch batch);
/* Returns the decoding request for the prompt that the batch's completion `place` belongs to. It
   covers all completions of that prompt. `index` gets the prompt's index. */
struct gm_decode_request gm_composed_decode_request(const struct gm_composed *composed,
                                                    struct gm_rollout_batch batch, uint32_t place,
                                                    uint64_t *index);
void gm_job_prompts_release(struct gm_job_prompts *prompts); /* NULL is allowed */

#endif
