#include "training/job/feed.h"

#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/tile.h"
#include "kernels/num/prompt_row.h"

/* Decoding is limited by memory bandwidth. It takes about as long as the forward pass for answers
   of up to this many tokens, and proportionally longer beyond that, where it mostly reads the KV
   cache. */
enum { DECODE_TOKENS = 1024 };
/* Under GM_TARIFF_ANSWERS, decoding is paid in tokens of the forward pass. On a GPU, one decoding
   pass through the weights takes as long as this many tokens, and reading DECODE_TOKENS attention
   keys takes as long as one token. */
enum { PASS_TOKENS = 64 };

/* The replay rate is this factor above the rate at which a cheater breaks even, because not every
   replay that is drawn is run. */
static const double REPLAY_MARGIN = 1.25;

typedef unsigned _BitInt(128) wide;

/* ---- encoding and checking a feed ---- */

bool gm_feed_equal(const struct gm_feed *a, const struct gm_feed *b)
{
    return a->update_count == b->update_count && a->shard_count == b->shard_count &&
           a->shard_class == b->shard_class && a->rollout_count == b->rollout_count &&
           gm_hash_equal(&a->rows, &b->rows) && gm_hash_equal(&a->prompts, &b->prompts);
}

void gm_feed_store(const struct gm_feed *feed, uint8_t out[static GM_FEED_ENCODED_BYTES])
{
    gm_store_u32(out, feed->update_count);
    gm_store_u32(out + 4, feed->shard_count | feed->shard_class << 16);
    gm_store_u32(out + 8, feed->rollout_count);
    memcpy(out + 12, feed->rows.bytes, GM_HASH_SIZE);
    memcpy(out + 12 + GM_HASH_SIZE, feed->prompts.bytes, GM_HASH_SIZE);
}

struct gm_feed gm_feed_load(const uint8_t bytes[static GM_FEED_ENCODED_BYTES])
{
    struct gm_feed feed = {.update_count = gm_load_u32(bytes),
                           .shard_count = gm_load_u32(bytes + 4) & UINT16_MAX,
                           .shard_class = gm_load_u32(bytes + 4) >> 16,
                           .rollout_count = gm_load_u32(bytes + 8)};
    memcpy(feed.rows.bytes, bytes + 12, GM_HASH_SIZE);
    memcpy(feed.prompts.bytes, bytes + 12 + GM_HASH_SIZE, GM_HASH_SIZE);
    return feed;
}

struct gm_feed gm_feed_largest(const struct gm_recipe *recipe)
{
    return (struct gm_feed){.shard_count =
                                recipe->fed == GM_FED_ROWS_AND_PROMPTS ? recipe->shard_count : 0,
                            .rollout_count = recipe->shard_count};
}

enum gm_status gm_feed_check(const struct gm_recipe *recipe, const struct gm_feed *feed,
                             struct gm_error *err)
{
    static const struct gm_hash none;
    struct gm_feed most = gm_feed_largest(recipe);
    if (feed->shard_class > recipe->class_count ||
        (feed->shard_class > 0 && feed->shard_count == 0))
        return gm_error_set(err, GM_INVALID,
                            "the job has no feed of length class %u with %u shards",
                            feed->shard_class, feed->shard_count);
    if (feed->shard_class > 0)
        most.shard_count = recipe->classes[feed->shard_class - 1].shards_max;
    if (!gm_feed_exists(feed) || feed->shard_count > most.shard_count ||
        feed->rollout_count > most.rollout_count)
        return gm_error_set(err, GM_INVALID,
                            "a feed of %u shards and %u rollout tasks: the job takes at most %u "
                            "and %u, and at least one task",
                            feed->shard_count, feed->rollout_count, most.shard_count,
                            most.rollout_count);
    if (gm_hash_equal(&feed->rows, &none) != (feed->shard_count == 0) ||
        gm_hash_equal(&feed->prompts, &none) != (feed->rollout_count == 0))
        return gm_error_set(err, GM_INVALID,
                            "a feed must name the blobs of its tasks, and no others");
    return GM_OK;
}

/* ---- the recipe and blob sizes of a feed's step ---- */

uint32_t gm_feed_task_rows(const struct gm_recipe *recipe)
{
    return recipe->samples_per_step / recipe->shard_count;
}

/* Returns the slice of one field (x, y or weights) in the feed's blob of rows. The blob stores the
   fields one after another, in rows of equal width. */
static struct gm_slice rows_slice(const struct gm_recipe *recipe, const struct gm_feed *feed,
                                  uint32_t field, enum gm_dtype dtype)
{
    const uint64_t rows = gm_feed_task_rows(recipe), tasks = feed->shard_count;
    uint64_t width = recipe->tokens_per_sample, counts[GM_FEED_ROW_FIELDS] = {rows, rows, rows};
    if (feed->shard_class > 0) {
        const struct gm_packed_shape *shape = &recipe->classes[feed->shard_class - 1].shape;
        width = GM_PACKED_BLOCK;
        counts[0] = gm_packed_x_words(shape) / width;
        counts[1] = gm_packed_y_word_count(shape) / width;
        counts[2] = shape->head / width;
    }
    const uint64_t starts[] = {0, counts[0], counts[0] + counts[1]};
    const uint64_t dims[] = {tasks * (starts[2] + counts[2]), width};
    return (struct gm_slice){.kind = GM_SLICE_ROWS,
                             .root = feed->rows,
                             .desc = gm_tensor_desc_make(dtype, 2, dims),
                             .samples_first = tasks * starts[field],
                             .samples_total = tasks * counts[field],
                             .count = counts[field]};
}

static struct gm_slice prompts_slice(const struct gm_recipe *recipe, const struct gm_feed *feed)
{
    const uint64_t dims[] = {(uint64_t)feed->rollout_count * gm_feed_task_rows(recipe),
                             (uint64_t)GM_PROMPT_HEAD + recipe->tokens_per_sample + 1};
    return (struct gm_slice){.kind = GM_SLICE_ROWS,
                             .root = feed->prompts,
                             .desc = gm_tensor_desc_make(GM_DTYPE_U32, 2, dims),
                             .samples_total = dims[0],
                             .count = gm_feed_task_rows(recipe)};
}

struct gm_recipe gm_feed_rows_recipe(const struct gm_recipe *recipe, const struct gm_feed *feed)
{
    struct gm_recipe step = *recipe;
    step.feed = *feed;
    step.shard_count = feed->shard_count;
    step.samples_per_step = feed->shard_count * gm_feed_task_rows(recipe);
    step.train[0] = rows_slice(recipe, feed, 0, GM_DTYPE_U32);
    step.train[1] = rows_slice(recipe, feed, 1, GM_DTYPE_U32);
    step.token_weights = rows_slice(recipe, feed, 2, GM_DTYPE_F32);
    return step;
}

struct gm_recipe gm_feed_recipe(const struct gm_recipe *recipe, const struct gm_feed *feed)
{
    if (recipe->fed == GM_FED_NOTHING)
        return *recipe;
    struct gm_recipe step = gm_feed_rows_recipe(recipe, feed);
    step.evaluate[0] = prompts_slice(recipe, feed);
    return step;
}

uint64_t gm_feed_rows_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed)
{
    const struct gm_slice slice = rows_slice(recipe, feed, 0, GM_DTYPE_U32);
    return slice.desc.dims[0] * slice.desc.dims[1] * sizeof(uint32_t);
}

uint64_t gm_feed_prompts_bytes(const struct gm_recipe *recipe, const struct gm_feed *feed)
{
    const struct gm_slice slice = prompts_slice(recipe, feed);
    return slice.desc.dims[0] * slice.desc.dims[1] * sizeof(uint32_t);
}

uint64_t gm_feed_bytes_max(const struct gm_recipe *recipe)
{
    const struct gm_feed largest = gm_feed_largest(recipe);
    uint64_t bytes = gm_feed_rows_bytes(recipe, &largest);
    for (uint32_t i = 0; i < recipe->class_count; i++) {
        const struct gm_feed feed = {.shard_count = recipe->classes[i].shards_max,
                                     .shard_class = i + 1};
        bytes = gm_u64_max(bytes, gm_feed_rows_bytes(recipe, &feed));
    }
    return bytes + gm_feed_prompts_bytes(recipe, &largest);
}

uint64_t gm_feed_output_bytes(const struct gm_recipe *step)
{
    const uint64_t bytes = step->evaluate[0].count * step->tokens_per_sample * sizeof(uint32_t);
    return (bytes + GM_TILE_BYTES - 1) / GM_TILE_BYTES * GM_TILE_BYTES;
}

uint64_t gm_feed_answers_bytes(const struct gm_recipe *step)
{
    return (uint64_t)step->feed.rollout_count * GM_ROLLOUT_SHOWN * gm_feed_output_bytes(step);
}

uint64_t gm_feed_output_at(const struct gm_recipe *step, uint32_t task, uint32_t output)
{
    return ((uint64_t)task * GM_ROLLOUT_SHOWN + output) * gm_feed_output_bytes(step);
}

const struct gm_node *gm_feed_node(const struct gm_program *rollout, enum gm_op op)
{
    for (uint32_t i = 0; i < rollout->node_count; i++) {
        if (rollout->nodes[i].op == op)
            return &rollout->nodes[i];
    }
    return NULL;
}

/* ---- pay ---- */

static uint64_t clamp_to_u64(wide value)
{
    return value > UINT64_MAX ? UINT64_MAX : (uint64_t)value;
}

uint32_t gm_feed_shards_max(const struct gm_recipe *recipe, const struct gm_program *gradient,
                            const struct gm_program *program)
{
    const wide all = (wide)gm_program_flops(gradient) * recipe->shard_count;
    return (uint32_t)gm_u64_min(recipe->shard_count,
                                clamp_to_u64(all / gm_u64_max(1, gm_program_flops(program))));
}

struct gm_feed_cost gm_feed_cost_compute(const struct gm_recipe *recipe,
                                         const struct gm_recipe_programs *programs)
{
    const uint64_t rollout = gm_program_flops(programs->evaluate);
    const uint64_t tokens = gm_u64_min(
        gm_feed_node(programs->evaluate, GM_OP_ANSWER_ROWS)->attrs[1], recipe->tokens_per_sample);
    const uint64_t sum = programs->reduce[2] != NULL ? gm_program_flops(programs->reduce[2]) : 0;
    struct gm_feed_cost cost = {
        .shard_flops = clamp_to_u64((wide)gm_program_flops(programs->gradient) + sum),
        .update_flops = gm_program_flops(programs->update),
        .rollout_flops = rollout,
        .decode_flops =
            tokens == 0
                ? 0
                : clamp_to_u64((wide)rollout * gm_u64_max(tokens, DECODE_TOKENS) / DECODE_TOKENS)};
    for (uint32_t i = 0; i < recipe->class_count; i++) {
        const struct gm_length_class *entry = &recipe->classes[i];
        const wide flops = gm_program_flops(programs->classes[i]);
        cost.classes[1 + i] =
            (struct gm_class_cost){clamp_to_u64(flops + (gm_length_class_trains(entry) ? sum : 0)),
                                   gm_packed_x_words(&entry->shape)};
    }
    cost.classes[0].flops = rollout;
    if (recipe->tariff == GM_TARIFF_ANSWERS)
        cost.classes[0].tokens = (uint64_t)gm_feed_task_rows(recipe) * recipe->tokens_per_sample;
    return cost;
}

/* Returns the pay for decoding a step's answers. A token is worth what the step's own rollout tasks
   spend on one. Since those tasks must confirm the answers, a buyer cannot lower the pay with a
   cheap program that never runs. */
static wide decoding_flops(const struct gm_feed_cost *cost, const struct gm_feed *feed,
                           wide check_flops, uint64_t check_tokens)
{
    const wide most = (wide)cost->decode_flops * feed->rollout_count;
    if (feed->lengths == NULL || check_tokens == 0)
        return most;
    const struct gm_decoding_counts counts = gm_lengths_decoding_counts(feed->lengths);
    const uint64_t tokens =
        (uint64_t)PASS_TOKENS * counts.passes + counts.tokens + counts.keys / DECODE_TOKENS;
    const wide flops = (wide)clamp_to_u64(check_flops / check_tokens) * tokens;
    return flops < most ? flops : most;
}

uint64_t gm_feed_flops(const struct gm_feed_cost *cost, const struct gm_feed *feed, bool decodes)
{
    const wide shard =
        feed->shard_class > 0 ? cost->classes[feed->shard_class].flops : cost->shard_flops;
    wide check_flops = 0;
    uint64_t check_tokens = 0;
    for (uint32_t task = 0; task < feed->rollout_count; task++) {
        check_flops += cost->classes[gm_lengths_class(feed, task)].flops;
        check_tokens += cost->classes[gm_lengths_class(feed, task)].tokens;
    }
    return clamp_to_u64(shard * feed->shard_count +
                        (feed->shard_count > 0 ? cost->update_flops : 0) + check_flops +
                        (decodes ? decoding_flops(cost, feed, check_flops, check_tokens) : 0));
}

uint64_t gm_feed_least_flops(const struct gm_recipe *recipe, const struct gm_feed_cost *cost)
{
    uint64_t least = cost->rollout_flops;
    for (uint32_t i = 0; i < recipe->class_count; i++) {
        if (!gm_length_class_trains(&recipe->classes[i]))
            least = gm_u64_min(least, cost->classes[1 + i].flops);
    }
    return clamp_to_u64((wide)least * recipe->shard_count);
}

uint32_t gm_feed_replay_ppm(uint64_t decode_flops, uint64_t segment_flops)
{
    const double even = decode_flops == 0 ? 0 : (double)decode_flops / (double)segment_flops;
    return (uint32_t)ceil(fmin(1, REPLAY_MARGIN * even) * GM_PPM);
}

double gm_feed_verification_flops(const struct gm_recipe *recipe, const struct gm_feed_cost *cost)
{
    const struct gm_feed largest = gm_feed_largest(recipe);
    const uint64_t first = gm_feed_flops(cost, &largest, true),
                   second = gm_feed_flops(cost, &largest, false);
    const uint64_t ppm = gm_u64_max(recipe->replay_ppm + recipe->replicate_ppm,
                                    gm_feed_replay_ppm(first - second, first));
    return (double)second * (double)gm_u64_min(ppm, GM_PPM) / GM_PPM;
}
