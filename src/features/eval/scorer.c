#include "features/eval/scorer.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/exec.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/packed/packed.h"
#include "kernels/num/dot.h"
#include "kernels/num/sum.h"
#include "training/data/batching.h"
#include "training/data/text/text_rows.h"
#include "training/model/programs/train_programs.h"

enum { WORD_BYTES = 4, QUEUE_BYTES = 8 << 20 };
enum { ROW_TOKENS = 1024 }; /* A row holds about this many tokens, unless one sequence is longer. */
enum { X, Y, INPUTS };
enum { LOSSES, LIKELIEST, OUTPUTS };

struct sequence {
    /* The offset of the sequence's tokens in `words`. Its targets follow them. */
    size_t offset_bytes;
    struct gm_packed_sequence packed;
    uint32_t target_count;
    struct gm_score *score;
};

struct row {
    struct sequence *sequences;
    size_t count;
    struct gm_packed_shape shape;
    /* The remaining members are the row's resources on the device. */
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer **inputs; /* The weights come first, and then the row's own inputs. */
    struct gm_buffer *own[INPUTS], *outputs[OUTPUTS];
};

void gm_scorer_init(struct gm_scorer *scorer, const struct gm_scoring *scoring)
{
    *scorer = (struct gm_scorer){.scoring = *scoring,
                                 .workspace.device = scoring->device,
                                 .row_tokens_max = GM_SHARED_ROWS_TIMES * GM_TASK_TOKENS};
    gm_buf_init(&scorer->queue, SIZE_MAX);
    gm_buf_init(&scorer->words, SIZE_MAX);
}

void gm_scorer_fini(struct gm_scorer *scorer)
{
    (void)gm_workspace_release(&scorer->workspace);
    gm_buf_fini(&scorer->queue);
    gm_buf_fini(&scorer->words);
}

/* ---- the queue ---- */

enum gm_status gm_scorer_add(struct gm_scorer *scorer, const struct gm_sample_tokens *tokens,
                             size_t from, size_t to, struct gm_score *score, struct gm_error *err)
{
    assert(scorer->scored == 0);
    while (to > from + 1 && tokens->learned.data[to - 1] == 0)
        to--;
    if (to <= from + 1)
        return GM_OK;
    struct sequence sequence = {.offset_bytes = scorer->words.size_bytes,
                                .packed.length = (uint32_t)(to - from - 1),
                                .score = score};
    uint8_t none[WORD_BYTES];
    gm_store_u32(none, GM_TARGET_NONE);
    gm_buf_append(&scorer->words, tokens->ids.data + from * WORD_BYTES,
                  (to - from - 1) * WORD_BYTES);
    for (size_t i = from + 1; i < to; i++) {
        const bool learned = tokens->learned.data[i] != 0;
        gm_buf_append(&scorer->words, learned ? tokens->ids.data + i * WORD_BYTES : none,
                      WORD_BYTES);
        sequence.target_count += learned;
    }
    gm_buf_append(&scorer->queue, &sequence, sizeof sequence);
    if (scorer->words.status != GM_OK || scorer->queue.status != GM_OK)
        return gm_error_no_memory(err);
    scorer->count++;
    return GM_OK;
}

bool gm_scorer_is_full(const struct gm_scorer *scorer)
{
    return scorer->words.size_bytes >= QUEUE_BYTES;
}

static int sequences_compare(const void *left, const void *right)
{
    const struct sequence *a = left, *b = right;
    const int order = memcmp(a->packed.tokens, b->packed.tokens,
                             gm_u64_min(a->packed.length, b->packed.length) * WORD_BYTES);
    if (order != 0)
        return order;
    if (a->packed.length != b->packed.length)
        return a->packed.length < b->packed.length ? -1 : 1;
    return (a->offset_bytes > b->offset_bytes) - (a->offset_bytes < b->offset_bytes);
}

static struct sequence *queued_sequences(const struct gm_scorer *scorer)
{
    return (struct sequence *)(void *)scorer->queue.data;
}

static void queue_sort(struct gm_scorer *scorer)
{
    for (struct sequence *at = queued_sequences(scorer);
         at < queued_sequences(scorer) + scorer->count; at++) {
        at->packed.tokens = scorer->words.data + at->offset_bytes;
        at->packed.targets = at->packed.tokens + (size_t)at->packed.length * WORD_BYTES;
    }
    qsort(queued_sequences(scorer), scorer->count, sizeof(struct sequence), sequences_compare);
}

/* ---- choosing a row ---- */

static uint32_t common_length(const struct gm_packed_sequence *a,
                              const struct gm_packed_sequence *b)
{
    size_t count = 0;
    while (count < a->length && count < b->length &&
           memcmp(a->tokens + count * WORD_BYTES, b->tokens + count * WORD_BYTES, WORD_BYTES) == 0)
        count++;
    return (uint32_t)count;
}

static uint32_t round_up_to_multiple(uint32_t count, uint32_t unit)
{
    return (count + unit - 1) / unit * unit;
}

/* Returns the first free position in the row at which a sequence scores bit for bit as it would at
   position 0. Attention sums its keys in blocks at fixed positions, so the block boundaries must
   cut the sequence in the same way. The smallest blocks are the steps of tensor cores. */
static uint32_t aligned_row_position(uint32_t position, uint32_t length, enum gm_profile profile)
{
    static const uint32_t parts[] = {GM_DOT_SEGMENT, GM_SUM_BLOCK};
    if (profile != GM_PROFILE_EXACT)
        position = round_up_to_multiple(position, GM_PACKED_BLOCK);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        if (position % parts[i] + length > parts[i])
            position = round_up_to_multiple(position, parts[i]);
    }
    return position;
}

/* Packs the next queued sequences into a row. The token limit grows with the first sequence, so
   that even a long one leaves room for others that share its prefix. */
static struct row next_row_pack(const struct gm_scorer *scorer)
{
    struct row row = {.sequences = queued_sequences(scorer) + scorer->scored};
    const uint64_t most = gm_u64_max(ROW_TOKENS, row.sequences->packed.length + ROW_TOKENS / 2);
    uint32_t tokens = 0, distinct = 0, targets = 0, longest = 0;
    for (; scorer->scored + row.count < scorer->count; row.count++) {
        struct sequence *next = &row.sequences[row.count];
        struct gm_packed_sequence *packed = &next->packed;
        packed->position = aligned_row_position(tokens, packed->length, scorer->scoring.profile);
        packed->common = row.count > 0 ? common_length(&next[-1].packed, packed) : 0;
        packed->like = row.count > 0 ? next[-1].packed.position : 0;
        if (row.count > 0 && (distinct + packed->length - packed->common > most ||
                              targets + next->target_count > most ||
                              packed->position + packed->length > scorer->row_tokens_max))
            break;
        tokens = packed->position + packed->length;
        distinct += packed->length - packed->common;
        targets += next->target_count;
        longest = (uint32_t)gm_u64_max(longest, packed->length);
    }
    const bool shares =
        100 * (uint64_t)(tokens - distinct) >= GM_SHARING_PERCENT * (uint64_t)tokens;
    row.shape = (struct gm_packed_shape){
        .rows = 1,
        .length = round_up_to_multiple(tokens, GM_PACKED_BLOCK),
        .head = round_up_to_multiple(targets, GM_PACKED_BLOCK),
        .longest = longest,
        .distinct = shares ? round_up_to_multiple(distinct, GM_PACKED_BLOCK) : 0};
    return row;
}

/* ---- scoring a row ---- */

/* Builds the program that outputs each target's loss and the likeliest token. It uses greedy
   sampling, since unlike argmax that lets the memory planner compute the logits in slices, which a
   long sequence needs. */
static void program_build(const struct gm_model *model, const struct gm_packed_shape *shape,
                          struct gm_builder *builder, gm_value *params)
{
    const uint64_t head = gm_packed_head_token_count(shape), greedy[] = {0, gm_attr_from_f32(0)};
    gm_train_params_input(model, builder, params);
    const struct gm_packed_inputs data = gm_packed_inputs_add(builder, shape);
    const gm_value draws =
        gm_builder_node(builder, GM_OP_IOTA, 0, NULL, (uint64_t[]){1}, 2, (uint64_t[]){head, 2});
    const gm_value logits = gm_model_forward_packed(model, builder, params, &data);
    const gm_value likeliest =
        gm_builder_node(builder, GM_OP_SAMPLE, 2, (gm_value[]){logits, draws}, greedy, 0, NULL);
    gm_builder_output(builder, "losses",
                      gm_builder_node(builder, GM_OP_TOKEN_LOSSES, 2,
                                      (gm_value[]){logits, data.targets}, NULL, 0, NULL));
    gm_builder_output(builder, "likeliest", likeliest);
}

static enum gm_status program_make(const struct gm_scoring *scoring, struct row *row,
                                   struct gm_error *err)
{
    gm_value *params = gm_mem_new(gm_model_value_count(scoring->model), sizeof *params);
    struct gm_builder *builder = params != NULL ? gm_builder_new() : NULL;
    if (builder != NULL)
        program_build(scoring->model, &row->shape, builder, params);
    gm_mem_free(params);
    GM_TRY(builder != NULL ? gm_builder_finish(builder, &row->program, err)
                           : gm_error_no_memory(err));
    gm_program_profile_set(row->program, scoring->profile);
    return GM_OK;
}

/* Plans the row's memory. It may use half of the device memory that the weights leave free. */
static enum gm_status row_plan(struct gm_scorer *scorer, struct row *row, struct gm_error *err)
{
    const struct gm_scoring *scoring = &scorer->scoring;
    struct gm_device_info info;
    struct gm_exec_memory memory;
    struct gm_plan *plan;
    uint64_t weights_bytes = 0;
    scoring->device->ops->info(scoring->device, &info);
    for (uint32_t i = 0; i < gm_model_value_count(scoring->model); i++)
        weights_bytes += scoring->weights[i]->size_bytes;
    const struct gm_plan_limits limits = {.device_bytes =
                                              weights_bytes / 2 + info.memory_bytes / 2};
    GM_TRY(program_make(scoring, row, err));
    GM_TRY(gm_exec_plan_within(scoring->device, row->program, scoring->profile, GM_TRACE_NONE,
                               limits, &plan, &memory, err));
    GM_TRY(gm_exec_unprepared(scoring->device, plan, scoring->profile, &row->exec, err));
    return gm_exec_prepare(row->exec, &scorer->workspace, err);
}

static enum gm_status row_write(struct gm_device *device, struct row *row, struct gm_error *err)
{
    const size_t sizes[INPUTS] = {gm_packed_x_words(&row->shape) * WORD_BYTES,
                                  gm_packed_y_word_count(&row->shape) * WORD_BYTES};
    uint8_t *x = gm_mem_new(sizes[X] + sizes[Y], 1);
    if (x == NULL)
        return gm_error_no_memory(err);
    struct gm_packed_writer writer = gm_packed_writer_begin(&row->shape, x, x + sizes[X]);
    for (size_t i = 0; i < row->count; i++)
        gm_packed_writer_add(&writer, &row->sequences[i].packed);
    enum gm_status status = GM_OK;
    for (int i = 0; status == GM_OK && i < INPUTS; i++) {
        status = device->ops->buffer_new(device, sizes[i], &row->own[i], err);
        if (status == GM_OK)
            status =
                device->ops->write(row->own[i], 0, i == X ? writer.x : writer.y, sizes[i], err);
    }
    gm_mem_free(x);
    return status;
}

static enum gm_status row_run(struct gm_scorer *scorer, struct row *row, struct gm_error *err)
{
    struct gm_device *device = scorer->scoring.device;
    const uint32_t weight_count = gm_model_value_count(scorer->scoring.model);
    row->inputs = gm_mem_new(weight_count + INPUTS, sizeof(struct gm_buffer *));
    if (row->inputs == NULL)
        return gm_error_no_memory(err);
    GM_TRY(row_write(device, row, err));
    for (uint32_t i = 0; i < weight_count + INPUTS; i++)
        row->inputs[i] = i < weight_count ? scorer->scoring.weights[i] : row->own[i - weight_count];
    for (int i = 0; i < OUTPUTS; i++)
        GM_TRY(device->ops->buffer_new(device, gm_packed_head_token_count(&row->shape) * WORD_BYTES,
                                       &row->outputs[i], err));
    GM_TRY(row_plan(scorer, row, err));
    return gm_exec_run(row->exec, &(struct gm_exec_args){.iterations = 1}, row->inputs,
                       row->outputs, NULL, err);
}

/* Adds a row's outputs to the sequences' scores. There is one entry for each target, in order. */
static void scores_add(const struct row *row, const float *losses, const uint32_t *likeliest)
{
    for (const struct sequence *at = row->sequences; at < row->sequences + row->count; at++) {
        for (size_t i = 0; i < at->packed.length; i++) {
            const uint32_t target = gm_load_u32(at->packed.targets + i * WORD_BYTES);
            if (target == GM_TARGET_NONE)
                continue;
            at->score->loss += (double)*losses++;
            at->score->targets++;
            at->score->right += *likeliest++ == target;
        }
    }
}

static enum gm_status row_read(const struct gm_device_ops *ops, const struct row *row,
                               struct gm_error *err)
{
    const size_t count = row->shape.head;
    float *losses = gm_mem_new(count, sizeof *losses);
    uint32_t *likeliest = gm_mem_new(count, sizeof *likeliest);
    if (losses == NULL || likeliest == NULL) {
        gm_mem_free(losses);
        gm_mem_free(likeliest);
        return gm_error_no_memory(err);
    }
    enum gm_status status = ops->read(row->outputs[LOSSES], 0, losses, count * sizeof *losses, err);
    if (status == GM_OK)
        status = ops->read(row->outputs[LIKELIEST], 0, likeliest, count * sizeof *likeliest, err);
    if (status == GM_OK)
        scores_add(row, losses, likeliest);
    gm_mem_free(losses);
    gm_mem_free(likeliest);
    return status;
}

static void row_free(const struct gm_device_ops *ops, struct row *row)
{
    gm_exec_free(row->exec);
    gm_program_free(row->program);
    for (int i = 0; i < INPUTS; i++)
        ops->buffer_free(row->own[i]);
    for (int i = 0; i < OUTPUTS; i++)
        ops->buffer_free(row->outputs[i]);
    gm_mem_free(row->inputs);
}

enum gm_status gm_scorer_step(struct gm_scorer *scorer, struct gm_error *err)
{
    const struct gm_device_ops *ops = scorer->scoring.device->ops;
    assert(scorer->scored < scorer->count);
    if (atomic_load(scorer->scoring.stop))
        return gm_error_set(err, GM_CANCELLED, "the evaluation was stopped");
    if (scorer->scored == 0)
        queue_sort(scorer);
    struct row row = next_row_pack(scorer);
    enum gm_status status = row_run(scorer, &row, err);
    if (status == GM_OK)
        status = row_read(ops, &row, err);
    row_free(ops, &row);
    if (status == GM_LIMIT && row.count > 1) { /* The next step tries a shorter row. */
        scorer->row_tokens_max = (uint32_t)gm_u64_min(scorer->row_tokens_max, row.shape.length) / 2;
        return GM_OK;
    }
    GM_TRY(status);
    scorer->computed_tokens += gm_packed_layer_token_count(&row.shape);
    scorer->scored += row.count;
    if (scorer->scored == scorer->count)
        scorer->count = scorer->scored = scorer->queue.size_bytes = scorer->words.size_bytes = 0;
    return GM_OK;
}
