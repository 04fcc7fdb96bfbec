/* The part of composing a GRPO job that reads its prompts. Its rows are made anew for every step
   (train/local/local_rollouts.h), so the recipe's slices name no blob: their root is a hash of the
   prompts and of all that decides how they are answered. */
#ifndef GM_TRAIN_COMPOSE_PROMPTS_H
#define GM_TRAIN_COMPOSE_PROMPTS_H

#include "rollout/prompts.h"
#include "train/compose/compose.h"

/* Shared by a job and its variants. */
struct gm_job_prompts {
    uint32_t holds;
    struct gm_token_io speech;
    struct gm_prompts read;
};

/* Reads them unless they are shared, and completes the job's numbers that depend on them. */
enum gm_status gm_compose_prompts(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;
void gm_compose_prompt_slices(struct gm_composed *out);
/* Of the whole job. */
uint64_t gm_composed_answer_count(const struct gm_composed *composed);
/* For all answers to the prompt of the job's answer `number`; `index` gets that prompt's. */
struct gm_decode_request gm_composed_request(const struct gm_composed *composed, uint32_t number,
                                             uint64_t *index);
void gm_job_prompts_release(struct gm_job_prompts *prompts); /* NULL is allowed */

#endif
