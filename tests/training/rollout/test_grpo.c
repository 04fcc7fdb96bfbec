/* Tests GRPO's arithmetic, and that it teaches a new model to count. */
#include "gm_test.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include <gradmill.h>

#include "foundations/base/scratch.h"
#include "training/data/packing.h"
#include "training/data/text/text_rows.h"
#include "training/rollout/grpo.h"
#include "training/rollout/schedule.h"

static const uint32_t prompt[] = {7, 8}, tokens[] = {1, 2, 3, 4};

static struct gm_rollout rollout_of(uint32_t count, float reward)
{
    return (struct gm_rollout){.prompt = prompt,
                               .prompt_count = 2,
                               .answer = {.count = count, .tokens = tokens, .stopped = count < 4},
                               .reward = reward};
}

Test(grpo, advantages_have_the_known_values)
{
    struct gm_rollout list[8];
    for (int i = 0; i < 8; i++)
        list[i] = rollout_of(1, i == 0 ? 1 : i < 4 ? 0 : 0.1F);
    const struct gm_rollouts rollouts = {8, 4, list};
    cr_assert(fabs(gm_grpo_advantage(&rollouts, 0) - 1.49970) < 1e-5);
    cr_assert(fabs(gm_grpo_advantage(&rollouts, 3) + 0.49990) < 1e-5);
    cr_assert(gm_grpo_advantage(&rollouts, 5) == 0, "equal rewards teach nothing");
    list[2].reward = list[3].reward = NAN;
    cr_assert(fabs(gm_grpo_advantage(&rollouts, 0) - 0.70701) < 1e-5, "only rewarded ones count");
    cr_assert(gm_grpo_advantage(&rollouts, 2) == 0);
}

Test(grpo, rows_hold_only_answers_with_a_gradient_and_weigh_them_by_all)
{
    struct gm_rollout list[] = {rollout_of(1, 1), rollout_of(2, 0), rollout_of(4, 5),
                                rollout_of(3, 5)};
    const struct gm_rollouts rollouts = {4, 2, list};
    const uint32_t begins = GM_TOKEN_BEGINS, none = GM_TARGET_NONE;
    const uint32_t x[] = {7 | begins, 8, 1, 7 | begins, 8, begins, begins};
    const uint32_t y[] = {none, 1, 2, none, 1, none, none};
    const float weight = (float)(0.5 / (sqrt(0.5) + 1e-4) * 3 / 10);
    const float weights[] = {0, -weight, -weight, 0, weight, 0, 0};
    struct gm_grpo_rows rows;
    cr_assert_eq(gm_grpo_rows_make(&rollouts, 6, 2, &rows, NULL), GM_OK);
    cr_assert_eq(rows.count, 2);
    for (int i = 0; i < 7; i++)
        cr_assert(rows.x[i] == x[i] && rows.y[i] == y[i] && rows.weights[i] == weights[i], "%d", i);
    gm_grpo_rows_fini(&rows);
    const struct gm_rollout_metrics figures = gm_rollouts_metrics(&rollouts);
    cr_assert(figures.reward == 2.75F && figures.answer_tokens == 2.5F &&
              figures.truncated == 0.25F);
}

Test(grpo, rows_lack_a_masked_answer_whose_reward_still_counts)
{
    struct gm_rollout list[] = {rollout_of(1, 1), rollout_of(4, 0)};
    struct gm_grpo_rows rows;
    list[1].masked = true;
    cr_assert_eq(gm_grpo_rows_make(&(struct gm_rollouts){2, 2, list}, 8, 1, &rows, NULL), GM_OK);
    for (int i = 0; i < 8; i++)
        cr_assert(rows.weights[i] == (i == 1 ? (float)(0.5 / (sqrt(0.5) + 1e-4)) : 0), "%d", i);
    gm_grpo_rows_fini(&rows);
}

Test(grpo, rows_have_inserted_tokens_as_inputs_but_not_as_targets)
{
    struct gm_rollout list[] = {rollout_of(4, 1), rollout_of(1, 0), rollout_of(4, 5),
                                rollout_of(3, 5)};
    const struct gm_rollouts rollouts = {4, 2, list};
    const uint32_t none = GM_TARGET_NONE;
    const uint32_t x[] = {7 | GM_TOKEN_BEGINS, 8, 1, 2, 3}, y[] = {none, 1, none, none, 4};
    const float weight = (float)(0.5 / (sqrt(0.5) + 1e-4) * 3 / 8);
    struct gm_grpo_rows rows;
    list[0].answer.inserted = list[2].answer.inserted = (const bool[]){false, true, true, false};
    cr_assert_eq(gm_grpo_rows_make(&rollouts, 8, 1, &rows, NULL), GM_OK);
    for (int i = 0; i < 5; i++) {
        cr_assert(rows.x[i] == x[i] && rows.y[i] == y[i], "%d", i);
        cr_assert(rows.weights[i] == (y[i] != none ? weight : 0), "%d", i);
    }
    gm_grpo_rows_fini(&rows);
    cr_assert(gm_rollouts_metrics(&rollouts).answer_tokens == 2);
}

static void batch_expect(const struct gm_rollout_schedule *schedule, uint32_t feed,
                         uint32_t updates, uint32_t validation)
{
    const struct gm_rollout_batch batch = gm_rollout_batch_at(schedule, feed);
    cr_assert(batch.updates == updates && batch.validation == validation, "feed %u", feed);
}

Test(grpo, feeds_have_the_batches_in_the_order_of_a_local_run)
{
    for (uint32_t i = 0; i < 7 * 8 * 3; i++) {
        const struct gm_rollout_schedule schedule = {1 + i % 7, 1 + i / 7 % 8, 1 + i / 56};
        uint32_t feed = 0;
        for (uint32_t step = 0; step <= schedule.steps; step++) {
            const bool evaluates = step % schedule.eval_every == 0 || step == schedule.steps;
            for (uint32_t k = 1; evaluates && k <= schedule.eval_batches; k++)
                batch_expect(&schedule, feed++, step, k);
            batch_expect(&schedule, feed++, step, 0);
        }
        cr_assert_eq(gm_rollout_feed_count(&schedule), feed - 1);
        cr_assert_eq(gm_rollout_update_count(&schedule, feed - 1), schedule.steps);
    }
}

enum { STEPS = 400, BATCH = 64 };

struct counting {
    double rewards[STEPS]; /* The mean reward of each step. */
    int step;
    int fails_at; /* The step at which the fourth prompt gets no reward. */
    double prompt;
};

static double number_at(const gradmill_record *batch, size_t answer, const char *field, int index)
{
    char path[64];
    (void)snprintf(path, sizeof path, "answers.%zu.%s.%d", answer, field, index);
    return gradmill_record_number(batch, path);
}

/* Gives an answer a third of the reward for each of the next three digits that it counts
   correctly. */
static gradmill_status counting_reward(void *user, const gradmill_record *batch, double *rewards,
                                       size_t count)
{
    struct counting *run = user;
    cr_assert_eq(count, BATCH);
    for (size_t i = 0; i < count; i++) {
        const int digit = (int)number_at(batch, i, "row.prompt", 0);
        rewards[i] = 0;
        for (int k = 0; k < 3; k++)
            rewards[i] += (number_at(batch, i, "tokens", k) == (digit + k + 1) % 10) / 3.0;
        run->rewards[run->step] += rewards[i] / BATCH;
    }
    if (++run->step == run->fails_at) {
        rewards[25] = NAN;
        run->prompt = gradmill_record_number(batch, "answers.25.index");
    }
    return GRADMILL_OK;
}

static gradmill_status train_with_counting_reward(gradmill_context *context, const char *folder,
                                                  const char *steps, const char *more)
{
    char out[256];
    (void)snprintf(out, sizeof out, "out=%s", folder);
    gradmill_context_set_reward(context, counting_reward);
    return gradmill_train(
        context, "tests/stored/rollouts1/job.json",
        (const char *[]){out, "set=version=1", "device=cpu", "threads=1", steps, more, NULL});
}

Test(grpo, a_new_model_learns_to_count)
{
    static struct counting run;
    char *folder;
    cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
    gradmill_context *context = gradmill_context_new(NULL, &run);
    cr_assert_eq(train_with_counting_reward(context, folder, "set=train.steps=400", NULL),
                 GRADMILL_OK, "%s", gradmill_context_error(context));
    double last = 0;
    for (int i = STEPS - 20; i < STEPS; i++)
        last += run.rewards[i] / 20;
    cr_assert(run.rewards[0] < 0.15 && last > 0.79, "from %g to %g", run.rewards[0], last);
    gradmill_context_free(context);
    gm_scratch_remove(folder);
}

Test(grpo, a_reward_that_is_no_number_names_its_prompt_and_loses_nothing)
{
    static struct counting run = {.fails_at = 2};
    char *folder, expected[64], params[80];
    cr_assert_eq(gm_scratch_make(&folder, NULL), GM_OK);
    gradmill_context *context = gradmill_context_new(NULL, &run);
    cr_assert_eq(train_with_counting_reward(context, folder, "set=train.steps=3", NULL),
                 GRADMILL_INVALID);
    (void)snprintf(expected, sizeof expected, "step 2: the reward of an answer to prompt %.0f is",
                   run.prompt);
    cr_assert_not_null(strstr(gradmill_context_error(context), expected));
    cr_assert_eq(train_with_counting_reward(context, folder, "set=train.steps=3", "resume"),
                 GRADMILL_OK);
    cr_assert_eq(run.step, 4, "only the step that failed is repeated");
    (void)snprintf(params, sizeof params, "%s",
                   gradmill_record_text(gradmill_context_result(context), "params"));
    cr_assert_eq(train_with_counting_reward(context, folder, "set=train.steps=3", "overwrite"),
                 GRADMILL_OK);
    cr_assert_str_eq(gradmill_record_text(gradmill_context_result(context), "params"), params);
    gradmill_context_free(context);
    gm_scratch_remove(folder);
}
