#include "training/trainer/compose/compose_classes.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/data/batching.h"
#include "training/job/feed.h"
#include "training/rollout/grpo_tasks.h"
#include "training/trainer/compose/compose_prompts.h"

typedef unsigned _BitInt(128) wide;

/* Returns the most FLOPs at which prefix sharing is worthwhile, for work that costs `flops` without
   it. */
static wide sharing_flops_max(wide flops)
{
    return flops * (100 - GM_SHARING_PERCENT) / 100;
}

static void class_add(struct gm_composed *out, struct gm_length_class entry,
                      struct gm_program *program)
{
    out->programs.classes[out->recipe.class_count] = program;
    out->recipe.classes[out->recipe.class_count++] = entry;
}

/* ---- the update's classes ---- */

/* Collects the sizes from which the classes' shapes are derived. If the job file sets the shards, a
   task may not grow beyond the size that they imply. */
static struct gm_grpo_sizes grpo_sizes_measure(const struct gm_composed *composed)
{
    const struct gm_job *job = composed->job;
    const struct gm_job_prompts *prompts = composed->prompts;
    const uint32_t seq = composed->recipe.tokens_per_sample;
    const uint32_t task_tokens = (uint32_t)gm_u64_min(
        (uint64_t)gm_feed_task_rows(&composed->recipe) * seq, GM_FEED_BYTES_MAX);
    struct gm_grpo_sizes sizes = {.seq = seq,
                                  .batch = (uint32_t)job->train.batch,
                                  .shards = (uint32_t)job->train.shards,
                                  .group = (uint32_t)job->grpo.answers,
                                  .answer_max = (uint32_t)gm_u64_min(job->grpo.tokens, seq),
                                  .prompt_usual = prompts->split.usual,
                                  .prompt_max = prompts->split.longest,
                                  .prompt_common = UINT32_MAX,
                                  .task_tokens = task_tokens,
                                  .task_tokens_max = (uint32_t)gm_u64_max(
                                      task_tokens, job->train.shards_open ? GM_TASK_TOKENS : 0)};
    const uint32_t *first = NULL;
    uint64_t tokens = 0;
    for (size_t i = 0; i < prompts->split.training_count; i++) {
        const struct gm_decode_request prompt =
            gm_prompts_request(&prompts->read, prompts->split.indices[i], 1, 0, 1);
        first = i == 0 ? prompt.tokens : first;
        tokens += prompt.count;
        sizes.prompt_mean = (uint32_t)(tokens / (i + 1));
        sizes.prompt_common =
            gm_grpo_common_prefix_length(first, sizes.prompt_common, prompt.tokens, prompt.count);
    }
    return sizes;
}

static bool has_shape(const struct gm_recipe *recipe, const struct gm_packed_shape *shape)
{
    for (uint32_t i = 0; i < recipe->class_count; i++) {
        if (memcmp(&recipe->classes[i].shape, shape, sizeof *shape) == 0)
            return true;
    }
    return false;
}

/* Returns how many shards of the newest class fit into a feed, the data that a buyer uploads for
   one step. The limit also applies to local jobs, since where a job runs must not change its
   weights. */
static uint64_t shards_per_feed_max(const struct gm_recipe *recipe)
{
    const struct gm_feed plain = {.shard_count = recipe->shard_count,
                                  .rollout_count = recipe->shard_count},
                         one = {.shard_count = 1, .shard_class = recipe->class_count};
    const uint64_t prompts_bytes = gm_feed_prompts_bytes(recipe, &plain);
    const uint64_t all_bytes =
        gm_u64_max(gm_feed_rows_bytes(recipe, &plain) + prompts_bytes, GM_FEED_BYTES_MAX);
    return (all_bytes - prompts_bytes) / gm_feed_rows_bytes(recipe, &one);
}

/* Adds the shape as a length class if it saves enough FLOPs on the completions that it is made
   for. */
static enum gm_status class_add_if_cheaper(struct gm_composed *out,
                                           const struct gm_grpo_shape *shape, uint32_t task_tokens,
                                           struct gm_error *err)
{
    struct gm_recipe *recipe = &out->recipe;
    const struct gm_program *plain = out->programs.gradient;
    struct gm_program *program;
    GM_TRY(gm_train_shared_program(out->model, out->job->grpo.temperature, &shape->packed, &program,
                                   err));
    gm_program_profile_set(program, recipe->profile);
    class_add(out, (struct gm_length_class){.shape = shape->packed}, program);
    struct gm_length_class *entry = &recipe->classes[recipe->class_count - 1];
    entry->shards_max = (uint32_t)gm_u64_min(gm_feed_shards_max(recipe, plain, program),
                                             shards_per_feed_max(recipe));
    if (entry->shards_max == 0 ||
        gm_program_flops(program) >
            sharing_flops_max((wide)gm_program_flops(plain) * shape->tokens / task_tokens)) {
        gm_program_free(program);
        *entry = (struct gm_length_class){.shards_max = 0};
        out->programs.classes[--recipe->class_count] = NULL;
    }
    return GM_OK;
}

static enum gm_status update_classes_add(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_grpo_sizes sizes = grpo_sizes_measure(out);
    for (uint32_t number = 0; number < GM_GRPO_SHAPES; number++) {
        const struct gm_grpo_shape shape = gm_grpo_shape_make(&sizes, number);
        if (!has_shape(&out->recipe, &shape.packed))
            GM_TRY(class_add_if_cheaper(out, &shape, sizes.task_tokens, err));
    }
    return GM_OK;
}

/* ---- the rollout tasks' classes ---- */

enum {
    CHECK_CLASSES = GM_RECIPE_CLASSES_MAX - GM_GRPO_SHAPES,
    CHECK_LENGTH_MIN = 16,
    CHECK_ROWS_MAX = 256, /* A class has a node for each row, and audits open a tile of each. */
};

/* Returns the next class length in 16, 24, 32, 48, 64, ..., or with `coarse` the next power of two.
   The lengths do not depend on the job's token limit, so neither does the pay for a shorter
   completion. */
static uint64_t next_class_length(uint64_t length, bool coarse)
{
    return coarse ? 2 * length : length % 3 == 0 ? length / 3 * 4 : length / 2 * 3;
}

/* Counts the class lengths that can hold the shortest prompt and are below `seq`, and writes as
   many of the longest as fit into `out`. */
static uint32_t lengths_list(uint32_t shortest_prompt, uint32_t seq, bool coarse,
                             uint32_t out[static CHECK_CLASSES])
{
    uint32_t count = 0;
    for (uint64_t length = CHECK_LENGTH_MIN; length < seq;
         length = next_class_length(length, coarse)) {
        if (length >= shortest_prompt)
            out[count++ % CHECK_CLASSES] = (uint32_t)length;
    }
    return count;
}

static enum gm_status rollout_classes_add(struct gm_composed *out, struct gm_error *err)
{
    const struct gm_job *job = out->job;
    const struct gm_prompt_split *split = &out->prompts->split;
    const struct gm_rollout_sampling sampling = {job->train.seed, (float)job->grpo.temperature,
                                                 (uint32_t)job->grpo.tokens};
    const uint32_t rows = gm_feed_task_rows(&out->recipe), seq = out->recipe.tokens_per_sample;
    uint32_t shortest = UINT32_MAX, lengths[CHECK_CLASSES];
    for (size_t i = 0; i < split->training_count + split->validation_count; i++)
        shortest = (uint32_t)gm_u64_min(
            shortest, gm_prompts_at(&out->prompts->read, split->indices[i])->count);
    uint32_t count = lengths_list(shortest, seq, false, lengths);
    if (count > CHECK_CLASSES)
        count = lengths_list(shortest, seq, true, lengths);
    for (uint32_t i = 0; i < gm_u64_min(count, CHECK_CLASSES); i++) {
        struct gm_program *program;
        GM_TRY(gm_train_short_rollout_program(out->model, &sampling, rows, seq, lengths[i],
                                              &program, err));
        gm_program_profile_set(program, out->recipe.profile);
        /* A class whose rows are hardly shorter saves less than slicing the prompts costs. */
        if (gm_program_flops(program) < gm_program_flops(out->programs.evaluate))
            class_add(out, (struct gm_length_class){.shape = {.rows = rows, .length = lengths[i]}},
                      program);
        else
            gm_program_free(program);
    }
    return GM_OK;
}

enum gm_status gm_compose_classes(struct gm_composed *out, struct gm_error *err)
{
    if (!out->job->grpo.only_answers)
        GM_TRY(update_classes_add(out, err));
    return out->recipe.fed && gm_feed_task_rows(&out->recipe) <= CHECK_ROWS_MAX
               ? rollout_classes_add(out, err)
               : GM_OK;
}

/* ---- the rows of an update ---- */

/* Replaces the feed's full-length shards by those of the cheapest length class, if that saves
   enough. It never uses more shards, since each one's gradient has to be added up. */
static enum gm_status class_choose(const struct gm_composed *composed,
                                   const struct gm_rollouts *rollouts, struct gm_feed *feed,
                                   struct gm_error *err)
{
    const uint32_t plain_count = feed->shard_count;
    wide least =
        sharing_flops_max((wide)gm_program_flops(composed->programs.gradient) * plain_count);
    for (uint32_t i = 0; i < composed->recipe.class_count; i++) {
        const struct gm_length_class *entry = &composed->recipe.classes[i];
        uint32_t count = 0;
        if (gm_length_class_trains(entry))
            GM_TRY(gm_grpo_tasks_make(rollouts, &entry->shape, &count, NULL, err));
        const wide flops = (wide)gm_program_flops(composed->programs.classes[i]) * count;
        if (count > 0 && count <= gm_u64_min(plain_count, entry->shards_max) && flops < least) {
            least = flops;
            feed->shard_count = count;
            feed->shard_class = i + 1;
        }
    }
    return GM_OK;
}

static enum gm_status rows_append(const struct gm_composed *composed,
                                  const struct gm_rollouts *rollouts,
                                  const struct gm_grpo_rows *plain, struct gm_feed *feed,
                                  struct gm_buf *out, struct gm_error *err)
{
    const struct gm_recipe *recipe = &composed->recipe;
    const void *const fields[GM_FEED_ROW_FIELDS] = {plain->x, plain->y, plain->weights};
    feed->shard_count = plain->count / gm_feed_task_rows(recipe);
    feed->shard_class = 0;
    GM_TRY(class_choose(composed, rollouts, feed, err));
    if (feed->shard_class > 0)
        return gm_grpo_tasks_make(rollouts, &recipe->classes[feed->shard_class - 1].shape,
                                  &feed->shard_count, out, err);
    for (size_t i = 0; i < GM_FEED_ROW_FIELDS; i++)
        gm_buf_append(out, fields[i],
                      (size_t)plain->count * recipe->tokens_per_sample * sizeof(uint32_t));
    return out->status == GM_OK ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

enum gm_status gm_composed_rows_make(const struct gm_composed *composed,
                                     const struct gm_rollouts *rollouts, struct gm_feed *feed,
                                     struct gm_buf *out, struct gm_error *err)
{
    const struct gm_recipe *recipe = &composed->recipe;
    struct gm_grpo_rows plain;
    enum gm_status status = gm_grpo_rows_make(rollouts, recipe->tokens_per_sample,
                                              gm_feed_task_rows(recipe), &plain, err);
    if (status == GM_OK)
        status = rows_append(composed, rollouts, &plain, feed, out, err);
    gm_grpo_rows_fini(&plain);
    return status;
}
