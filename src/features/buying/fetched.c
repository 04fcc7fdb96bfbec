#include "features/buying/fetched.h"

#include <math.h>

#include "features/call/version.h"
#include "features/train/loss_log.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/job/best.h"
#include "training/job/diloco.h"
#include "training/trainer/compose/compose_prompts.h"

uint32_t gm_buyer_update_count(const struct gm_recipe *recipe, uint32_t steps)
{
    if (!recipe->fed || steps == 0)
        return steps;
    const struct gm_rollout_schedule schedule = gm_recipe_schedule(recipe);
    return gm_rollout_batch_at(&schedule, steps - 1).updates;
}

uint32_t gm_fetched_update_count(const struct gm_fetched *fetched, uint32_t steps)
{
    return gm_buyer_update_count(&fetched->recipe, steps);
}

uint32_t gm_fetched_lost_round_count(const struct gm_fetched *fetched)
{
    const struct gm_buf *curve = &fetched->curve;
    const size_t end = gm_u64_min(fetched->step, curve->size_bytes / GM_POINT_BYTES);
    uint32_t count = 0;
    for (size_t i = 0; fetched->recipe.site_count > 0 && i < end; i++)
        count += gm_load_u32(curve->data + i * GM_POINT_BYTES) == GM_LOSS_LOST_ROUND;
    return count;
}

/* The training loss of the step that led to the weights of `step`. */
static float loss_of(const struct gm_fetched *fetched, uint32_t step)
{
    return step > 0 ? gm_job_point_loss(gm_buf_view(&fetched->curve), step - 1) : NAN;
}

float gm_fetched_validation_loss(const struct gm_fetched *fetched, uint32_t step)
{
    return gm_best_loss(gm_buf_view(&fetched->curve), step);
}

/* Returns the learning rate of a step, or under DiLoCo that of the round's last inner step. */
static float learning_rate_of(const struct gm_fetched *fetched, uint32_t step)
{
    const struct gm_recipe *recipe = &fetched->recipe;
    return gm_graph_learning_rate(
        fetched->update,
        gm_diloco_is_outer(recipe) ? gm_diloco_steps_after(&recipe->diloco, step + 1) - 1 : step);
}

enum gm_status gm_fetched_log_write(const struct gm_fetched *fetched,
                                    const struct gm_reward_history *rewards, const char *dir,
                                    struct gm_error *err)
{
    struct gm_loss_log log;
    gm_loss_log_open(&log, dir, 0);
    log.rounds = gm_diloco_is_outer(&fetched->recipe);
    log.rewards = rewards;
    gm_loss_log_validation_reward(&log, 0);
    for (uint32_t step = 0; step < fetched->curve.size_bytes / GM_POINT_BYTES; step++) {
        const uint32_t updates = gm_fetched_update_count(fetched, step + 1);
        if (updates == gm_fetched_update_count(fetched, step))
            continue;
        const struct gm_step_metrics figures = {.loss = loss_of(fetched, step + 1),
                                                .learning_rate =
                                                    learning_rate_of(fetched, updates - 1),
                                                .grad_norm = NAN,
                                                .tokens_per_s = NAN,
                                                .reward_std = NAN};
        gm_loss_log_evaluation(&log, step, gm_fetched_validation_loss(fetched, step), NULL);
        gm_loss_log_step(&log, updates, figures);
        gm_loss_log_validation_reward(&log, updates);
    }
    if (gm_loss_log_close(&log, dir, fetched->recipe.name))
        return GM_OK;
    return gm_error_because(
        err, GM_REASON_DISK_FULL,
        gm_error_set(err, GM_NO_SPACE, "%s/log.jsonl: the disk has no room", dir));
}

/* Collects the facts for the result's files. A GRPO job's losses are left out, since they say
   nothing about the model's quality. */
struct gm_run_facts gm_fetched_facts(const struct gm_fetched *fetched,
                                     const struct gm_reward_history *rewards)
{
    const bool rewarded = fetched->recipe.fed;
    return (struct gm_run_facts){
        .name = fetched->recipe.name,
        .profile = fetched->recipe.profile,
        .release = gm_release,
        .job_hash = fetched->job_hash,
        .params = fetched->params,
        .step =
            gm_fetched_update_count(fetched, fetched->step) - gm_fetched_lost_round_count(fetched),
        .lost_rounds = gm_fetched_lost_round_count(fetched),
        .step_count = gm_fetched_update_count(fetched, fetched->recipe.step_count),
        .rewarded = rewarded,
        .rewards = rewards,
        .diloco = fetched->recipe.diloco,
        .recipe = &fetched->recipe,
        .federated = fetched->recipe.site_count > 0 ? &fetched->recipe : NULL,
        .loss_first = rewarded ? NAN : loss_of(fetched, 1),
        .loss_last = rewarded ? NAN : loss_of(fetched, fetched->step),
        .loss_validation = gm_fetched_validation_loss(fetched, fetched->step),
        .loss_start = gm_fetched_validation_loss(fetched, 0),
        .best = rewarded
                    ? gm_run_best_reward(rewards)
                    : gm_best_find(&fetched->recipe, gm_buf_view(&fetched->curve), UINT32_MAX)};
}
