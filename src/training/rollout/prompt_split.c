#include "training/rollout/prompt_split.h"

#include <stdlib.h>

#include "foundations/base/mem.h"

enum { OUTLIER_TIMES = 4, OUTLIER_PART = 100, UNUSUAL_PART = 20 };

static int length_compare(const void *a, const void *b)
{
    const uint32_t one = *(const uint32_t *)a, other = *(const uint32_t *)b;
    return (one > other) - (one < other);
}

static size_t count_lengths_up_to(const uint32_t *sorted, size_t count, uint64_t limit)
{
    while (count > 0 && sorted[count - 1] > limit)
        count--;
    return count;
}

static void prompt_length_limit_choose(const struct gm_prompts *prompts, bool skips_outliers,
                                       uint32_t *lengths, struct gm_prompt_split *out)
{
    const size_t count = gm_prompts_count(prompts);
    for (size_t i = 0; i < count; i++)
        lengths[i] = gm_prompts_at(prompts, i)->count;
    qsort(lengths, count, sizeof *lengths, length_compare);
    const uint64_t far =
        ((uint64_t)lengths[(count - 1) / 2] + lengths[count / 2]) * OUTLIER_TIMES / 2;
    out->has_outliers = skips_outliers && far < prompts->positions &&
                        count - count_lengths_up_to(lengths, count, far) <= count / OUTLIER_PART;
    out->limit = out->has_outliers ? (uint32_t)far : prompts->positions - 1;
    const size_t kept = count_lengths_up_to(lengths, count, out->limit);
    out->skipped_count = count - kept;
    if (kept > 0) {
        out->longest = lengths[kept - 1];
        out->usual = lengths[kept - 1 - (kept + UNUSUAL_PART / 2) / UNUSUAL_PART];
    }
}

static void split_indices_fill(const struct gm_prompts *prompts,
                               const struct gm_prompt_split_rules *rules,
                               struct gm_prompt_split *out)
{
    const bool *held = rules->held;
    size_t at = 0;
    for (int validation = 0; validation < 2; validation++) {
        out->training_count = at;
        for (size_t i = 0; i < (validation ? gm_prompts_count(prompts) : rules->training_end);
             i++) {
            if (held[i] == validation && gm_prompts_at(prompts, i)->count <= out->limit)
                out->indices[at++] = i;
            else if (held[i] && validation)
                out->skipped_validation_count++;
        }
    }
    out->validation_count = at - out->training_count;
}

enum gm_status gm_prompt_split_make(const struct gm_prompts *prompts,
                                    const struct gm_prompt_split_rules *rules,
                                    struct gm_prompt_split *out, struct gm_error *err)
{
    const size_t count = gm_prompts_count(prompts);
    uint32_t *lengths = gm_mem_new(count, sizeof *lengths);
    *out = (struct gm_prompt_split){.indices = gm_mem_new(count, sizeof *out->indices)};
    const bool made = lengths != NULL && out->indices != NULL;
    if (made) {
        prompt_length_limit_choose(prompts, rules->skips_outliers, lengths, out);
        split_indices_fill(prompts, rules, out);
    }
    gm_mem_free(lengths);
    return made ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}
