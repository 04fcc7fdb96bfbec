#include "rollout/decode_device.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"
#include "kernels/num/gumbel.h"
#include "rollout/cache_rows.h"

static const uint32_t SIZES[GM_DECODE_SIZES] = {1, 2, 4, 8, 12, 16, 24, 32, 48, 64, 128, 256};

enum { SCORES_MAX = 1 << 21 }; /* of one head, which GPUs hold for all rows of a batch */

/* The least that has so many rows. */
static uint32_t size_find(uint32_t count)
{
    uint32_t size = 0;
    while (SIZES[size] < count)
        size++;
    return size;
}

/* ---- programs ---- */

static enum gm_status value_buffer(const struct gm_decode_device *d,
                                   const struct gm_program *program, gm_value value,
                                   struct gm_buffer **out, struct gm_error *err)
{
    return d->device->ops->buffer_new(d->device, gm_tensor_size_bytes(&program->values[value]), out,
                                      err);
}

static void run_drop(const struct gm_decode_device *d, struct gm_decode_run *run)
{
    gm_exec_free(run->exec);
    for (int i = 0; i < GM_DECODE_INPUTS; i++)
        d->device->ops->buffer_free(run->inputs[i]);
    for (int i = 0; i < GM_DECODE_RESULTS; i++)
        d->device->ops->buffer_free(run->results[i]);
    gm_program_free(run->program);
    *run = (struct gm_decode_run){.exec = NULL};
}

static void runs_drop(struct gm_decode_device *d)
{
    for (int i = 0; i < 2 * GM_DECODE_SIZES; i++)
        run_drop(d, &d->runs[i / GM_DECODE_SIZES][i % GM_DECODE_SIZES]);
}

static enum gm_status run_fill(const struct gm_decode_device *d,
                               const struct gm_decode_shape *shape, struct gm_decode_run *run,
                               struct gm_error *err)
{
    GM_TRY(gm_decode_program(d->model, shape, &run->program, err));
    const struct gm_program *program = run->program;
    const struct gm_output *results = program->outputs + program->output_count - GM_DECODE_RESULTS;
    for (uint32_t i = 0; i < GM_DECODE_INPUTS; i++)
        GM_TRY(value_buffer(d, program, gm_model_value_count(d->model) + i, &run->inputs[i], err));
    for (uint32_t i = 0; shape->samples && i < GM_DECODE_RESULTS; i++)
        GM_TRY(value_buffer(d, program, results[i].value, &run->results[i], err));
    return gm_exec_new(d->device, program, shape->profile, GM_TRACE_NONE, &run->exec, err);
}

static enum gm_status run_make(struct gm_decode_device *d, bool samples, uint32_t size,
                               struct gm_error *err)
{
    struct gm_decode_run *run = &d->runs[samples][size];
    struct gm_decode_shape shape = d->shape;
    shape.rows = SIZES[size];
    shape.samples = samples;
    const enum gm_status status = run->exec != NULL ? GM_OK : run_fill(d, &shape, run, err);
    if (status != GM_OK)
        run_drop(d, run);
    return status;
}

/* ---- life ---- */

static uint32_t states_first(const struct gm_decode_device *d)
{
    return gm_model_value_count(d->model) + GM_DECODE_INPUTS;
}

static uint32_t state_count(const struct gm_decode_device *d)
{
    return 2 * (d->kept_count - d->model->kept_count);
}

static enum gm_status buffers_make(struct gm_decode_device *d, struct gm_error *err)
{
    const uint32_t size = size_find(d->shape.rows);
    d->inputs = gm_mem_new(states_first(d) + state_count(d), sizeof(struct gm_buffer *));
    d->outputs = gm_mem_new(d->kept_count + GM_DECODE_RESULTS, sizeof(struct gm_buffer *));
    if (d->inputs == NULL || d->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    memcpy(d->inputs, d->weights, gm_model_value_count(d->model) * sizeof(struct gm_buffer *));
    GM_TRY(run_make(d, true, size, err));
    const struct gm_program *program = d->runs[true][size].program;
    for (uint32_t i = 0; i < d->kept_count; i++)
        GM_TRY(value_buffer(d, program, program->outputs[i].value, &d->outputs[i], err));
    for (uint32_t i = states_first(d); i < program->input_count; i++)
        GM_TRY(value_buffer(d, program, i, &d->inputs[i], err));
    return d->fill_rows > 0 ? run_make(d, false, size_find(d->fill_rows), err) : GM_OK;
}

enum gm_status gm_decode_device_open(struct gm_decode_device *d, struct gm_error *err)
{
    assert(d->shape.rows >= 1 && d->shape.rows <= GM_DECODE_SLOTS_MAX);
    d->kept_count = d->model->kept_count;
    for (uint32_t i = 0; i < d->model->kept_count; i++)
        d->kept_count += d->model->stateful[i];
    d->fill_rows = state_count(d) > 0 ? 0 : GM_DECODE_ROWS_MAX;
    while (d->fill_rows > 16 && (d->fill_rows > d->shape.cache_rows ||
                                 (uint64_t)d->fill_rows * d->shape.keys > SCORES_MAX))
        d->fill_rows /= 2;
    const enum gm_status status = buffers_make(d, err);
    if (status != GM_OK)
        gm_decode_device_close(d);
    return status;
}

void gm_decode_device_close(struct gm_decode_device *d)
{
    runs_drop(d);
    for (uint32_t i = 0; d->outputs != NULL && i < d->kept_count; i++)
        d->device->ops->buffer_free(d->outputs[i]);
    for (uint32_t i = 0; d->inputs != NULL && i < state_count(d); i++)
        d->device->ops->buffer_free(d->inputs[states_first(d) + i]);
    gm_mem_free(d->inputs);
    gm_mem_free(d->outputs);
    d->inputs = d->outputs = NULL;
}

/* ---- running ---- */

void gm_decode_row_idle(struct gm_decode_batch *batch, uint32_t row)
{
    batch->ids[row] = batch->positions[row] = batch->spans[row][GM_SPAN_END] = 0;
    batch->draws[row][0] = GM_SAMPLE_NONE;
}

uint32_t gm_decode_fill_count(const struct gm_decode_device *d, uint64_t count)
{
    uint32_t most = d->fill_rows;
    while (most > GM_DECODE_SLOTS_MAX && most > count)
        most /= 2;
    return (uint32_t)gm_u64_min(count, most);
}

/* The largest programs fitted together, so any one fits alone. */
static enum gm_status run_get(struct gm_decode_device *d, bool samples, uint32_t size,
                              struct gm_error *err)
{
    const enum gm_status status = run_make(d, samples, size, err);
    if (status != GM_LIMIT && status != GM_NO_MEMORY)
        return status;
    runs_drop(d);
    return run_make(d, samples, size, err);
}

static enum gm_status inputs_write(struct gm_decode_device *d, const struct gm_decode_run *run,
                                   struct gm_decode_batch *batch, uint32_t rows,
                                   struct gm_error *err)
{
    const void *words[GM_DECODE_INPUTS] = {batch->ids, batch->positions, batch->spans,
                                           batch->draws};
    for (uint32_t i = batch->count; i < rows; i++)
        gm_decode_row_idle(batch, i);
    for (uint32_t i = 0; i < GM_DECODE_INPUTS; i++) {
        GM_TRY(d->device->ops->write(run->inputs[i], 0, words[i], run->inputs[i]->size_bytes, err));
        d->inputs[gm_model_value_count(d->model) + i] = run->inputs[i];
    }
    memcpy(d->outputs + d->kept_count, run->results, sizeof run->results);
    return GM_OK;
}

static void states_swap(struct gm_decode_device *d)
{
    struct gm_buffer **in = d->inputs + states_first(d), **out = d->outputs;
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
    const struct gm_device_ops *ops = d->device->ops;
    const uint32_t size = size_find(state_count(d) > 0 ? d->shape.rows : batch->count);
    const struct gm_decode_run *run = &d->runs[samples][size];
    GM_TRY(run_get(d, samples, size, err));
    GM_TRY(inputs_write(d, run, batch, SIZES[size], err));
    GM_TRY(gm_exec_run(run->exec, &(struct gm_exec_args){.iterations = 1}, d->inputs, d->outputs,
                       NULL, err));
    states_swap(d);
    if (!samples)
        return GM_OK;
    GM_TRY(ops->read(run->results[GM_DECODE_TOKENS], 0, batch->tokens,
                     batch->count * sizeof *batch->tokens, err));
    return ops->read(run->results[GM_DECODE_LOSSES], 0, batch->losses,
                     batch->count * sizeof *batch->losses, err);
}
