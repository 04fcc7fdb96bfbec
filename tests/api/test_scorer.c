/* A sequence has the same score, to the bit, whether it shares a prefix with others or not. */
#include "gm_test.h"

#include <string.h>

#include "../training/model/families.h"
#include "../training/model/run.h"
#include "backends/registry.h"
#include "features/eval/scorer.h"
#include "foundations/base/mem.h"

enum { SEQUENCES = 24, VOCAB = 17 };

static const atomic_bool never;
static enum gm_profile profile = GM_PROFILE_EXACT;

static struct gm_buffer *random_weight_new(struct gm_device *device, const struct gm_param *param,
                                           uint32_t *state)
{
    const uint64_t count = gm_tensor_count(&param->desc);
    float *values = gm_mem_new(count, sizeof *values);
    struct gm_buffer *buffer;
    for (uint64_t i = 0; i < count; i++) {
        *state = *state * 1664525 + 1013904223;
        values[i] = (float)(*state >> 16) / 65536 - 0.5F;
    }
    cr_assert_eq(device->ops->buffer_new(device, count * sizeof *values, &buffer, NULL), GM_OK);
    cr_assert_eq(device->ops->write(buffer, 0, values, count * sizeof *values, NULL), GM_OK);
    gm_mem_free(values);
    return buffer;
}

static struct gm_scoring scoring_open(const char *config, uint64_t memory_bytes)
{
    const struct gm_bytes text = {(const uint8_t *)config, strlen(config)};
    const struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = memory_bytes};
    struct gm_scoring scoring = {.profile = profile, .stop = &never};
    struct gm_model *model;
    struct gm_json *doc;
    uint32_t state = 1;
    cr_assert_eq(gm_device_open("cpu", &options, &scoring.device, NULL), GM_OK);
    cr_assert_eq(gm_json_parse("config", text, &doc, NULL), GM_OK);
    cr_assert_eq(gm_model_new(doc, true, &model, NULL), GM_OK);
    gm_json_free(doc);
    struct gm_buffer **weights = gm_mem_new(model->param_count, sizeof(struct gm_buffer *));
    for (uint32_t i = 0; i < model->param_count; i++)
        weights[i] = random_weight_new(scoring.device, &model->params[i], &state);
    scoring.model = model;
    scoring.weights = weights;
    return scoring;
}

static void scoring_close(struct gm_scoring *scoring)
{
    for (uint32_t i = 0; i < scoring->model->param_count; i++)
        scoring->device->ops->buffer_free(scoring->weights[i]);
    gm_mem_free((void *)scoring->weights);
    gm_model_free((struct gm_model *)scoring->model);
    run_device_close(scoring->device);
}

/* Queues test sequence `number`. The sequences alternate between two prefixes, and branch twice
   after them. Some are equal, some are a prefix of another, and some count their prefix in the
   loss. */
static void sequence_add(struct gm_scorer *scorer, uint32_t number, uint32_t prefix,
                         struct gm_score *score)
{
    struct gm_sample_tokens tokens;
    const uint32_t length = prefix + 2 + number % 5;
    gm_sample_tokens_init(&tokens);
    for (uint32_t i = 0; i < length; i++) {
        const uint32_t branch = i < prefix ? number % 2 : i < prefix + 2 ? number % 4 : number % 20;
        gm_sample_tokens_add(&tokens, (i * i + branch) % VOCAB, i > prefix || number % 11 == 0);
    }
    cr_assert_eq(gm_scorer_add(scorer, &tokens, 0, length, score, NULL), GM_OK);
    gm_sample_tokens_fini(&tokens);
}

static void queued_sequences_score(struct gm_scorer *scorer)
{
    struct gm_error err = {0};
    while (scorer->count > 0)
        run_check(gm_scorer_step(scorer, &err), &err);
}

/* Checks that sequences score the same together as alone. Returns the scorer that had them
   together, so that the caller can check its counters. */
static struct gm_scorer scores_compare(const char *config, uint32_t prefix, uint64_t memory_bytes)
{
    struct gm_scoring scoring = scoring_open(config, memory_bytes);
    struct gm_score together[SEQUENCES] = {{0}};
    struct gm_scorer scorer;
    gm_scorer_init(&scorer, &scoring);
    for (uint32_t i = 0; i < SEQUENCES; i++)
        sequence_add(&scorer, i, prefix, &together[i]);
    queued_sequences_score(&scorer);
    const struct gm_scorer counts = scorer;
    for (uint32_t i = 0; i < SEQUENCES; i++) {
        struct gm_score alone = {0};
        sequence_add(&scorer, i, prefix, &alone);
        queued_sequences_score(&scorer);
        cr_assert(alone.loss > 0 && alone.loss == together[i].loss, "%s: sequence %u: %a, not %a",
                  config, i, together[i].loss, alone.loss);
        cr_assert(alone.targets == together[i].targets && alone.right == together[i].right);
    }
    gm_scorer_fini(&scorer);
    scoring_close(&scoring);
    return counts;
}

Test(scorer, every_family_computes_a_prefix_once_and_keeps_its_losses)
{
    enum { PREFIX = 14, OWN_MAX = 5 };
    for (size_t i = 0; i < FAMILY_CONFIGS; i++)
        cr_assert_leq(scores_compare(family_configs[i], PREFIX, 0).computed_tokens,
                      2 * PREFIX + SEQUENCES * OWN_MAX);
}

Test(scorer, a_prefix_that_is_longer_than_a_row_is_still_shared)
{
    enum { PREFIX = 1100 };
    cr_assert_lt(
        scores_compare(FAMILY("mistral", ",\"sliding_window\":64"), PREFIX, 0).computed_tokens,
        SEQUENCES * PREFIX / 3);
}

Test(scorer, a_small_device_gets_shorter_rows)
{
    const char *config = FAMILY("qwen3", "");
    cr_assert_lt(scores_compare(config, 200, 2 << 20).row_tokens_max,
                 scores_compare(config, 200, 0).row_tokens_max);
}

Test(scorer, tensor_cores_keep_their_losses_too)
{
    profile = GM_PROFILE_TENSOR24;
    cr_assert_lt(scores_compare(FAMILY("qwen3", ""), 14, 0).computed_tokens, SEQUENCES * 14);
    profile = GM_PROFILE_EXACT;
}
