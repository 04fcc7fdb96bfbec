#include "training/rollout/grpo.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "training/data/packing.h"
#include "training/data/text/text_rows.h"

struct moments {
    double mean, deviation;
};

/* Returns the mean and standard deviation of the rewards, and skips answers without one. Sums of up
   to 1,024 equal binary32 numbers are exact in binary64, so equal rewards give exactly their value
   and a deviation of 0. */
static struct moments reward_mean_and_deviation(const struct gm_rollout *list, uint32_t count)
{
    double sum = 0, squares = 0, rewarded = 0;
    for (uint32_t i = 0; i < count; i++) {
        sum += isnan(list[i].reward) ? 0 : list[i].reward;
        rewarded += !isnan(list[i].reward);
    }
    const double mean = rewarded > 0 ? sum / rewarded : NAN;
    for (uint32_t i = 0; i < count; i++)
        squares += isnan(list[i].reward) ? 0 : (list[i].reward - mean) * (list[i].reward - mean);
    return (struct moments){mean, rewarded > 1 ? sqrt(squares / (rewarded - 1)) : 0};
}

double gm_grpo_advantage(const struct gm_rollouts *rollouts, uint32_t number)
{
    const float reward = rollouts->list[number].reward;
    const struct moments group = reward_mean_and_deviation(
        rollouts->list + (number - number % rollouts->group), rollouts->group);
    return isnan(reward) ? 0 : (reward - group.mean) / (group.deviation + 1e-4);
}

static uint32_t sampled_count(const struct gm_answer *answer)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < answer->count; i++)
        count += gm_answer_is_sampled(answer, i);
    return count;
}

struct gm_rollout_metrics gm_rollouts_metrics(const struct gm_rollouts *rollouts)
{
    double deviations = 0, tokens = 0, truncated = 0;
    for (uint32_t i = 0; i < rollouts->count; i++) {
        tokens += sampled_count(&rollouts->list[i].answer);
        truncated += !rollouts->list[i].answer.stopped;
        if (i % rollouts->group == 0)
            deviations += reward_mean_and_deviation(rollouts->list + i, rollouts->group).deviation *
                          rollouts->group;
    }
    const double count = rollouts->count;
    return (struct gm_rollout_metrics){
        (float)reward_mean_and_deviation(rollouts->list, rollouts->count).mean,
        (float)(deviations / count), (float)(tokens / count), (float)(truncated / count)};
}

/* ---- rows ---- */

static uint32_t token_at(const struct gm_rollout *rollout, uint32_t position)
{
    return position < rollout->prompt_count
               ? rollout->prompt[position]
               : rollout->answer.tokens[position - rollout->prompt_count];
}

uint32_t gm_grpo_samples_list(const struct gm_rollouts *rollouts, struct gm_grpo_sample *out)
{
    double all_targets = 0, kept_targets = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < rollouts->count; i++) {
        const struct gm_rollout *rollout = &rollouts->list[i];
        all_targets += rollout->masked ? 0 : sampled_count(&rollout->answer);
        if (rollout->masked || gm_grpo_advantage(rollouts, i) == 0)
            continue;
        kept_targets += sampled_count(&rollout->answer);
        const uint32_t length = rollout->prompt_count + rollout->answer.count - 1;
        if (length > 0) /* The length can be 0 if a worker has forged an empty answer. */
            out[count++] = (struct gm_grpo_sample){rollout, length, 0};
    }
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t number = (uint32_t)(out[i].rollout - rollouts->list);
        out[i].weight = (float)(gm_grpo_advantage(rollouts, number) * kept_targets / all_targets);
    }
    return count;
}

void gm_grpo_sample_write(const struct gm_grpo_sample *sample, uint32_t *x, uint32_t *y)
{
    const struct gm_rollout *rollout = sample->rollout;
    for (uint32_t i = 0; i < sample->length; i++) {
        const bool is_target =
            i + 1 >= rollout->prompt_count &&
            gm_answer_is_sampled(&rollout->answer, i + 1 - rollout->prompt_count);
        x[i] = token_at(rollout, i);
        y[i] = is_target ? token_at(rollout, i + 1) : GM_TARGET_NONE;
    }
}

static void sample_write_into_rows(struct gm_grpo_rows *rows, size_t at,
                                   const struct gm_grpo_sample *sample)
{
    gm_grpo_sample_write(sample, rows->x + at, rows->y + at);
    rows->x[at] |= GM_TOKEN_BEGINS;
    for (size_t i = at; i < at + sample->length; i++)
        rows->weights[i] = rows->y[i] != GM_TARGET_NONE ? sample->weight : 0;
}

static bool rows_new(struct gm_grpo_rows *rows, uint32_t count, uint32_t seq)
{
    const size_t size = (size_t)count * seq;
    *rows = (struct gm_grpo_rows){count, gm_mem_new(size, sizeof *rows->x),
                                  gm_mem_new(size, sizeof *rows->y),
                                  gm_mem_new(size, sizeof *rows->weights)};
    if (rows->x == NULL || rows->y == NULL || rows->weights == NULL)
        return false;
    for (size_t i = 0; i < size; i++) {
        rows->x[i] = GM_TOKEN_BEGINS;
        rows->y[i] = GM_TARGET_NONE;
    }
    return true;
}

/* Packs the samples into rows. `words` is scratch memory with room for two words per sample. */
static bool rows_fill(const struct gm_grpo_sample *samples, uint32_t count, uint32_t seq,
                      uint32_t multiple, uint32_t *words, struct gm_grpo_rows *out)
{
    uint32_t *lengths = words, *order = words + count, placed, row_count = 0;
    for (uint32_t i = 0; i < count; i++)
        lengths[i] = samples[i].length;
    if (!gm_packing_order(lengths, count, seq, order, &placed))
        return false;
    for (uint32_t i = 0; i < placed; i++)
        row_count += (order[i] & GM_TOKEN_BEGINS) != 0;
    if (!rows_new(out, row_count == 0 ? multiple : (row_count + multiple - 1) / multiple * multiple,
                  seq))
        return false;
    for (size_t i = 0, row = 0, at = 0; i < placed; i++) {
        const uint32_t number = order[i] & ~GM_TOKEN_BEGINS;
        at = order[i] != number ? row++ * seq : at;
        sample_write_into_rows(out, at, &samples[number]);
        at += lengths[number];
    }
    return true;
}

enum gm_status gm_grpo_rows_make(const struct gm_rollouts *rollouts, uint32_t seq,
                                 uint32_t multiple, struct gm_grpo_rows *out, struct gm_error *err)
{
    struct gm_grpo_sample *samples = gm_mem_new(rollouts->count, sizeof *samples);
    uint32_t *words = gm_mem_new(2 * (size_t)rollouts->count, sizeof *words);
    *out = (struct gm_grpo_rows){.count = 0};
    const bool made =
        samples != NULL && words != NULL &&
        rows_fill(samples, gm_grpo_samples_list(rollouts, samples), seq, multiple, words, out);
    gm_mem_free(samples);
    gm_mem_free(words);
    return made ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

void gm_grpo_rows_fini(struct gm_grpo_rows *rows)
{
    gm_mem_free(rows->x);
    gm_mem_free(rows->y);
    gm_mem_free(rows->weights);
    *rows = (struct gm_grpo_rows){.count = 0};
}
