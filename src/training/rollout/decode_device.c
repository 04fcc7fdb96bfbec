#include "training/rollout/decode_device.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/num/gumbel.h"
#include "training/rollout/cache_rows.h"

static const uint32_t SIZES[GM_DECODE_SIZES] = {1, 2, 4, 8, 12, 16, 24, 32, 48, 64, 128, 256};

/* This limits one head's attention scores, which GPUs hold for all rows of a batch at once. */
enum { SCORES_MAX = 1 << 21 };

/* Returns the index in SIZES of the smallest batch size that is at least `count`. */
static uint32_t batch_size_index(uint32_t count)
{
    uint32_t size = 0;
    while (SIZES[size] < count)
        size++;
    return size;
}

uint32_t gm_decode_padded_batch_rows(uint32_t count)
{
    return SIZES[batch_size_index(count)];
}

/* Returns the size of the largest sampling batch or, if `samples` is false, of the largest prefill
   batch. */
static uint32_t rows_max(const struct gm_decode_shape *shape, bool samples)
{
    uint32_t rows = shape->prefill_rows_max != 0 ? shape->prefill_rows_max : GM_DECODE_ROWS_MAX;
    while (rows > 16 && (rows > shape->cache_rows || (uint64_t)rows * shape->keys > SCORES_MAX))
        rows /= 2;
    return samples ? gm_decode_padded_batch_rows(shape->rows) : rows;
}

bool gm_decode_prefill_halve(struct gm_decode_shape *shape)
{
    const uint32_t rows = rows_max(shape, false);
    shape->prefill_rows_max = rows - rows / 2;
    return rows > 1;
}

/* ---- the layout of the workspace ---- */

/* Returns the size of one token's keys and values in one layer, in bf16 or f32. */
static uint64_t cache_row_bytes(const struct gm_model *model, enum gm_profile profile,
                                uint32_t layer)
{
    return model->stateful[layer]
               ? 0
               : (uint64_t)model->kept_cols[layer] * 2 * (gm_profile_tc(profile) != 0 ? 2 : 4);
}

static uint64_t state_bytes(const struct gm_model *model, const struct gm_decode_shape *shape,
                            bool samples, int part)
{
    return gm_tensor_size_bytes(&model->state[part]) * (samples ? rows_max(shape, true) : 1);
}

/* Returns the size of the KV cache and the recurrent states. Each state is double-buffered. */
static uint64_t cache_and_states_bytes(const struct gm_model *model,
                                       const struct gm_decode_shape *shape)
{
    uint64_t bytes = 0;
    for (uint32_t layer = 0; layer < model->kept_count; layer++) {
        bytes += gm_plan_aligned_bytes(shape->cache_rows *
                                       cache_row_bytes(model, shape->profile, layer));
        for (int i = 0; model->stateful[layer] && i < 4; i++)
            bytes += 2 * gm_plan_aligned_bytes(state_bytes(model, shape, i / 2, i % 2));
    }
    return bytes;
}

/* The caller frees the program, also after a failure. */
static enum gm_status program_plan(const struct gm_device *device, const struct gm_model *model,
                                   struct gm_decode_shape shape, bool samples, uint32_t rows,
                                   struct gm_program **program, struct gm_plan **plan,
                                   struct gm_exec_memory *memory, struct gm_error *err)
{
    shape.rows = rows;
    shape.samples = samples;
    GM_TRY(gm_decode_program(model, &shape, program, err));
    return gm_exec_plan(device, *program, shape.profile, GM_TRACE_NONE, UINT64_MAX, plan, memory,
                        err);
}

/* Returns the arena's size, given what the largest prefill and sampling programs need. A smaller
   batch may need more scratch memory than a larger one, so the two are added for headroom, unless
   there is no smaller batch. */
static uint64_t shared_arena_bytes(const struct gm_decode_shape *shape, const uint64_t bytes[2])
{
    return shape->prefill_rows_max == 1
               ? gm_plan_aligned_bytes(gm_u64_max(bytes[0], bytes[1]))
               : gm_plan_aligned_bytes(bytes[0]) + gm_plan_aligned_bytes(bytes[1]);
}

static enum gm_status memory_estimate(const struct gm_device *device, const struct gm_model *model,
                                      const struct gm_decode_shape *shape,
                                      struct gm_decode_memory *out, struct gm_error *err)
{
    uint64_t arenas_bytes[2];
    *out = (struct gm_decode_memory){cache_and_states_bytes(model, shape), 0};
    for (int samples = 0; samples < 2; samples++) {
        const uint32_t rows = rows_max(shape, samples);
        struct gm_program *program = NULL;
        struct gm_plan *plan = NULL;
        struct gm_exec_memory memory = {0};
        const enum gm_status status =
            program_plan(device, model, *shape, samples, rows, &program, &plan, &memory, err);
        gm_plan_free(plan);
        gm_program_free(program);
        GM_TRY(status);
        arenas_bytes[samples] = memory.workspace_bytes;
        for (uint32_t size = 0; size <= batch_size_index(rows); size++)
            out->other_bytes += memory.arena_bytes + memory.overhead_bytes -
                                memory.workspace_bytes +
                                SIZES[size] * sizeof(struct gm_decode_batch) / GM_DECODE_ROWS_MAX;
    }
    out->workspace_bytes += shared_arena_bytes(shape, arenas_bytes);
    return GM_OK;
}

enum gm_status gm_decode_shape_fit_memory(const struct gm_device *device,
                                          const struct gm_model *model, uint64_t limit_bytes,
                                          struct gm_decode_shape *shape,
                                          struct gm_decode_memory *out, struct gm_error *err)
{
    uint64_t row_bytes = 0;
    for (uint32_t layer = 0; layer < model->kept_count; layer++)
        row_bytes += cache_row_bytes(model, shape->profile, layer);
    for (;;) {
        GM_TRY(memory_estimate(device, model, shape, out, err));
        const uint64_t bytes = out->workspace_bytes + out->other_bytes;
        if (bytes <= limit_bytes || (shape->rows == 1 && shape->cache_rows == shape->keys))
            return GM_OK;
        const uint64_t excess_rows = (bytes - limit_bytes) / gm_u64_max(row_bytes, 1) + 1;
        const uint64_t left_rows = shape->cache_rows - gm_u64_min(shape->cache_rows, excess_rows);
        /* Shrink only the KV cache while it can still hold an eighth of the batch's answers at full
           length. Below that, more batch rows are useless. */
        if (left_rows >= (uint64_t)shape->keys * ((shape->rows + 7) / 8)) {
            shape->cache_rows = (uint32_t)left_rows;
            continue;
        }
        shape->rows = limit_bytes == 0 ? 1 : shape->rows - shape->rows / 2;
        shape->cache_rows =
            (uint32_t)gm_u64_min(shape->cache_rows, (uint64_t)shape->rows * shape->keys);
    }
}

/* ---- programs ---- */

static const struct gm_device_ops *device_ops(const struct gm_decode_device *d)
{
    return d->workspace->device->ops;
}

static void buffers_free(const struct gm_decode_device *d, struct gm_buffer **buffers,
                         uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        device_ops(d)->buffer_free(buffers[i]);
        buffers[i] = NULL;
    }
}

static void runs_release(struct gm_decode_device *d)
{
    for (int i = 0; i < 2 * GM_DECODE_SIZES; i++) {
        struct gm_decode_run *run = &d->runs[i % 2][i / 2];
        (void)gm_exec_release(run->exec);
        buffers_free(d, run->inputs, GM_DECODE_INPUTS);
        buffers_free(d, run->results, GM_DECODE_RESULTS);
    }
}

static enum gm_status run_plan(struct gm_decode_device *d, bool samples, uint32_t rows,
                               struct gm_error *err)
{
    struct gm_decode_run *run = &d->runs[samples][batch_size_index(rows)];
    struct gm_device *device = d->workspace->device;
    struct gm_plan *plan = NULL;
    struct gm_exec_memory memory;
    if (run->exec != NULL)
        return GM_OK;
    gm_program_free(run->program);
    run->program = NULL;
    GM_TRY(program_plan(device, d->model, d->shape, samples, rows, &run->program, &plan, &memory,
                        err));
    return gm_exec_unprepared(device, plan, d->shape.profile, &run->exec, err);
}

static uint64_t arena_bytes(const struct gm_decode_device *d)
{
    uint64_t bytes[2];
    for (int samples = 0; samples < 2; samples++) {
        const struct gm_exec *largest =
            d->runs[samples][batch_size_index(rows_max(&d->shape, samples))].exec;
        bytes[samples] = gm_exec_memory(largest).workspace_bytes;
    }
    return shared_arena_bytes(&d->shape, bytes);
}

static enum gm_status u32_buffer_ensure(const struct gm_decode_device *d, uint32_t count,
                                        struct gm_buffer **buffer, struct gm_error *err)
{
    return *buffer != NULL ? GM_OK
                           : device_ops(d)->buffer_new(d->workspace->device,
                                                       count * sizeof(uint32_t), buffer, err);
}

static enum gm_status run_prepare(struct gm_decode_device *d, bool samples, uint32_t rows,
                                  struct gm_error *err)
{
    struct gm_decode_run *run = &d->runs[samples][batch_size_index(rows)];
    GM_TRY(run_plan(d, samples, rows, err));
    for (uint32_t i = 0; i < GM_DECODE_INPUTS; i++)
        GM_TRY(u32_buffer_ensure(d, rows * gm_decode_input_words[i], &run->inputs[i], err));
    for (uint32_t i = 0; samples && i < GM_DECODE_RESULTS; i++)
        GM_TRY(u32_buffer_ensure(d, rows, &run->results[i], err));
    const bool spares_cache = gm_exec_memory(run->exec).workspace_bytes <= arena_bytes(d);
    return gm_exec_prepare(run->exec, spares_cache ? d->workspace : NULL, err);
}

/* ---- the KV cache and the recurrent states ---- */

static struct gm_buffer **state_buffers(const struct gm_decode_device *d, bool samples)
{
    return d->buffers[samples].inputs + gm_model_value_count(d->model) + GM_DECODE_INPUTS;
}

static uint32_t state_count(const struct gm_decode_device *d)
{
    uint32_t count = 0;
    for (uint32_t layer = 0; layer < d->model->kept_count; layer++)
        count += d->model->stateful[layer] ? 2 : 0;
    return count;
}

/* Returns the number of outputs for KV caches and recurrent states, which precede the sampled
   results. */
static uint32_t cache_output_count(const struct gm_decode_device *d)
{
    return d->model->kept_count + state_count(d) / 2;
}

static void workspace_buffers_evict(void *ctx)
{
    struct gm_decode_device *d = ctx;
    runs_release(d);
    buffers_free(d, d->views, d->view_count);
    d->view_count = 0;
    for (int samples = 0; samples < 2; samples++) {
        gm_mem_free(d->buffers[samples].inputs);
        gm_mem_free(d->buffers[samples].outputs);
        d->buffers[samples] = (struct gm_decode_buffers){NULL, NULL};
    }
    gm_workspace_leave(&d->user);
}

static enum gm_status workspace_view_allocate(struct gm_decode_device *d, uint64_t *at_bytes,
                                              uint64_t size_bytes, struct gm_buffer **out,
                                              struct gm_error *err)
{
    GM_TRY(device_ops(d)->view_new(d->workspace->buffer, *at_bytes, size_bytes, out, err));
    d->views[d->view_count++] = *out;
    *at_bytes += gm_plan_aligned_bytes(size_bytes);
    return GM_OK;
}

/* Creates the buffers for prefill or for sampling. Those for prefill must be made first, because
   sampling shares their KV cache. */
static enum gm_status buffers_make(struct gm_decode_device *d, bool samples, uint64_t *at_bytes,
                                   struct gm_error *err)
{
    const struct gm_model *model = d->model;
    struct gm_decode_buffers *buffers = &d->buffers[samples];
    buffers->inputs = gm_mem_new(gm_model_value_count(model) + GM_DECODE_INPUTS + state_count(d),
                                 sizeof(struct gm_buffer *));
    buffers->outputs =
        gm_mem_new(cache_output_count(d) + GM_DECODE_RESULTS, sizeof(struct gm_buffer *));
    if (buffers->inputs == NULL || buffers->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (samples)
        memcpy(buffers->outputs, d->buffers[false].outputs,
               cache_output_count(d) * sizeof(struct gm_buffer *));
    struct gm_buffer **in = state_buffers(d, samples), **out = buffers->outputs;
    for (uint32_t layer = 0; layer < model->kept_count; layer++) {
        const uint64_t cache_bytes =
            d->shape.cache_rows * cache_row_bytes(model, d->shape.profile, layer);
        if (cache_bytes > 0 && !samples)
            GM_TRY(workspace_view_allocate(d, at_bytes, cache_bytes, out, err));
        out += !model->stateful[layer];
        for (int part = 0; model->stateful[layer] && part < 2; part++) {
            GM_TRY(workspace_view_allocate(
                d, at_bytes, state_bytes(model, &d->shape, samples, part), in++, err));
            GM_TRY(workspace_view_allocate(
                d, at_bytes, state_bytes(model, &d->shape, samples, part), out++, err));
        }
    }
    return GM_OK;
}

static enum gm_status workspace_reserve_and_join(struct gm_decode_device *d, struct gm_error *err)
{
    for (int samples = 0; samples < 2; samples++)
        GM_TRY(run_plan(d, samples, rows_max(&d->shape, samples), err));
    uint64_t at_bytes = arena_bytes(d);
    GM_TRY(gm_workspace_reserve(d->workspace,
                                at_bytes + cache_and_states_bytes(d->model, &d->shape), err));
    gm_workspace_join(d->workspace, &d->user, workspace_buffers_evict, d);
    for (int samples = 0; samples < 2; samples++) {
        GM_TRY(buffers_make(d, samples, &at_bytes, err));
        GM_TRY(run_prepare(d, samples, rows_max(&d->shape, samples), err));
    }
    return GM_OK;
}

enum gm_status gm_decode_prefill_state_copy_to_row(struct gm_decode_device *d, uint32_t row,
                                                   struct gm_error *err)
{
    for (uint32_t i = 0, count = state_count(d); i < count; i++) {
        struct gm_buffer *state = state_buffers(d, false)[i];
        GM_TRY(device_ops(d)->copy(state_buffers(d, true)[i], row * state->size_bytes, state,
                                   state->size_bytes, err));
    }
    return GM_OK;
}

uint64_t gm_decode_state_size_bytes(const struct gm_decode_device *d)
{
    uint64_t size_bytes = 0;
    for (uint32_t i = 0, count = state_count(d); i < count; i++)
        size_bytes += state_buffers(d, false)[i]->size_bytes;
    return size_bytes;
}

enum gm_status gm_decode_state_save(struct gm_decode_device *d, bool samples, uint32_t row,
                                    uint8_t *state, struct gm_error *err)
{
    for (uint32_t i = 0, count = state_count(d); i < count; i++) {
        const uint64_t size_bytes = state_buffers(d, false)[i]->size_bytes;
        GM_TRY(device_ops(d)->read(state_buffers(d, samples)[i], row * size_bytes, state,
                                   size_bytes, err));
        state += size_bytes;
    }
    return GM_OK;
}

enum gm_status gm_decode_state_load(struct gm_decode_device *d, const uint8_t *state,
                                    struct gm_error *err)
{
    for (uint32_t i = 0, count = state_count(d); i < count; i++) {
        struct gm_buffer *part = state_buffers(d, false)[i];
        GM_TRY(device_ops(d)->write(part, 0, state, part->size_bytes, err));
        state += part->size_bytes;
    }
    return GM_OK;
}

/* Zeroes the recurrent states. A sequence ignores the state from before its first token, but passes
   parts of it on, so garbage in the workspace could be mistaken for a diverged model. */
static enum gm_status states_clear(struct gm_decode_device *d, struct gm_error *err)
{
    for (uint32_t i = 0, count = state_count(d); i < count; i++) {
        struct gm_buffer *state = state_buffers(d, false)[i];
        void *zeros = gm_mem_new(state->size_bytes, 1);
        const enum gm_status status =
            zeros != NULL ? device_ops(d)->write(state, 0, zeros, state->size_bytes, err)
                          : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        gm_mem_free(zeros);
        GM_TRY(status);
    }
    for (uint32_t row = 0; row < rows_max(&d->shape, true); row++)
        GM_TRY(gm_decode_prefill_state_copy_to_row(d, row, err));
    return GM_OK;
}

enum gm_status gm_decode_device_begin(struct gm_decode_device *d, struct gm_buffer *const *weights,
                                      struct gm_error *err)
{
    assert(d->shape.rows >= 1 && d->shape.rows <= GM_DECODE_SLOTS_MAX);
    const enum gm_status status =
        d->user.workspace != NULL ? GM_OK : workspace_reserve_and_join(d, err);
    if (status != GM_OK) {
        workspace_buffers_evict(d);
        return status;
    }
    for (int samples = 0; samples < 2; samples++)
        memcpy(d->buffers[samples].inputs, weights,
               gm_model_value_count(d->model) * sizeof(struct gm_buffer *));
    return states_clear(d, err);
}

void gm_decode_device_clear(struct gm_decode_device *d)
{
    if (d->user.workspace != NULL)
        workspace_buffers_evict(d);
    for (int i = 0; i < 2 * GM_DECODE_SIZES; i++) {
        gm_exec_free(d->runs[i % 2][i / 2].exec);
        gm_program_free(d->runs[i % 2][i / 2].program);
    }
    memset(d->runs, 0, sizeof d->runs);
}

/* ---- running ---- */

void gm_decode_row_pad(struct gm_decode_batch *batch, uint32_t row)
{
    batch->ids[row] = batch->positions[row] = batch->spans[row][GM_SPAN_END] = 0;
    batch->draws[row][0] = GM_SAMPLE_NONE;
}

uint32_t gm_decode_prefill_count(const struct gm_decode_device *d, uint64_t count)
{
    uint32_t most = rows_max(&d->shape, false);
    while (most > GM_DECODE_SLOTS_MAX && most > count)
        most /= 2;
    return (uint32_t)gm_u64_min(count, most);
}

/* Prepares the program for a batch size. If memory is short, it releases the others and retries:
   the largest programs fitted together, so any one fits alone. */
static enum gm_status run_prepare_with_retry(struct gm_decode_device *d, bool samples,
                                             uint32_t rows, struct gm_error *err)
{
    const enum gm_status status = run_prepare(d, samples, rows, err);
    if (!gm_memory_is_short(status))
        return status;
    runs_release(d);
    return run_prepare(d, samples, rows, err);
}

static enum gm_status inputs_write(struct gm_decode_device *d, const struct gm_decode_run *run,
                                   const struct gm_decode_batch *batch, bool samples,
                                   struct gm_error *err)
{
    const void *words[GM_DECODE_INPUTS] = {batch->ids, batch->positions, batch->spans,
                                           batch->draws};
    for (uint32_t i = 0; i < GM_DECODE_INPUTS; i++) {
        GM_TRY(device_ops(d)->write(run->inputs[i], 0, words[i], run->inputs[i]->size_bytes, err));
        d->buffers[samples].inputs[gm_model_value_count(d->model) + i] = run->inputs[i];
    }
    memcpy(d->buffers[samples].outputs + cache_output_count(d), run->results, sizeof run->results);
    return GM_OK;
}

static void states_swap(struct gm_decode_device *d, bool samples)
{
    struct gm_buffer **in = state_buffers(d, samples), **out = d->buffers[samples].outputs;
    for (uint32_t layer = 0; layer < d->model->kept_count; layer++) {
        out += !d->model->stateful[layer];
        for (int part = 0; d->model->stateful[layer] && part < 2; part++) {
            struct gm_buffer *next = *out;
            *out++ = *in;
            *in++ = next;
        }
    }
}

enum gm_status gm_decode_batch_run(struct gm_decode_device *d, struct gm_decode_batch *batch,
                                   bool samples, struct gm_error *err)
{
    const uint32_t rows = gm_decode_padded_batch_rows(batch->count);
    const struct gm_decode_run *run = &d->runs[samples][batch_size_index(rows)];
    for (uint32_t i = batch->count; i < rows; i++)
        gm_decode_row_pad(batch, i);
    GM_TRY(run_prepare_with_retry(d, samples, rows, err));
    GM_TRY(inputs_write(d, run, batch, samples, err));
    GM_TRY(gm_exec_run(run->exec, &(struct gm_exec_args){.iterations = 1},
                       d->buffers[samples].inputs, d->buffers[samples].outputs, NULL, err));
    states_swap(d, samples);
    if (!samples)
        return GM_OK;
    GM_TRY(device_ops(d)->read(run->results[GM_DECODE_TOKENS], 0, batch->tokens,
                               batch->count * sizeof *batch->tokens, err));
    return device_ops(d)->read(run->results[GM_DECODE_LOSSES], 0, batch->losses,
                               batch->count * sizeof *batch->losses, err);
}
