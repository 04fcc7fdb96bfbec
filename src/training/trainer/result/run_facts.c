#include "training/trainer/result/run_facts.h"

#include <math.h>
#include <stdio.h>

bool gm_run_is_rewarded(const struct gm_run_facts *run)
{
    return run->job != NULL ? run->job->objective == GM_OBJECTIVE_GRPO : run->rewarded;
}

struct gm_best gm_run_best_reward(const struct gm_reward_history *rewards)
{
    struct gm_best best = {0, NAN};
    const bool lost =
        rewards != NULL && gm_reward_history_find(rewards, rewards->saved_step, true) == NULL;
    for (size_t i = 0; rewards != NULL && i < rewards->count; i++) {
        const struct gm_reward_point *point = &rewards->points[i];
        if (lost && point->step > rewards->saved_step)
            (void)gm_best_update_if_lower(&best, rewards->saved_step, -rewards->saved_reward);
        if (point->validation)
            (void)gm_best_update_if_lower(&best, point->step, -gm_mean_value(point->reward));
    }
    return best;
}

static bool reward_got_worse(const struct gm_run_facts *run, char text[static GM_RUN_DECLINE_CHARS])
{
    double means[] = {gm_reward_history_mean_at(run->rewards, 0, true),
                      gm_reward_history_mean_at(run->rewards, run->step, true)};
    const bool validated = !isnan(means[0]) && !isnan(means[1]);
    const bool fell = validated ? means[1] < means[0]
                                : gm_reward_history_is_declining(run->rewards, run->step, means);
    char best[64] = "no step beat the start";
    if (run->best.step != 0 && -run->best.loss > means[0])
        (void)snprintf(best, sizeof best, "step %u beat the start", run->best.step);
    (void)snprintf(text, GM_RUN_DECLINE_CHARS,
                   "the model %s better before the first step: its %s reward fell from %.4g to "
                   "%.4g, and %s; check the reward functions, or lower the learning rate",
                   validated ? "was" : "may have been", validated ? "validation" : "training",
                   means[0], means[1], validated ? best : "there is no validation reward to tell");
    return fell;
}

/* Without validation, only the losses of two different batches can be compared, so the loss must
   rise by half to count as worse. */
bool gm_run_got_worse(const struct gm_run_facts *run, char text[static GM_RUN_DECLINE_CHARS])
{
    if (gm_run_is_rewarded(run))
        return reward_got_worse(run, text);
    const bool validated = !isnan(run->loss_start) && !isnan(run->loss_validation);
    const double from = validated ? run->loss_start : run->loss_first;
    const double to = validated ? run->loss_validation : run->loss_last;
    char best[64] = "no step beat the start";
    if (run->best.step != 0 && run->best.loss < run->loss_start)
        (void)snprintf(best, sizeof best, "%s %u beat the start",
                       run->diloco.replicas != 0 ? "round" : "step", run->best.step);
    (void)snprintf(text, GM_RUN_DECLINE_CHARS,
                   "the model %s better before the first step: its %s loss went from %.4f to %.4f, "
                   "and %s; a lower learning rate or fewer steps may help",
                   validated ? "was" : "may have been", validated ? "validation" : "training", from,
                   to, validated ? best : "there is no validation loss to tell");
    return to > (validated ? from : 1.5 * from);
}
