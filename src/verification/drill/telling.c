/* Drills: what a worker does wrong on purpose (lie.def), so that one can see it found out. Each is
   told as a careful cheat would: what follows from the lie is consistent with it. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/root.h"
#include "training/executor/state.h"
#include "verification/drill/lie.h"

enum { LARGE_BYTES = 64 }; /* from here on an output is taken for a tensor of weights */

static enum gm_lie lie_of(const struct gm_executor *executor)
{
    return (enum gm_lie)executor->hooks_number;
}

/* ---- before the run: other inputs ---- */

static bool input_is_weights(const struct gm_run *run, uint32_t index)
{
    const struct gm_tensor_desc *desc = &run->program->program->inputs[index].desc;
    const bool is_loss = lie_of(run->executor) == GM_LIE_POISON && gm_tensor_count(desc) == 1;
    return run->held[index] && desc->dtype == GM_DTYPE_F32 && !is_loss;
}

static void floats_change(enum gm_lie lie, uint32_t *bits, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        float value;
        memcpy(&value, &bits[i], sizeof value);
        if (lie == GM_LIE_DEEP)
            value *= 1.0009765625f;
        if (lie == GM_LIE_POISON) /* the weights before and after, and so their difference */
            value *= -1024.0f;
        memcpy(&bits[i], &value, sizeof value);
        if (lie == GM_LIE_LOW)
            bits[i] &= 0xffff0000u;
    }
}

/* A buffer of its own takes the place of the true tensor. */
static enum gm_status input_change(struct gm_run *run, uint32_t index, struct gm_error *err)
{
    struct gm_executor *executor = run->executor;
    const struct gm_device_ops *ops = executor->device->ops;
    const struct gm_tensor_desc *desc = &run->program->program->inputs[index].desc;
    uint64_t size_bytes = gm_tensor_size_bytes(desc);
    struct gm_buffer *buffer = NULL;
    uint32_t *bits = gm_mem_new(size_bytes, 1);
    if (bits == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "fault injection: not enough memory");
    enum gm_status status = ops->read(run->inputs[index], 0, bits, size_bytes, err);
    if (status == GM_OK)
        status = gm_executor_buffer(executor, size_bytes, &buffer, err);
    if (status == GM_OK) {
        floats_change(lie_of(executor), bits, size_bytes / sizeof *bits);
        status = ops->write(buffer, 0, bits, size_bytes, err);
    }
    gm_mem_free(bits);
    if (status != GM_OK) {
        gm_tensor_cache_buffer_free(&executor->tensors, buffer);
        return status;
    }
    gm_executor_release(executor, &run->task.inputs[index].root, desc);
    run->held[index] = false;
    run->inputs[index] = buffer;
    return GM_OK;
}

static enum gm_status inputs_change(struct gm_run *run, struct gm_error *err)
{
    uint32_t count = run->program->program->input_count;
    for (uint32_t k = 0; k < count; k++) {
        uint32_t index = (count / 2 + k) % count;
        if (!input_is_weights(run, index))
            continue;
        GM_TRY(input_change(run, index, err));
        if (lie_of(run->executor) == GM_LIE_DEEP)
            break;
    }
    return GM_OK;
}

/* ---- before the run: another program ---- */

static bool node_skip(struct gm_program *program, struct gm_node *node)
{
    static const float one = 1.0f;
    uint32_t bits;
    switch (node->op) {
    case GM_OP_ADD:
    case GM_OP_RELU:
    case GM_OP_GELU:
    case GM_OP_GELU_TANH:
    case GM_OP_SILU:
        break;
    default:
        return false;
    }
    if (program->values[node->output_first].dtype != GM_DTYPE_F32)
        return false;
    memcpy(&bits, &one, sizeof bits);
    node->op = GM_OP_SCALE;
    node->input_count = 1;
    node->attrs[0] = bits;
    return true;
}

/* Another value of the same shape, the latest that is there. */
static bool node_rewire(struct gm_program *program, struct gm_node *node)
{
    for (uint32_t i = 0; i < node->input_count; i++) {
        for (gm_value v = node->output_first; v-- > 0;) {
            if (v != node->inputs[i] &&
                gm_tensor_desc_equal(&program->values[v], &program->values[node->inputs[i]])) {
                node->inputs[i] = v;
                return true;
            }
        }
    }
    return false;
}

static enum gm_status program_copy(const struct gm_program *program, struct gm_program **out,
                                   struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = gm_program_encode(program, &bytes);
    if (status == GM_OK)
        status = gm_program_decode(gm_buf_view(&bytes), out, err);
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status program_change(struct gm_run *run, struct gm_error *err)
{
    struct gm_executor *executor = run->executor;
    struct gm_program *program;
    bool changed = false;
    GM_TRY(program_copy(run->program->program, &program, err));
    for (uint32_t k = 0; k < program->node_count && !changed; k++) {
        struct gm_node *node = &program->nodes[(program->node_count / 3 + k) % program->node_count];
        changed =
            lie_of(executor) == GM_LIE_SKIP ? node_skip(program, node) : node_rewire(program, node);
    }
    enum gm_status status = GM_OK;
    struct gm_exec *exec = NULL;
    if (!changed)
        status =
            gm_error_set(err, GM_UNSUPPORTED, "fault injection: the program gives nothing to %s",
                         gm_lie_name(lie_of(executor)));
    else
        status = gm_program_cache_exec(&executor->programs, run->program, program, &exec, err);
    if (status != GM_OK) {
        gm_program_free(program);
        return status;
    }
    run->variant = program;
    run->exec = exec;
    return GM_OK;
}

static enum gm_status before(struct gm_run *run, struct gm_error *err)
{
    switch (lie_of(run->executor)) {
    case GM_LIE_DEEP:
    case GM_LIE_LOW:
    case GM_LIE_POISON:
        return inputs_change(run, err);
    case GM_LIE_SKIP:
    case GM_LIE_WIRING:
        return program_change(run, err);
    default:
        return GM_OK;
    }
}

/* ---- after the run ---- */

static void output_spoil(enum gm_lie lie, float *data, uint64_t count)
{
    uint32_t noise = 12345;
    bool one = lie == GM_LIE_ELEMENT || lie == GM_LIE_SELECTIVE;
    if (one)
        data[1] = data[1] == 0.125f ? 0.25f : 0.125f;
    for (uint64_t i = 0; !one && i < count; i++) {
        noise = noise * 1664525u + 1013904223u;
        if (lie == GM_LIE_SCALED)
            data[i] *= 2.0f;
        else
            data[i] = lie == GM_LIE_RANDOM ? (float)(int32_t)noise * 0x1p-40f : 0.0f;
    }
}

/* The trace says what the output says. */
static void record_rename(const struct gm_run *run, struct gm_task_result *out, uint32_t index)
{
    const struct gm_program *program = run->program->program;
    uint32_t node;
    uint32_t output;
    if (!gm_run_record_place(program, program->outputs[index].value, &node, &output))
        return;
    for (uint64_t i = 0; i < out->record_count; i++) {
        struct gm_record *record = &out->records[i];
        if (record->iteration + 1 == run->task.iterations && record->op == node &&
            record->output == output)
            record->root = out->outputs[index].root;
    }
}

static enum gm_status output_change(struct gm_run *run, struct gm_task_result *out, uint32_t index,
                                    struct gm_error *err)
{
    const struct gm_device_ops *ops = run->executor->device->ops;
    struct gm_tile_layout layout;
    GM_TRY(gm_tensor_layout(&out->outputs[index].desc, &layout, err));
    float *data = gm_mem_new(layout.data_bytes, 1);
    if (data == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "fault injection: not enough memory");
    enum gm_status status = ops->read(run->outputs[index], 0, data, layout.data_bytes, err);
    if (status == GM_OK) {
        output_spoil(lie_of(run->executor), data, layout.data_bytes / sizeof *data);
        out->outputs[index].root = gm_tensor_root(&layout, data);
        record_rename(run, out, index);
        status = ops->write(run->outputs[index], 0, data, layout.data_bytes, err);
    }
    gm_mem_free(data);
    return status;
}

static bool output_is_large(const struct gm_task_result *out, uint32_t index)
{
    const struct gm_tensor_desc *desc = &out->outputs[index].desc;
    return desc->dtype == GM_DTYPE_F32 && gm_tensor_size_bytes(desc) >= LARGE_BYTES;
}

static enum gm_status outputs_change(struct gm_run *run, struct gm_task_result *out,
                                     struct gm_error *err)
{
    enum gm_lie lie = lie_of(run->executor);
    uint32_t count = run->program->program->output_count;
    uint32_t large = 0;
    uint32_t seen = 0;
    for (uint32_t i = 0; i < count; i++)
        large += output_is_large(out, i);
    for (uint32_t i = count; i-- > 0;) {
        if (!output_is_large(out, i) || (lie == GM_LIE_TRUNCATED && seen++ < large / 2))
            continue;
        GM_TRY(output_change(run, out, i, err));
        if (lie == GM_LIE_ELEMENT || lie == GM_LIE_SELECTIVE)
            break;
    }
    return GM_OK;
}

static bool record_is_output(const struct gm_task_result *out, uint32_t outputs,
                             const struct gm_record *record)
{
    for (uint32_t i = 0; i < outputs; i++) {
        if (gm_hash_equal(&out->outputs[i].root, &record->root))
            return true;
    }
    return false;
}

/* A rollout task says that it has chosen the answers that it was given. */
static enum gm_status answers_echo(struct gm_run *run, struct gm_task_result *out,
                                   struct gm_error *err)
{
    const struct gm_tensor_desc *desc = &out->outputs[0].desc;
    if (desc->dtype != GM_DTYPE_U32 ||
        !gm_tensor_desc_equal(desc, &run->program->program->inputs[0].desc))
        return GM_OK;
    out->outputs[0].root = run->task.inputs[0].root;
    record_rename(run, out, 0);
    return run->executor->device->ops->copy(run->outputs[0], 0, run->inputs[0],
                                            gm_tensor_size_bytes(desc), err);
}

static enum gm_status after(struct gm_run *run, struct gm_task_result *out, struct gm_error *err)
{
    uint32_t outputs = run->program->program->output_count;
    switch (lie_of(run->executor)) {
    case GM_LIE_ELEMENT:
    case GM_LIE_SELECTIVE:
    case GM_LIE_SCALED:
    case GM_LIE_ZERO:
    case GM_LIE_RANDOM:
    case GM_LIE_TRUNCATED:
        return outputs_change(run, out, err);
    case GM_LIE_TOKEN:
    case GM_LIE_SHARD:
    case GM_LIE_CARD:
        return answers_echo(run, out, err);
    case GM_LIE_GARBAGE:
        for (uint64_t i = 0; i < out->record_count; i++) {
            if (!record_is_output(out, outputs, &out->records[i]))
                out->records[i].root = gm_blake3(out->records[i].root.bytes, GM_HASH_SIZE);
        }
        return GM_OK;
    case GM_LIE_DIVERGED:
        out->diverged = true;
        out->has_place = out->record_count > 0;
        if (out->has_place) {
            const struct gm_record *last = &out->records[out->record_count - 1];
            out->place = (struct gm_task_place){last->iteration, last->op, last->output, 0};
        }
        return GM_OK;
    default:
        return GM_OK;
    }
}

/* ---- instead of a run ---- */

static enum gm_status result_again(struct gm_run *run, const struct gm_task *task,
                                   struct gm_task_result *out, struct gm_error *err)
{
    uint64_t count;
    const struct gm_record *records = gm_exec_records(run->exec, &count);
    out->outputs = gm_mem_new(run->result_count, sizeof *out->outputs);
    out->records = gm_mem_new(count, sizeof *out->records);
    if (out->outputs == NULL || out->records == NULL)
        return GM_NO_MEMORY;
    for (uint64_t i = 0; i < count; i++)
        out->records[i] = records[i];
    out->record_count = count;
    out->has_trace = true;
    for (uint32_t i = 0; i < run->result_count; i++) {
        out->outputs[i] = run->results[i];
        GM_TRY(gm_executor_hold(run->executor, &run->results[i].root, &run->results[i].desc));
        out->output_count = i + 1;
    }
    return gm_run_summarise(run, task, out, err);
}

static bool instead(struct gm_executor *executor, const struct gm_task *task,
                    struct gm_task_result *out)
{
    struct gm_run *run = &executor->last;
    struct gm_error err;
    if (lie_of(executor) != GM_LIE_STALE || run->program == NULL ||
        !gm_hash_equal(&run->task.program, &task->program))
        return false;
    *out = (struct gm_task_result){0};
    gm_task_fini(&executor->told);
    if (gm_run_task_copy(task, &executor->told, &err) == GM_OK &&
        result_again(run, task, out, &err) == GM_OK)
        return true;
    gm_task_result_drop(executor, out);
    return false;
}

static const struct gm_run_hooks hooks = {instead, before, after};

void gm_lie_set(struct gm_executor *executor, enum gm_lie lie)
{
    gm_executor_set_hooks(executor, lie == GM_LIE_NONE || lie == GM_LIE_POISON ? NULL : &hooks,
                          lie);
}

void gm_lie_poison(struct gm_executor *executor, bool on)
{
    gm_executor_set_hooks(executor, on ? &hooks : NULL, GM_LIE_POISON);
}
