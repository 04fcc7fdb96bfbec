#include "training/rollout/grpo_tasks.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "training/data/batching.h"

enum {
    WORD_BYTES = 4,
    OPEN_TASKS = 16, /* Only the newest tasks take more answers, which keeps packing linear. */
    /* A step is split into at least this many tasks if possible, since the last task is half
       empty. */
    STEP_TASKS = 4,
};

/* ---- shapes ---- */

/* Each shape is designed for a longest and a mean answer length, in 64ths of the token limit. The
   first SHAPES_FOR_ALL shapes hold any prompt with its longest answer, and the others only prompts
   of usual length. */
enum { PARTS = 64, SHAPES_FOR_ALL = 2 };
static const struct {
    uint32_t longest, mean;
} LENGTHS[GM_GRPO_SHAPES] = {{64, 64}, {64, 40}, {64, 27}, {64, 19},
                             {64, 12}, {32, 8},  {16, 5},  {6, 2}};

static uint32_t round_up_to_block(uint64_t count)
{
    return (uint32_t)(gm_u64_divide_up(count, GM_PACKED_BLOCK) * GM_PACKED_BLOCK);
}

/* Returns how many tokens a task computes for `answers` answers of this length with their prompts,
   counting shared prefixes once. */
static uint64_t distinct_token_count(const struct gm_grpo_sizes *sizes, uint64_t answers,
                                     uint64_t length)
{
    return sizes->prompt_common + answers * length +
           gm_u64_divide_up(answers, sizes->group) * (sizes->prompt_mean - sizes->prompt_common);
}

struct gm_grpo_shape gm_grpo_shape_make(const struct gm_grpo_sizes *sizes, uint32_t number)
{
    const uint64_t longest =
        gm_u64_divide_up((uint64_t)sizes->answer_max * LENGTHS[number].longest, PARTS);
    const uint64_t mean =
        gm_u64_divide_up((uint64_t)sizes->answer_max * LENGTHS[number].mean, PARTS);
    const uint32_t prompt = number < SHAPES_FOR_ALL ? sizes->prompt_max : sizes->prompt_usual;
    const uint32_t length = round_up_to_block(gm_u64_min(sizes->seq, prompt + longest - 1));
    const uint64_t each = gm_u64_min(sizes->prompt_mean + mean, length), in_row = length / each;
    const uint64_t rows_max =
        gm_u64_max(1, GM_SHARED_ROWS_TIMES * (uint64_t)sizes->task_tokens_max / length);
    const uint64_t room =
        gm_u64_max(sizes->task_tokens, gm_u64_min(distinct_token_count(sizes, sizes->group, mean),
                                                  sizes->task_tokens_max));
    uint64_t answers =
        gm_u64_min(gm_u64_max(sizes->group, sizes->batch / gm_u64_min(sizes->shards, STEP_TASKS)),
                   rows_max * in_row);
    while (answers > 1 && distinct_token_count(sizes, answers, mean) > room)
        answers--;
    const uint32_t distinct =
        round_up_to_block(gm_u64_max(distinct_token_count(sizes, answers, mean), length));
    const uint64_t head = gm_u64_max(answers * mean, longest);
    return (struct gm_grpo_shape){{.rows = (uint32_t)gm_u64_divide_up(answers, in_row),
                                   .length = length,
                                   .head = round_up_to_block(gm_u64_min(head, distinct + answers)),
                                   .longest = (uint32_t)gm_u64_min(length, sizes->seq),
                                   .distinct = distinct},
                                  answers * each};
}

/* ---- assigning samples to tasks ---- */

struct task {
    uint32_t distinct, targets;
    uint32_t *filled;              /* the number of tokens in each of the task's rows */
    const struct gm_rollout *last; /* the answer that was added last, at `position` */
    uint32_t position;
};

/* This says where a sample goes. Its first `common` tokens repeat those of the sample at position
   `like`. */
struct place {
    uint32_t task, position, common, like;
};

struct packing {
    const struct gm_packed_shape *shape;
    struct gm_grpo_sample *samples;
    struct place *places;
    uint32_t sample_count, task_count;
    struct task open[OPEN_TASKS]; /* Task t is at t % OPEN_TASKS. */
};

uint32_t gm_grpo_common_prefix_length(const uint32_t *a, uint32_t a_count, const uint32_t *b,
                                      uint32_t b_count)
{
    const uint32_t most = (uint32_t)gm_u64_min(a_count, b_count);
    uint32_t count = 0;
    while (count < most && a[count] == b[count])
        count++;
    return count;
}

/* Finds a place for the sample in task `number`. Returns false if the task has no room for it. */
static bool sample_position_find(const struct packing *p, uint32_t number,
                                 const struct gm_grpo_sample *sample, struct place *out)
{
    const struct gm_packed_shape *shape = p->shape;
    const struct task *task = &p->open[number % OPEN_TASKS];
    const struct gm_rollout *rollout = sample->rollout, *last = task->last;
    uint32_t common = 0, row = 0;
    /* If a worker has forged an empty answer, its row lacks the prompt's last token. */
    if (last != NULL)
        common = gm_grpo_common_prefix_length(
            last->prompt, last->prompt_count - (last->answer.count == 0), rollout->prompt,
            rollout->prompt_count - (rollout->answer.count == 0));
    if (task->distinct + sample->length - common > shape->distinct ||
        task->targets + rollout->answer.count > shape->head)
        return false;
    while (row < shape->rows && task->filled[row] + sample->length > shape->length)
        row++;
    if (row == shape->rows)
        return false;
    *out = (struct place){number, row * shape->length + task->filled[row], common, task->position};
    return true;
}

static uint32_t task_open(struct packing *p)
{
    struct task *task = &p->open[p->task_count % OPEN_TASKS];
    memset(task->filled, 0, p->shape->rows * sizeof *task->filled);
    *task = (struct task){.filled = task->filled};
    return p->task_count++;
}

/* Puts the sample into the open task that shares the longest prefix with its prompt, or into the
   first such task in a tie. */
static bool sample_place(struct packing *p, const struct gm_grpo_sample *sample, struct place *best)
{
    bool found = false;
    for (uint32_t number = p->task_count - (uint32_t)gm_u64_min(p->task_count, OPEN_TASKS);
         number < p->task_count; number++) {
        struct place place;
        if (sample_position_find(p, number, sample, &place) &&
            (!found || place.common > best->common)) {
            *best = place;
            found = true;
        }
    }
    if (!found && !sample_position_find(p, task_open(p), sample, best))
        return false;
    struct task *task = &p->open[best->task % OPEN_TASKS];
    task->distinct += sample->length - best->common;
    task->targets += sample->rollout->answer.count;
    task->filled[best->position / p->shape->length] += sample->length;
    task->last = sample->rollout;
    task->position = best->position;
    return true;
}

/* The longest sample comes first, and equal ones keep their order. */
static int samples_compare(const void *one, const void *other)
{
    const struct gm_grpo_sample *a = one, *b = other;
    if (a->length != b->length)
        return a->length > b->length ? -1 : 1;
    return a->rollout < b->rollout ? -1 : a->rollout > b->rollout;
}

static void groups_sort(const struct gm_rollouts *rollouts, struct gm_grpo_sample *samples,
                        uint32_t count)
{
    for (uint32_t first = 0, end = 0; first < count; first = end) {
        const ptrdiff_t group = (samples[first].rollout - rollouts->list) / rollouts->group;
        while (end < count && (samples[end].rollout - rollouts->list) / rollouts->group == group)
            end++;
        qsort(samples + first, end - first, sizeof *samples, samples_compare);
    }
}

static bool samples_place(struct packing *p, const struct gm_rollouts *rollouts, uint32_t *filled)
{
    for (size_t i = 0; i < OPEN_TASKS; i++)
        p->open[i].filled = filled + i * p->shape->rows;
    p->sample_count = gm_grpo_samples_list(rollouts, p->samples);
    groups_sort(rollouts, p->samples, p->sample_count);
    (void)task_open(p);
    for (uint32_t i = 0; i < p->sample_count; i++) {
        if (!sample_place(p, &p->samples[i], &p->places[i]))
            return false;
    }
    return true;
}

/* ---- writing ---- */

/* Writes the inputs, targets and weights of all tasks to `x`. `words` is scratch memory for the
   tokens and targets of one row. */
static void tasks_fill(const struct packing *p, struct gm_packed_writer *writers, uint32_t *words,
                       uint8_t *x)
{
    const struct gm_packed_shape *shape = p->shape;
    const size_t x_bytes = WORD_BYTES * gm_packed_x_words(shape),
                 y_bytes = WORD_BYTES * gm_packed_y_word_count(shape);
    uint8_t *y = x + p->task_count * x_bytes, *weights = y + p->task_count * y_bytes;
    memset(weights, 0, (size_t)p->task_count * shape->head * WORD_BYTES);
    for (uint32_t i = 0; i < p->task_count; i++)
        writers[i] = gm_packed_writer_begin(shape, x + i * x_bytes, y + i * y_bytes);
    for (uint32_t i = 0; i < p->sample_count; i++) {
        const struct gm_grpo_sample *sample = &p->samples[i];
        const struct place *place = &p->places[i];
        struct gm_packed_writer *writer = &writers[place->task];
        const struct gm_packed_sequence sequence = {.tokens = (const uint8_t *)words,
                                                    .targets =
                                                        (const uint8_t *)(words + shape->length),
                                                    .length = sample->length,
                                                    .position = place->position,
                                                    .common = place->common,
                                                    .like = place->like};
        size_t entry = writer->entries;
        gm_grpo_sample_write(sample, words, words + shape->length);
        gm_packed_writer_add(writer, &sequence);
        for (; entry < writer->entries; entry++)
            memcpy(weights + WORD_BYTES * ((size_t)place->task * shape->head + entry),
                   &sample->weight, WORD_BYTES);
    }
}

static bool tasks_write(const struct packing *p, struct gm_buf *out)
{
    const struct gm_packed_shape *shape = p->shape;
    const uint64_t task_words =
        gm_packed_x_words(shape) + gm_packed_y_word_count(shape) + shape->head;
    struct gm_packed_writer *writers = gm_mem_new(p->task_count, sizeof *writers);
    uint32_t *words = gm_mem_new(2 * (size_t)shape->length, sizeof *words);
    uint8_t *bytes = gm_buf_extend(out, p->task_count * task_words * WORD_BYTES);
    const bool has_memory = writers != NULL && words != NULL && bytes != NULL;
    if (has_memory)
        tasks_fill(p, writers, words, bytes);
    gm_mem_free(writers);
    gm_mem_free(words);
    return has_memory;
}

enum gm_status gm_grpo_tasks_make(const struct gm_rollouts *rollouts,
                                  const struct gm_packed_shape *shape, uint32_t *task_count,
                                  struct gm_buf *out, struct gm_error *err)
{
    struct packing p = {.shape = shape,
                        .samples = gm_mem_new(rollouts->count, sizeof *p.samples),
                        .places = gm_mem_new(rollouts->count, sizeof *p.places)};
    uint32_t *filled = gm_mem_new((size_t)OPEN_TASKS * shape->rows, sizeof *filled);
    bool has_memory = p.samples != NULL && p.places != NULL && filled != NULL;
    *task_count = has_memory && samples_place(&p, rollouts, filled) ? p.task_count : 0;
    if (*task_count > 0 && out != NULL)
        has_memory = tasks_write(&p, out);
    gm_mem_free(p.samples);
    gm_mem_free(p.places);
    gm_mem_free(filled);
    return has_memory ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}
