/* Tests how samples are packed into steps and rows. tests/cli/version_2.py tests training on such
   batches. */
#include "gm_test.h"
#include "gm_trials.h"
#include "training/data/batching.h"

#include <math.h>
#include <string.h>

enum { COUNT = 1200, EPOCHS = 3, ROWS_MAX = 16 * COUNT, PROMPTS = 3 };

static const struct gm_batching_costs SMOLLM2 = {460000000, 121000, 114000000, 0};
static const struct gm_batching_costs LLAMA_8B = {28500000000, 920000, 2100000000, 0};

/* The second system prompt extends the first, and the third is unrelated. */
static const struct gm_prefix prompts[PROMPTS] = {
    {NULL, 500, 0}, {prompts, 600, 1}, {NULL, 500, 2}};

struct trial {
    struct gm_sample_size sizes[COUNT];
    struct gm_batching_request request;
    struct gm_batching plan;
    uint32_t rows[2 * EPOCHS * COUNT];
    double padding, batch;
};
static struct trial t;

static uint32_t random_below(uint64_t *state, uint32_t limit)
{
    *state = *state * 2862933555777941757U + 3037000493U;
    return (uint32_t)(*state >> 33) % limit;
}

static struct gm_sample_size sample_size_make(uint32_t tokens, uint32_t targets)
{
    return (struct gm_sample_size){.tokens = tokens, .targets = targets, .longer = tokens};
}

static struct gm_sample_size pair_size_make(uint32_t prompt, uint32_t chosen, uint32_t rejected)
{
    return (struct gm_sample_size){.tokens = 2 * prompt + chosen + rejected,
                                   .targets = chosen + rejected,
                                   .longer = prompt + (chosen > rejected ? chosen : rejected),
                                   .repeated = prompt};
}

/* Switches on or off what version 3 of the job file adds to the packing of version 2. */
static void packing_version_3_enable(bool on)
{
    t.request.splits_pairs = t.request.seeks_cheapest_shape = t.request.shares_prefixes = on;
}

/* Makes samples sized like GSM8K's: 220 tokens on average and up to 550, of which 60 % count in the
   loss. */
static void trial_begin(uint64_t seed, uint32_t batch)
{
    t.request = (struct gm_batching_request){.sizes = t.sizes,
                                             .count = COUNT,
                                             .batch = batch,
                                             .shards = 1,
                                             .shards_max = 1024,
                                             .seed = seed,
                                             .costs = SMOLLM2};
    for (uint32_t i = 0; i < COUNT; i++) {
        const uint32_t targets = 40 + random_below(&seed, 1 + random_below(&seed, 360));
        const uint32_t tokens = targets + 40 + random_below(&seed, 110);
        t.sizes[i] = sample_size_make(tokens, targets);
    }
}

static bool sample_has_prefix(const struct gm_sample_size *size, const struct gm_prefix *prefix)
{
    const struct gm_prefix *own = size->prefix;
    while (own != NULL && own != prefix)
        own = own->parent;
    return own != NULL;
}

static uint32_t row_of(uint32_t epoch, uint32_t sample, uint32_t piece)
{
    return t.rows[(epoch * t.request.count + sample) * t.plan.pieces + piece];
}

/* Checks that no row or task of an epoch is overfull. That is enough, since every sample has
   exactly one place in each epoch. */
static void epoch_check(uint32_t epoch)
{
    static struct {
        uint32_t tokens, targets, pairs, distinct;
        bool has[PROMPTS];
    } loads[ROWS_MAX];
    const struct gm_packed_shape *shape = &t.plan.shape;
    const uint32_t rows = t.plan.steps * t.plan.shards * shape->rows;
    memset(loads, 0, rows * sizeof *loads);
    for (uint32_t i = 0; i < t.request.count; i++) {
        const struct gm_sample_size *size = &t.sizes[i];
        const uint32_t row = row_of(epoch, i, 0), last = row_of(epoch, i, t.plan.pieces - 1);
        const uint32_t task = row / shape->rows;
        cr_assert(row < rows && last / shape->rows == task);
        loads[row].tokens += size->longer;
        loads[last].tokens += size->tokens - size->longer;
        loads[task].targets += size->targets;
        loads[task].pairs += t.request.pairs;
        loads[task].distinct += gm_sample_size_own(size);
        for (int p = 0; p < PROMPTS; p++) {
            if (!loads[task].has[p] && sample_has_prefix(size, &prompts[p])) {
                loads[task].has[p] = true;
                loads[task].distinct += prompts[p].length - gm_prefix_length(prompts[p].parent);
            }
        }
        cr_assert(loads[row].tokens <= shape->length && loads[last].tokens <= shape->length);
        cr_assert(loads[task].pairs <= shape->pairs);
        cr_assert(shape->head == 0 || loads[task].targets <= shape->head);
        cr_assert(shape->distinct == 0 || loads[task].distinct <= shape->distinct);
    }
}

/* Plans and checks the batches, and returns the cost of an epoch in operations. */
static double trial_run(void)
{
    double sum = 0;
    cr_assert_eq(gm_batching_choose(&t.request, &t.plan, NULL), GM_OK);
    cr_assert_eq(gm_batching_rows_assign(&t.request, EPOCHS, &t.plan, t.rows, NULL), GM_OK);
    cr_assert(t.plan.shards % t.request.shards == 0 && t.plan.shards <= t.request.shards_max);
    for (uint32_t epoch = 0; epoch < EPOCHS; epoch++)
        epoch_check(epoch);
    for (uint32_t i = 0; i < t.request.count; i++)
        sum += t.sizes[i].tokens;
    t.padding = 1 - sum / t.plan.steps / t.plan.shards / (double)gm_packed_x_words(&t.plan.shape);
    t.batch = (double)t.request.count / t.plan.steps;
    return gm_batching_flops(&t.plan, &t.request.costs);
}

/* Plans under job file versions 2 and 3, and returns how many times cheaper version 3 is. Its plan
   is left in `t`. */
static double version_3_cost_gain(void)
{
    packing_version_3_enable(false);
    const double before = trial_run();
    cr_assert(t.plan.shape.distinct == 0 && t.plan.pieces == 1);
    packing_version_3_enable(true);
    return before / trial_run();
}

static uint32_t step_of(uint32_t epoch, uint32_t sample)
{
    return row_of(epoch, sample, 0) / t.plan.shape.rows / t.plan.shards;
}

Test(batching, steps_have_the_batch_and_little_padding)
{
    for (uint32_t seed = 0; seed < 24; seed++) {
        const uint32_t batch = 4U << seed % 6;
        trial_begin(seed, batch);
        trial_run();
        const uint64_t tokens = gm_packed_x_words(&t.plan.shape);
        cr_assert_eq(t.plan.steps, (COUNT + batch - 1) / batch);
        cr_assert_le(t.padding, 0.05, "seed %u", seed);
        cr_assert(tokens <= 4300 && (tokens >= 2048 || t.plan.shards == 1));
        cr_assert_le(t.plan.shape.length, 1300);
        cr_assert(t.plan.shape.head > 0 && t.plan.shape.head < 0.7 * (double)tokens,
                  "seed %u: %u of %u", seed, t.plan.shape.head, (unsigned)tokens);
    }
}

Test(batching, company_is_random_even_if_the_file_is_sorted)
{
    double pairs = 0, again = 0, distance = 0, trend = 0;
    trial_begin(1, 8);
    for (uint32_t i = 0; i < COUNT; i++)
        t.sizes[i] = sample_size_make(80 + i / 4, 40 + i / 4);
    trial_run();
    for (uint32_t i = 0; i < COUNT; i++) {
        trend += (i / (double)COUNT - 0.5) * (step_of(0, i) / (double)t.plan.steps - 0.5);
        for (uint32_t j = 0; j < i; j++) {
            const bool together = step_of(0, i) == step_of(0, j);
            pairs += together;
            again += together && step_of(1, i) == step_of(1, j);
            distance += together ? i - j : 0;
        }
    }
    cr_assert_lt(again / pairs, 0.02);           /* Random batches would give 0.006. */
    cr_assert_gt(distance / pairs, 0.3 * COUNT); /* Random batches would give a third. */
    cr_assert_lt(fabs(12 * trend / COUNT), 0.1); /* the correlation of length and step */
}

Test(batching, a_long_sample_forces_full_steps_until_it_is_cut)
{
    trial_begin(2, 8);
    t.sizes[5] = sample_size_make(9000, 8000);
    t.sizes[7] = sample_size_make(3400, 3000);
    cr_assert_eq(gm_batching_seq_untruncated(&t.request, 8192), 3400);
    trial_run();
    cr_assert(t.batch > 35 && t.padding < 0.05);
    const uint32_t seq = gm_batching_seq_for_batch(&t.request);
    for (uint32_t i = 0; i < COUNT; i++)
        t.sizes[i] = gm_sample_size_truncate(t.sizes[i], seq);
    trial_run();
    cr_assert(seq > 1750 && t.batch == 8 && t.padding < 0.05);
}

Test(batching, the_head_runs_everywhere_if_skipping_saves_little)
{
    trial_begin(3, 8);
    t.request.costs.head /= 2;
    trial_run();
    cr_assert_eq(t.plan.shape.head, 0);
}

Test(batching, equal_samples_get_a_row_each)
{
    trial_begin(4, 10);
    for (uint32_t i = 0; i < COUNT; i++)
        t.sizes[i] = sample_size_make(1024, 1024);
    trial_run();
    cr_assert(t.padding == 0 && t.plan.shape.length == 1024 && t.plan.shards == 5);
}

Test(batching, any_sizes_fit)
{
    for (uint64_t state = 1, round = 0; round < 300; round++) {
        const uint32_t most = 1U << random_below(&state, 14);
        trial_begin(round, 1 + random_below(&state, 20));
        t.request.count = 1 + random_below(&state, 40);
        t.request.pairs = round % 2;
        t.request.shards = 1 + random_below(&state, 5);
        t.request.shards_max = round % 3 == 0 ? t.request.shards : 1024;
        for (uint32_t i = 0; i < t.request.count; i++) {
            const uint32_t tokens = 1 + random_below(&state, 1 + random_below(&state, most));
            t.sizes[i] = sample_size_make(tokens, 1 + random_below(&state, tokens));
        }
        trial_run();
    }
}

/* ---- version 3 ---- */

/* Makes samples like Banking77's: a short message after one of the first `kinds` system prompts. */
static void labeling_trial_begin(uint64_t seed, uint32_t batch, uint32_t kinds)
{
    trial_begin(seed, batch);
    for (uint32_t i = 0; i < COUNT; i++) {
        const struct gm_prefix *prompt = &prompts[random_below(&seed, kinds)];
        t.sizes[i] = sample_size_make(
            prompt->length + 15 + random_below(&seed, 1 + random_below(&seed, 70)), 6);
        t.sizes[i].prefix = prompt;
    }
}

Test(batching, a_system_prompt_is_computed_once_in_a_task)
{
    labeling_trial_begin(1, 8, 1);
    t.request.costs = LLAMA_8B;
    cr_assert_gt(version_3_cost_gain(), 5);
    cr_assert(t.batch == 8 && t.plan.shards == 1 && t.plan.shape.distinct < 500 + 8 * 36);
    labeling_trial_begin(1, 64, 1);
    t.request.count = 128;
    cr_assert_gt(version_3_cost_gain(), 3);
    cr_assert_le(gm_packed_x_words(&t.plan.shape), 20000);
}

Test(batching, samples_of_a_few_prompts_share_them_and_still_mix)
{
    double pairs = 0, alike = 0;
    labeling_trial_begin(2, 8, PROMPTS);
    cr_assert_gt(version_3_cost_gain(), 2);
    cr_assert_lt(t.plan.shape.distinct, 1100 + 8 * 36);
    for (uint32_t i = 0; i < COUNT; i++) {
        for (uint32_t j = 0; j < i; j++) {
            const bool together = step_of(0, i) == step_of(0, j);
            pairs += together;
            alike += together && t.sizes[i].prefix == t.sizes[j].prefix;
        }
    }
    cr_assert_lt(fabs(alike / pairs - 1.0 / PROMPTS), 0.06, "%g", alike / pairs);
}

Test(batching, sharing_has_to_save_15_percent)
{
    for (uint32_t prompt = 10; prompt <= 70; prompt += 10) {
        trial_begin(3, 8);
        t.request.pairs = true;
        t.request.costs = LLAMA_8B;
        t.request.count = 80;
        for (uint32_t i = 0; i < t.request.count; i++)
            t.sizes[i] = pair_size_make(prompt, 128 - prompt, 128 - prompt);
        const double gain = version_3_cost_gain();
        cr_assert_eq(t.plan.shape.distinct > 0, prompt > 40, "%u", prompt);
        cr_assert_ge(gain, prompt > 40 ? 1 / 0.85 : 1);
    }
}

Test(batching, ordinary_samples_cost_no_more_than_before)
{
    for (uint32_t seed = 0; seed < 6; seed++) {
        trial_begin(seed, 4U << seed);
        cr_assert_ge(version_3_cost_gain(), 0.99);
        cr_assert(t.plan.shape.distinct == 0 && t.batch <= 1.1 * t.request.batch);
    }
}

Test(batching, one_long_sample_does_not_make_a_step_one_row)
{
    uint64_t state = 1;
    trial_begin(4, 8);
    t.request.count = 301;
    t.request.costs = LLAMA_8B;
    for (uint32_t i = 0; i < 300; i++)
        t.sizes[i] = sample_size_make(1100 + random_below(&state, 2000), 1000);
    t.sizes[300] = sample_size_make(9000, 4000);
    cr_assert_gt(version_3_cost_gain(), 1.12);
    cr_assert(t.plan.shards == 2 && gm_packed_x_words(&t.plan.shape) < 9300);
    cr_assert(t.batch > 8 && t.batch <= 8.8);
}

Test(batching, the_sides_of_a_long_pair_lie_in_different_rows)
{
    for (uint32_t prompt = 20; prompt <= 400; prompt += 380) {
        uint64_t state = 1;
        trial_begin(5, 8);
        t.request.count = 300;
        t.request.pairs = true;
        t.request.costs = LLAMA_8B;
        for (uint32_t i = 0; i < 300; i++)
            t.sizes[i] =
                pair_size_make(1 + random_below(&state, 2 * prompt), 50 + random_below(&state, 600),
                               50 + random_below(&state, 600));
        t.sizes[7] = pair_size_make(10 * prompt, 6100 - 10 * prompt, 6000 - 10 * prompt);
        cr_assert_gt(version_3_cost_gain(), prompt == 20 ? 1.1 : 1.4);
        cr_assert_lt(t.plan.shape.length, 6400);
        cr_assert_neq(row_of(0, 7, 0), row_of(0, 7, 1));
    }
}

/* If the limit on the output head's positions were exactly the mean, half of all tasks would exceed
   it and keep swapping samples, and planning would take ten times as long. */
Test(batching, many_split_pairs_leave_the_head_a_little_slack)
{
    uint64_t state = 1;
    double targets = 0;
    trial_begin(6, 32);
    packing_version_3_enable(true);
    t.request.pairs = true;
    for (uint32_t i = 0; i < COUNT; i++) {
        t.sizes[i] = pair_size_make(1 + random_below(&state, 40),
                                    10 + random_below(&state, 1 + random_below(&state, 400)),
                                    10 + random_below(&state, 1 + random_below(&state, 400)));
        targets += t.sizes[i].targets;
    }
    trial_run();
    const double ratio = t.plan.shape.head / (targets / t.plan.steps / t.plan.shards);
    cr_assert(ratio > 1.019 && ratio < 1.03, "%g", ratio);
}

Test(batching, any_sizes_fit_in_version_3_too)
{
    const uint32_t rounds = gm_trials(300, 40, 20);
    uint32_t shared = 0;
    for (uint64_t state = 1, round = 0; round < rounds; round++) {
        const uint32_t most = 1U << random_below(&state, 14);
        trial_begin(round, 1 + random_below(&state, 20));
        packing_version_3_enable(true);
        t.request.count = 1 + random_below(&state, 40);
        t.request.pairs = round % 2;
        t.request.shards = 1 + random_below(&state, 5);
        t.request.shards_max = round % 3 == 0 ? t.request.shards : 1024;
        for (uint32_t i = 0; i < t.request.count; i++) {
            const uint32_t kind = random_below(&state, PROMPTS + 1),
                           own = random_below(&state, 1 + random_below(&state, most));
            const struct gm_prefix *prefix = kind < PROMPTS ? &prompts[kind] : NULL;
            const uint32_t tokens = prefix != NULL ? prefix->length + own : own + 1;
            t.sizes[i] = t.request.pairs
                             ? pair_size_make(tokens, 1 + random_below(&state, most), 1)
                             : sample_size_make(tokens, 1 + random_below(&state, tokens));
            t.sizes[i].prefix = prefix;
        }
        trial_run();
        shared += t.plan.shape.distinct > 0;
    }
    cr_assert(shared > rounds / 6 && shared < rounds - rounds / 6, "%u", shared);
}
