/* One run of a task: inputs to the device, the program, and the names of what came out. */
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/record.h"
#include "foundations/trust/merkle/root.h"
#include "training/data/slice.h"
#include "training/executor/state.h"

#define OUTPUT_CONTEXT "gradmill 2026-12-17 output of a task 1"

static enum gm_status slice_load(struct gm_run *run, uint32_t index, struct gm_error *err)
{
    struct gm_executor *executor = run->executor;
    const struct gm_tensor_desc *desc = &run->program->program->inputs[index].desc;
    uint64_t size_bytes = gm_tensor_size_bytes(desc);
    void *data = gm_mem_new(size_bytes, 1);
    if (data == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "a slice of %llu bytes: not enough memory",
                            (unsigned long long)size_bytes);
    struct gm_slice_reader reader = {executor->source.ctx, executor->source.data};
    enum gm_status status = gm_slice_read(&run->task.inputs[index].slice, &reader, desc, data, err);
    if (status == GM_OK)
        status = gm_run_data_buffer(run, index, err);
    if (status == GM_OK)
        status = executor->device->ops->write(run->inputs[index], 0, data, size_bytes, err);
    gm_mem_free(data);
    return status;
}

/* Holds what is there, so that nothing of it gives way to the rest; counts the others. */
static uint32_t inputs_hold(struct gm_run *run)
{
    uint32_t missing = 0;
    for (uint32_t i = 0; i < run->task.input_count; i++) {
        const struct gm_task_input *input = &run->task.inputs[i];
        if (input->kind != GM_TASK_INPUT_TENSOR)
            continue;
        run->held[i] = gm_tensor_cache_hold(&run->executor->tensors, &input->root,
                                            &run->program->program->inputs[i].desc);
        missing += !run->held[i];
    }
    return missing;
}

static bool is_missing(const struct gm_run *run, uint32_t index)
{
    return run->task.inputs[index].kind == GM_TASK_INPUT_TENSOR && !run->held[index];
}

/* Tells the source which tensors will be asked for. */
static enum gm_status inputs_announce(struct gm_run *run, uint32_t missing, struct gm_error *err)
{
    struct gm_executor *executor = run->executor;
    if (executor->source.announce == NULL)
        return GM_OK;
    struct gm_hash *roots = gm_mem_new(missing, sizeof *roots);
    if (roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    size_t count = 0;
    for (uint32_t i = 0; i < run->task.input_count; i++) {
        if (is_missing(run, i) &&
            (executor->source.frozen == NULL || !run->program->program->inputs[i].frozen))
            roots[count++] = run->task.inputs[i].root;
    }
    enum gm_status status = gm_executor_announce(executor, roots, count, err);
    gm_mem_free(roots);
    return status;
}

/* Inputs with the same bytes share a buffer, which stays on the device if one of them needs it
 * there. */
static bool belongs_on_host(const struct gm_run *run, uint32_t index)
{
    bool host = gm_exec_input_on_host(run->exec, index);
    for (uint32_t i = 0; host && i < run->task.input_count; i++) {
        host = run->task.inputs[i].kind != GM_TASK_INPUT_TENSOR ||
               gm_exec_input_on_host(run->exec, i) ||
               !gm_hash_equal(&run->task.inputs[i].root, &run->task.inputs[index].root);
    }
    return host;
}

/* Another program may have left a tensor on the other side. */
static enum gm_status inputs_move(struct gm_run *run, bool host, struct gm_error *err)
{
    for (uint32_t i = 0; i < run->task.input_count; i++) {
        if (run->held[i] && belongs_on_host(run, i) == host)
            GM_TRY(gm_executor_move(run->executor, &run->task.inputs[i].root, run->program->program,
                                    i, host, err));
    }
    return GM_OK;
}

static enum gm_status inputs_load(struct gm_run *run, uint32_t missing, struct gm_error *err)
{
    struct gm_executor *executor = run->executor;
    GM_TRY(inputs_announce(run, missing, err));
    GM_TRY(inputs_move(run, true, err));
    GM_TRY(inputs_move(run, false, err));
    for (uint32_t i = 0; i < run->task.input_count; i++) {
        const struct gm_input *input = &run->program->program->inputs[i];
        if (run->task.inputs[i].kind == GM_TASK_INPUT_SLICE)
            GM_TRY(slice_load(run, i, err));
        if (!is_missing(run, i))
            continue;
        GM_TRY(gm_executor_load_input(executor, &run->task.inputs[i].root, input,
                                      belongs_on_host(run, i), err));
        run->held[i] = true;
    }
    /* Looked up when all are there: fetching may have moved the cache's places. */
    for (uint32_t i = 0; i < run->task.input_count; i++) {
        if (run->held[i])
            run->inputs[i] = gm_executor_input_use(executor, &run->task.inputs[i].root,
                                                   &run->program->program->inputs[i]);
    }
    return GM_OK;
}

static const struct gm_tensor_desc *output_desc(const struct gm_run *run, uint32_t index)
{
    const struct gm_program *program = run->program->program;
    return &program->values[program->outputs[index].value];
}

/* Where an input lies that an output may be written over: who computes alone gives up what nobody
   but the run holds. NULL: there is none. */
static struct gm_cached_tensor *place_under(const struct gm_run *run, uint32_t output)
{
    const uint32_t input = run->program->over[output];
    if (!run->executor->alone || run->task.iterations != 1 || input == GM_PLAN_NO_INPUT ||
        !run->held[input] || gm_exec_state(run->exec).plan->derived != NULL)
        return NULL;
    struct gm_cached_tensor *place =
        gm_tensor_cache_find(&run->executor->tensors, &run->task.inputs[input].root,
                             &run->program->program->inputs[input].desc);
    return place->holds == 1 ? place : NULL;
}

static enum gm_status outputs_make(struct gm_run *run, struct gm_error *err)
{
    for (uint32_t j = 0; j < run->program->program->output_count; j++) {
        if (place_under(run, j) == NULL)
            GM_TRY(gm_executor_buffer(run->executor, gm_tensor_size_bytes(output_desc(run, j)),
                                      &run->outputs[j], err));
    }
    return GM_OK;
}

/* This gives up the state, so it comes after every allocation that could be refused. */
static void inputs_overwrite(struct gm_run *run)
{
    for (uint32_t j = 0; j < run->program->program->output_count; j++) {
        if (run->outputs[j] != NULL)
            continue;
        const uint32_t input = run->program->over[j];
        run->outputs[j] = gm_tensor_cache_take(&run->executor->tensors, place_under(run, j));
        run->held[input] = false;
        run->overwritten[input] = true;
    }
}

bool gm_run_record_place(const struct gm_program *program, gm_value value, uint32_t *node,
                         uint32_t *output)
{
    if (value < program->input_count || program->node_count == 0)
        return false;
    const struct gm_node *writer = gm_program_writer(program, value);
    *node = (uint32_t)(writer - program->nodes);
    *output = value - writer->output_first;
    return true;
}

/* The root that the trace has of an output; NULL: it has none. */
static const struct gm_record *output_record(const struct gm_run *run,
                                             const struct gm_task_result *out, uint32_t index)
{
    const struct gm_program *program = run->program->program;
    uint32_t node;
    uint32_t output;
    if (!gm_run_record_place(program, program->outputs[index].value, &node, &output))
        return NULL;
    for (uint64_t i = out->record_count; i-- > 0;) {
        const struct gm_record *record = &out->records[i];
        if (record->iteration + 1 != run->task.iterations)
            break;
        if (record->op == node && record->output == output)
            return record;
    }
    return NULL;
}

/* A task gives the same outputs wherever it runs, so its name and a number name them as well. */
static enum gm_status outputs_name_alone(const struct gm_run *run, struct gm_task_result *out,
                                         struct gm_error *err)
{
    struct gm_hash task;
    enum gm_status status = gm_task_hash(&run->task, &task);
    if (status != GM_OK)
        return gm_error_set(err, status, "executor: a task cannot be named");
    for (uint32_t i = 0; i < run->program->program->output_count; i++) {
        struct gm_blake3 hasher;
        uint8_t number[4];
        gm_store_u32(number, i);
        gm_blake3_init_derive(&hasher, OUTPUT_CONTEXT);
        gm_blake3_update(&hasher, task.bytes, sizeof task.bytes);
        gm_blake3_update(&hasher, number, sizeof number);
        out->outputs[i].desc = *output_desc(run, i);
        out->outputs[i].root = gm_blake3_final(&hasher);
    }
    return GM_OK;
}

/* From the trace where it has them, else hashed here: without a trace, and outputs that are inputs.
 */
static enum gm_status outputs_name(struct gm_run *run, struct gm_task_result *out,
                                   struct gm_error *err)
{
    if (run->executor->alone)
        return outputs_name_alone(run, out, err);
    for (uint32_t i = 0; i < run->program->program->output_count; i++) {
        const struct gm_record *record = output_record(run, out, i);
        out->outputs[i].desc = *output_desc(run, i);
        if (record != NULL)
            out->outputs[i].root = record->root;
        else
            GM_TRY(gm_buffer_root(run->outputs[i], output_desc(run, i), 1, &out->outputs[i].root,
                                  err));
    }
    return GM_OK;
}

static enum gm_status trace_take(struct gm_run *run, struct gm_task_result *out,
                                 struct gm_error *err)
{
    uint64_t count;
    const struct gm_record *records = gm_exec_records(run->exec, &count);
    out->has_trace = run->program->trace != GM_TRACE_NONE;
    if (count == 0)
        return GM_OK;
    out->records = gm_mem_new(count, sizeof *out->records);
    if (out->records == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "a trace: not enough memory");
    memcpy(out->records, records, count * sizeof *records);
    out->record_count = count;
    return GM_OK;
}

/* Moves the output buffers into the cache, held. */
static void outputs_keep(struct gm_run *run, struct gm_task_result *out)
{
    struct gm_tensor_cache *cache = &run->executor->tensors;
    out->output_count = run->program->program->output_count;
    gm_tensor_cache_tick(cache);
    for (uint32_t i = 0; i < out->output_count; i++) {
        gm_tensor_cache_add(cache, &out->outputs[i].root, &out->outputs[i].desc, run->outputs[i],
                            true);
        run->outputs[i] = NULL;
    }
}

enum gm_status gm_task_outputs_root(const struct gm_task_output *outputs, uint32_t count,
                                    struct gm_hash *root, struct gm_error *err)
{
    struct gm_record *records = gm_mem_new(count, sizeof *records);
    if (records == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_task_output *output = &outputs[i];
        records[i] = (struct gm_record){.output = i,
                                        .dtype = output->desc.dtype,
                                        .rank = output->desc.rank,
                                        .root = output->root};
        memcpy(records[i].dims, output->desc.dims, sizeof records[i].dims);
    }
    const enum gm_status status = gm_tensor_list_root(records, count, root, err);
    gm_mem_free(records);
    return status;
}

enum gm_status gm_run_summarise(struct gm_run *run, const struct gm_task *task,
                                struct gm_task_result *out, struct gm_error *err)
{
    GM_TRY(gm_task_inputs_root(task, run->program->program, &out->inputs_root));
    enum gm_status status =
        gm_task_outputs_root(out->outputs, out->output_count, &out->outputs_root, err);
    if (status == GM_OK && out->has_trace)
        status = gm_trace_root(out->records, out->record_count, &out->trace_root, err);
    out->root_ns = gm_clock_monotonic_ns();
    if (!gm_u64_mul(run->program->flops, task->iterations, &out->flops))
        out->flops = UINT64_MAX;
    return status;
}

/* What is kept from task to task: as much as was ever held during one. So weights stay for the next
   shard, a house worker's optimizer state for the next update, and memory does not grow with the
   length of a job. What a job never changes stays beside that while its updates run. */
static void room_claim(struct gm_run *run)
{
    const struct gm_program *program = run->program->program;
    uint64_t *frozen_bytes = &run->executor->frozen_bytes;
    uint64_t bytes = 0, frozen = 0;
    bool on_data = false;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        bytes += is_missing(run, i) ? gm_tensor_size_bytes(&input->desc) : 0;
        frozen += input->frozen ? gm_tensor_size_bytes(&input->desc) : 0;
        on_data = on_data || input->source == GM_SOURCE_DATA;
    }
    run->executor->tensors.data_tasks += on_data;
    if (on_data)
        *frozen_bytes = frozen;
    else
        bytes += *frozen_bytes;
    for (uint32_t i = 0; i < program->output_count; i++)
        bytes += place_under(run, i) == NULL ? gm_tensor_size_bytes(output_desc(run, i)) : 0;
    gm_tensor_cache_need(&run->executor->tensors, bytes);
}

static enum gm_status run_exec(struct gm_run *run, struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_task *task = &run->task;
    struct gm_exec_args args = {task->seed, task->step, task->iterations};
    struct gm_device_pulse *pulse = run->executor->device->pulse;
    out->first_kernel_ns = gm_clock_monotonic_ns();
    if (pulse != NULL) {
        atomic_store(&pulse->usual_ms, run->program->longest_ms * task->iterations);
        atomic_store(&pulse->run, out->first_kernel_ns);
    }
    enum gm_status status =
        gm_exec_run(run->exec, &args, run->inputs, run->outputs, &out->bad_output, err);
    out->busy_ns = gm_clock_monotonic_ns() - out->first_kernel_ns;
    if (pulse != NULL)
        atomic_store(&pulse->run, 0);
    if (status == GM_OK)
        run->program->longest_ms =
            gm_u64_max(run->program->longest_ms, out->busy_ns / 1000000 / task->iterations + 1);
    out->diverged = status == GM_DIVERGED;
    return out->diverged ? GM_OK : status;
}

static enum gm_status run_compute(struct gm_run *run, struct gm_task_result *out,
                                  struct gm_error *err)
{
    const struct gm_run_hooks *hooks = run->executor->hooks;
    gm_tensor_cache_tick(&run->executor->tensors);
    uint32_t missing = inputs_hold(run);
    room_claim(run);
    GM_TRY(inputs_load(run, missing, err));
    if (hooks != NULL)
        GM_TRY(hooks->before(run, err));
    GM_TRY(outputs_make(run, err));
    GM_TRY(gm_run_prepare(run, err));
    inputs_overwrite(run);
    GM_TRY(run_exec(run, out, err));
    GM_TRY(trace_take(run, out, err));
    GM_TRY(outputs_name(run, out, err));
    if (hooks != NULL)
        GM_TRY(hooks->after(run, out, err));
    outputs_keep(run, out);
    return gm_run_summarise(run, &run->task, out, err);
}

enum gm_status gm_run_task_copy(const struct gm_task *task, struct gm_task *out,
                                struct gm_error *err)
{
    struct gm_task copy = *task;
    if (gm_task_init(out, task->input_count) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    memcpy(out->inputs, task->inputs, task->input_count * sizeof *task->inputs);
    copy.inputs = out->inputs;
    *out = copy;
    return GM_OK;
}

static enum gm_status run_init(struct gm_run *run, const struct gm_task *task,
                               struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_program *program = run->program->program;
    GM_TRY(gm_task_check(task, program, err));
    GM_TRY(gm_run_task_copy(task, &run->task, err));
    run->exec = run->program->execs[run->program->trace];
    run->inputs = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    run->outputs = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    run->held = gm_mem_new(program->input_count, sizeof *run->held);
    run->overwritten = gm_mem_new(program->input_count, sizeof *run->overwritten);
    run->results = gm_mem_new(program->output_count, sizeof *run->results);
    out->outputs = gm_mem_new(program->output_count, sizeof *out->outputs);
    if (run->inputs == NULL || run->outputs == NULL || run->held == NULL ||
        run->overwritten == NULL || run->results == NULL || out->outputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    return GM_OK;
}

void gm_run_fini(struct gm_run *run)
{
    if (run->program == NULL)
        return;
    const struct gm_program *program = run->program->program;
    for (uint32_t i = 0; run->held != NULL && i < program->input_count; i++) {
        if (run->held[i])
            gm_executor_release(run->executor, &run->task.inputs[i].root, &program->inputs[i].desc);
        else if (run->inputs != NULL && run->task.inputs[i].kind == GM_TASK_INPUT_TENSOR &&
                 !run->overwritten[i])
            gm_tensor_cache_buffer_free(&run->executor->tensors, run->inputs[i]);
    }
    for (uint32_t i = 0; run->outputs != NULL && i < program->output_count; i++)
        gm_tensor_cache_buffer_free(&run->executor->tensors, run->outputs[i]);
    for (uint32_t i = 0; i < run->result_count; i++)
        gm_executor_release(run->executor, &run->results[i].root, &run->results[i].desc);
    if (run->variant != NULL) {
        gm_exec_free(run->exec);
        gm_program_free(run->variant);
    }
    gm_mem_free(run->inputs);
    gm_mem_free(run->outputs);
    gm_mem_free(run->held);
    gm_mem_free(run->overwritten);
    gm_mem_free(run->results);
    gm_task_fini(&run->task);
    gm_program_cache_release(run->program);
    run->executor->programs.busy = false;
    *run = (struct gm_run){0};
}

/* The run stays, with what it left on the device, until the next one. */
static void run_keep(struct gm_run *run, const struct gm_task_result *out)
{
    for (uint32_t i = 0; i < out->output_count; i++) {
        if (gm_executor_hold(run->executor, &out->outputs[i].root, &out->outputs[i].desc) != GM_OK)
            break;
        run->results[run->result_count++] = out->outputs[i];
    }
    run->executor->last = *run;
    *run = (struct gm_run){0};
}

/* What stays on the device beside the task, such as an optimizer's state or other shards' results.
 */
static enum gm_status others_measure(const struct gm_tensor_cache *cache,
                                     const struct gm_task *task, uint64_t *size_bytes,
                                     struct gm_error *err)
{
    struct gm_hash *inputs = gm_mem_new(task->input_count, sizeof *inputs);
    size_t count = 0;
    if (inputs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "executor: not enough memory");
    for (uint32_t i = 0; i < task->input_count; i++) {
        if (task->inputs[i].kind == GM_TASK_INPUT_TENSOR)
            inputs[count++] = task->inputs[i].root;
    }
    qsort(inputs, count, sizeof *inputs, gm_hash_order);
    *size_bytes = 0;
    for (size_t i = 0; i < cache->count; i++) {
        const struct gm_cached_tensor *place = &cache->places[i];
        if (place->state == GM_CACHED_TENSOR && place->holds > 0 && !place->buffer->host &&
            bsearch(&place->root, inputs, count, sizeof *inputs, gm_hash_order) == NULL)
            *size_bytes += place->buffer->size_bytes;
    }
    gm_mem_free(inputs);
    return GM_OK;
}

/* `spent`: inputs were overwritten, so the task cannot run again. */
static enum gm_status run_once(struct gm_executor *executor, const struct gm_task *task,
                               struct gm_task_result *out, bool *spent, struct gm_error *err)
{
    struct gm_run run = {.executor = executor};
    uint64_t others_bytes = 0;
    *out = (struct gm_task_result){0};
    if (gm_program_cache_budget(&executor->programs, &task->program) == NULL)
        GM_TRY(others_measure(&executor->tensors, task, &others_bytes, err));
    GM_TRY(gm_program_cache_get(&executor->programs, &executor->source, &task->program,
                                task->profile, others_bytes, &run.program, err));
    enum gm_status status = run_init(&run, task, out, err);
    if (status == GM_OK)
        status = run_compute(&run, out, err);
    if (status == GM_OK && out->has_trace)
        run_keep(&run, out);
    if (status == GM_OK && out->has_trace && out->diverged && !out->has_place)
        status = gm_executor_place_find(executor, out, err);
    *spent = run.overwritten != NULL && memchr(run.overwritten, true, task->input_count) != NULL;
    gm_run_fini(&run);
    if (status != GM_OK)
        gm_task_result_drop(executor, out);
    return status;
}

enum gm_status gm_executor_run(struct gm_executor *executor, const struct gm_task *task,
                               struct gm_task_result *out, struct gm_error *err)
{
    gm_executor_copy_drop(executor);
    if (executor->hooks != NULL && executor->hooks->instead(executor, task, out))
        return GM_OK;
    gm_executor_forget(executor);
    for (bool spent = false;; gm_executor_forget(executor)) {
        const enum gm_status status = run_once(executor, task, out, &spent, err);
        if (!gm_memory_is_short(status) || spent ||
            !gm_program_cache_lower(&executor->programs, &task->program, task->profile))
            return status;
    }
}

void gm_task_result_drop(struct gm_executor *executor, struct gm_task_result *result)
{
    for (uint32_t i = 0; i < result->output_count; i++)
        gm_executor_release(executor, &result->outputs[i].root, &result->outputs[i].desc);
    gm_mem_free(result->outputs);
    gm_mem_free(result->records);
    *result = (struct gm_task_result){0};
}
