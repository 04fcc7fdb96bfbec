#include "features/train/reward_call.h"

#include <float.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"

static size_t function_count(const struct gm_call *call)
{
    size_t count;
    (void)gm_call_reward_names(call, &count);
    return count > 0 ? count : 1;
}

enum gm_status gm_reward_weights_check(const struct gm_call *call, const struct gm_job *job,
                                       struct gm_error *err)
{
    const size_t weights = json_array_size(job->grpo.reward_weights), count = function_count(call);
    if (weights == 0 || weights == count || !gm_call_has_reward(call))
        return GM_OK;
    return gm_json_fail(job->doc, "objective.reward_weights", GM_USAGE, err,
                        "has %zu weight%s for %zu reward function%s", weights, gm_text_s(weights),
                        count, gm_text_s(count));
}

static double weight_at(const json_t *weights, size_t index)
{
    return weights != NULL ? json_number_value(json_array_get(weights, index)) : 1;
}

/* Each function's recorded reward is rounded to 32 bits, so their sum is compared with a
   tolerance. */
enum gm_status gm_reward_line_check(const struct gm_call *call, const struct gm_job *job,
                                    const json_t *line, struct gm_error *err)
{
    const json_t *weights = job->grpo.reward_weights, *part;
    const double recorded = json_number_value(json_object_get(line, "reward"));
    size_t count, at = 0;
    const char *name, *const *names = gm_call_reward_names(call, &count);
    double sum = 0, slack = FLT_MIN;
    json_object_foreach(json_object_get(line, "rewards"), name, part)
    {
        const double weight = weight_at(weights, at++);
        for (size_t i = 0; i < count; i++) {
            if (strcmp(names[i], name) == 0 && weight_at(weights, i) != weight)
                return gm_error_set(err, GM_INVALID,
                                    "the reward function %s was number %zu, and has another weight "
                                    "as number %zu; keep the order of the functions",
                                    name, at, i + 1);
        }
        sum += weight * json_number_value(part);
        slack += fabs(weight) * (2 * FLT_EPSILON * fabs(json_number_value(part)) + FLT_MIN);
    }
    if (at == 0 || fabs(sum - recorded) <= slack)
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "the reward is %.9g, but this job's objective.reward_weights give %.9g; "
                        "the record was made with other weights, or has been changed",
                        recorded, sum);
}

/* Builds the JSON batch that the reward functions get. Each answer's "row" has all columns of the
   dataset, even those that its own record lacks. */
static json_t *batch_make(const struct gm_composed *composed, const struct gm_rollouts *rollouts,
                          const json_t *lines)
{
    const struct gm_prompts *prompts = &composed->prompts->read;
    json_t *answers = json_array();
    int failed = 0;
    for (uint32_t i = 0; i < rollouts->count; i++) {
        json_t *answer = json_copy(json_array_get(lines, i)), *row = json_copy(prompts->columns);
        failed |=
            json_object_update(row, json_array_get(prompts->records, rollouts->list[i].index));
        failed |= json_object_set_new(answer, "row", row);
        failed |= json_array_append_new(answers, answer);
    }
    json_t *batch =
        failed != 0
            ? NULL
            : json_pack("{s:I, s:I, s:O, s:O*}", "steps", (json_int_t)composed->job->train.steps,
                        "group", (json_int_t)rollouts->group, "answers", answers,
                        "validation_lacks", composed->prompts->validation_lacks);
    json_decref(answers);
    return batch;
}

static json_t *reward_json(double reward)
{
    return reward == GRADMILL_REWARD_NONE ? json_null() : json_real((float)reward);
}

static enum gm_status reward_check(const json_t *line, double reward, struct gm_error *err)
{
    if (reward == GRADMILL_REWARD_NONE || gm_reward_is_valid(reward))
        return GM_OK;
    return gm_error_set(err, GM_INVALID, "the reward of an answer to prompt %lld is %g",
                        json_integer_value(json_object_get(line, "index")), reward);
}

/* Stores an answer's rewards and their weighted sum in its line. The sum is compensated, so rewards
   that cancel leave no rounding error for GRPO to learn from. */
static enum gm_status line_rewards_set(const struct gm_call *call, const json_t *weights,
                                       const double *rewards, size_t stride, json_t *line,
                                       struct gm_error *err)
{
    size_t named;
    const char *const *names = gm_call_reward_names(call, &named);
    double sum = 0, lost = 0;
    bool scored = false;
    for (size_t i = 0; i < function_count(call); i++) {
        GM_TRY(reward_check(line, rewards[i * stride], err));
        if (rewards[i * stride] == GRADMILL_REWARD_NONE)
            continue;
        const double part = rewards[i * stride] * weight_at(weights, i);
        const double next = sum + part;
        lost += fabs(sum) >= fabs(part) ? sum - next + part : part - next + sum;
        sum = next;
        scored = true;
    }
    sum = scored ? sum + lost : GRADMILL_REWARD_NONE;
    GM_TRY(reward_check(line, sum, err));
    if (json_object_set_new(line, "reward", reward_json(sum)) != 0 ||
        (named > 0 && json_object_set_new(line, "rewards", json_object()) != 0))
        return gm_error_no_memory(err);
    json_t *by_name = json_object_get(line, "rewards");
    for (size_t i = 0; i < named; i++)
        (void)json_object_set_new(by_name, names[i], reward_json(rewards[i * stride]));
    return json_object_size(by_name) == named
               ? GM_OK
               : gm_error_set(err, GM_USAGE,
                              "the names of the rewards must be distinct, and valid UTF-8");
}

enum gm_status gm_reward_call(struct gm_call *call, const struct gm_composed *composed,
                              const struct gm_rollouts *rollouts, json_t *lines,
                              struct gm_error *err)
{
    const size_t count = function_count(call) * rollouts->count;
    double *rewards = gm_mem_new(count, sizeof *rewards);
    if (rewards == NULL)
        return gm_error_no_memory(err);
    for (size_t i = 0; i < count; i++)
        rewards[i] = NAN;
    enum gm_status status = gm_call_rewards_compute(call, batch_make(composed, rollouts, lines),
                                                    rewards, rollouts->count, err);
    for (uint32_t i = 0; status == GM_OK && i < rollouts->count; i++)
        status = line_rewards_set(call, composed->job->grpo.reward_weights, rewards + i,
                                  rollouts->count, json_array_get(lines, i), err);
    gm_mem_free(rewards);
    return status;
}
