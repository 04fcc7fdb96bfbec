#include "training/job/lengths.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/num/prompt_row.h"
#include "training/job/feed.h"

enum { WORD_BYTES = 4, PASS_ANSWERS = 64 };
#define NO_TOKEN UINT32_MAX

struct gm_decoding_counts gm_lengths_decoding_counts(const uint8_t *lengths)
{
    return (struct gm_decoding_counts){gm_load_u32(lengths), gm_load_u32(lengths + 4),
                                       gm_load_u64(lengths + 8)};
}

void gm_lengths_decoding_counts_set(uint8_t *lengths, struct gm_decoding_counts counts)
{
    gm_store_u32(lengths, counts.passes);
    gm_store_u32(lengths + 4, counts.tokens);
    gm_store_u64(lengths + 8, counts.keys);
}

size_t gm_lengths_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed)
{
    return recipe->tariff == GM_TARIFF_ANSWERS && feed->rollout_count > 0
               ? (size_t)GM_LENGTHS_HEAD_BYTES + feed->rollout_count
               : 0;
}

enum gm_status gm_lengths_check(const struct gm_recipe *recipe, const struct gm_feed *feed,
                                struct gm_error *err)
{
    for (uint32_t task = 0; task < feed->rollout_count; task++) {
        const uint32_t number = gm_lengths_class(feed, task);
        if (number > recipe->class_count ||
            (number > 0 && gm_length_class_trains(&recipe->classes[number - 1])))
            return gm_error_set(err, GM_INVALID, "the job has no rollout tasks of length class %u",
                                number);
    }
    return GM_OK;
}

static uint32_t class_positions(const struct gm_recipe *recipe, uint32_t number)
{
    return number > 0 ? recipe->classes[number - 1].shape.length : recipe->tokens_per_sample;
}

uint32_t gm_lengths_task_seq_length(const struct gm_recipe *step, uint32_t task)
{
    return class_positions(step, gm_lengths_class(&step->feed, task));
}

/* ---- counting the tokens of a step's answers ---- */

struct counting {
    uint32_t seq;
    /* This points to the prompt of the previous answer, or is NULL before the first. */
    const uint8_t *last_prompt;
    uint32_t answer_tokens;
    struct gm_decoding_counts counts;
};

/* Returns whether this prompt equals the previous one, in which case both share a KV cache. */
static bool repeats_prompt(const struct counting *c, const uint8_t *prompt, uint64_t count)
{
    const size_t at = (size_t)WORD_BYTES * GM_PROMPT_HEAD;
    return c->last_prompt != NULL && gm_load_u32(c->last_prompt) == count &&
           memcmp(c->last_prompt + at, prompt + at, WORD_BYTES * count) == 0;
}

/* Adds an answer to the counts, and returns the sequence length needed to verify it. That includes
   the position after its last token, where verification would continue a truncated answer and so
   reject it. */
static uint32_t answer_counts_add(struct counting *c, const uint8_t *prompt, const uint8_t *answer)
{
    const uint32_t prompt_count = (uint32_t)gm_u64_min(gm_load_u32(prompt), c->seq);
    uint32_t needed = prompt_count, tokens = 0;
    for (uint32_t position = 0; position < c->seq; position++) {
        if (gm_load_u32(answer + (size_t)WORD_BYTES * position) == NO_TOKEN)
            continue;
        tokens++;
        c->counts.keys += position + 1;
        needed = (uint32_t)gm_u64_max(needed, position + 2);
    }
    c->answer_tokens += tokens;
    c->counts.passes = (uint32_t)gm_u64_max(c->counts.passes, tokens);
    c->counts.tokens += tokens + (repeats_prompt(c, prompt, prompt_count) ? 0 : prompt_count);
    c->last_prompt = prompt;
    return needed;
}

uint8_t gm_lengths_class_for(const struct gm_recipe *recipe, uint32_t needed)
{
    uint32_t best = 0;
    for (uint32_t number = 1; number <= recipe->class_count; number++) {
        const uint32_t positions = class_positions(recipe, number);
        if (!gm_length_class_trains(&recipe->classes[number - 1]) && positions >= needed &&
            positions < class_positions(recipe, best))
            best = number;
    }
    return (uint8_t)best;
}

static_assert(GM_PROMPT_COUNT == 0, "a prompt's row begins with its length");

void gm_lengths_compute_from_answers(const struct gm_recipe *step, const uint8_t *prompts,
                                     const uint8_t *answers, uint8_t *out)
{
    const struct gm_slice *slice = &step->evaluate[0];
    struct counting c = {.seq = step->tokens_per_sample};
    for (uint32_t task = 0; task < step->feed.rollout_count; task++) {
        const uint8_t *chosen = answers + gm_feed_output_at(step, task, GM_ROLLOUT_CHOSEN);
        uint64_t needed = 0;
        for (uint64_t row = 0; row < slice->count; row++) {
            needed = gm_u64_max(needed,
                                answer_counts_add(&c, prompts, chosen + WORD_BYTES * row * c.seq));
            prompts += WORD_BYTES * slice->desc.dims[1];
        }
        out[GM_LENGTHS_HEAD_BYTES + task] = gm_lengths_class_for(step, (uint32_t)needed);
    }
    c.counts.passes = (uint32_t)gm_u64_max(c.counts.passes, c.answer_tokens / PASS_ANSWERS);
    gm_lengths_decoding_counts_set(out, c.counts);
}
