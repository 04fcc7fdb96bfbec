/* Which samples share a step. tests/cli/version_2.py trains on them. */
#include "data/batching.h"
#include "gm_test.h"

#include <math.h>

enum { COUNT = 1200, EPOCHS = 3, ROWS_MAX = 8 * COUNT };

static const struct gm_batching_costs SMOLLM2 = {460000000, 121000, 114000000};

struct trial {
    struct gm_sample_size sizes[COUNT];
    struct gm_batching_request request;
    struct gm_batching plan;
    uint32_t rows[EPOCHS * COUNT];
    double padding, batch;
};
static struct trial t;

static uint32_t below(uint64_t *state, uint32_t limit)
{
    *state = *state * 2862933555777941757U + 3037000493U;
    return (uint32_t)(*state >> 33) % limit;
}

/* As in GSM8K: 220 tokens on average and up to 550, of which 60 % are learned. */
static void trial_begin(uint64_t seed, uint32_t batch)
{
    t.request = (struct gm_batching_request){t.sizes, COUNT, false, batch, 1, 1024, seed, SMOLLM2};
    for (uint32_t i = 0; i < COUNT; i++) {
        const uint32_t targets = 40 + below(&seed, 1 + below(&seed, 360));
        const uint32_t tokens = targets + 40 + below(&seed, 110);
        t.sizes[i] = (struct gm_sample_size){tokens, targets, tokens};
    }
}

/* Every sample has one row in each epoch, so it is enough that all of them fit. */
static void trial_run(void)
{
    const struct gm_packed_shape *shape = &t.plan.shape;
    const uint32_t count = t.request.count;
    double sum = 0;
    cr_assert_eq(gm_batching_choose(&t.request, &t.plan, NULL), GM_OK);
    cr_assert_eq(gm_batching_place(&t.request, EPOCHS, &t.plan, t.rows, NULL), GM_OK);
    const uint32_t rows = t.plan.steps * t.plan.shards * shape->rows;
    cr_assert(t.plan.shards % t.request.shards == 0 && t.plan.shards <= t.request.shards_max);
    for (uint32_t epoch = 0; epoch < EPOCHS; epoch++) {
        uint32_t tokens[ROWS_MAX] = {0}, targets[ROWS_MAX] = {0}, pairs[ROWS_MAX] = {0};
        for (uint32_t i = 0; i < count; i++) {
            const uint32_t row = t.rows[epoch * count + i], task = row / shape->rows;
            cr_assert_lt(row, rows);
            tokens[row] += t.sizes[i].tokens;
            targets[task] += t.sizes[i].targets;
            pairs[task] += t.request.pairs;
            cr_assert(tokens[row] <= shape->length && pairs[task] <= shape->pairs);
            cr_assert(shape->head == 0 || targets[task] <= shape->head);
            sum += t.sizes[i].tokens;
        }
    }
    t.padding = 1 - sum / EPOCHS / rows / shape->length;
    t.batch = (double)count / t.plan.steps;
}

static uint32_t step_of(uint32_t epoch, uint32_t sample)
{
    return t.rows[epoch * COUNT + sample] / t.plan.shape.rows / t.plan.shards;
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
        t.sizes[i] = (struct gm_sample_size){80 + i / 4, 40 + i / 4, 80 + i / 4};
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
    cr_assert_lt(again / pairs, 0.02);           /* chance gives 0.006 */
    cr_assert_gt(distance / pairs, 0.3 * COUNT); /* chance gives a third */
    cr_assert_lt(fabs(12 * trend / COUNT), 0.1); /* the correlation of length and step */
}

Test(batching, a_long_sample_forces_full_steps_until_it_is_cut)
{
    trial_begin(2, 8);
    t.sizes[5] = (struct gm_sample_size){9000, 8000, 9000};
    t.sizes[7] = (struct gm_sample_size){3400, 3000, 3400};
    cr_assert_eq(gm_batching_seq_whole(&t.request, 8192), 3400);
    trial_run();
    cr_assert(t.batch > 35 && t.padding < 0.05);
    const uint32_t seq = gm_batching_seq_for_batch(&t.request);
    for (uint32_t i = 0; i < COUNT; i++)
        t.sizes[i] = gm_sample_size_cut(t.sizes[i], seq);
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
        t.sizes[i] = (struct gm_sample_size){1024, 1024, 1024};
    trial_run();
    cr_assert(t.padding == 0 && t.plan.shape.length == 1024 && t.plan.shards == 5);
}

Test(batching, any_sizes_fit)
{
    for (uint64_t state = 1, round = 0; round < 300; round++) {
        const uint32_t most = 1U << below(&state, 14);
        trial_begin(round, 1 + below(&state, 20));
        t.request.count = 1 + below(&state, 40);
        t.request.pairs = round % 2;
        t.request.shards = 1 + below(&state, 5);
        t.request.shards_max = round % 3 == 0 ? t.request.shards : 1024;
        for (uint32_t i = 0; i < t.request.count; i++) {
            const uint32_t tokens = 1 + below(&state, 1 + below(&state, most));
            t.sizes[i] = (struct gm_sample_size){tokens, 1 + below(&state, tokens), tokens};
        }
        trial_run();
    }
}
