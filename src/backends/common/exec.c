#include "backends/common/exec.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "foundations/base/guest.h"
#include "foundations/base/mem.h"

struct gm_exec {
    struct gm_device *device;
    const struct gm_program *program; /* the task's */
    enum gm_profile profile;
    struct gm_plan *plan;
    struct gm_prepared *prepared; /* NULL: it has nothing on the device */
    struct gm_workspace_user user;
    struct gm_exec_memory memory;
    struct gm_buffer **made;    /* per input: those that exec fills, else NULL */
    struct gm_buffer **shadows; /* per output: the second buffer of a carried one, else NULL */
    struct gm_buffer **inputs;  /* of the iteration at hand */
    struct gm_buffer **outputs; /* of the plan's program; those beyond the task's are exec's own */
    struct gm_buffer **floats;  /* of a run's outputs those of f32 */
    struct gm_hash *roots;      /* of the iteration at hand, per record of the plan */
    uint32_t *places;           /* per committed value: its place among an iteration's records */
    uint32_t place_count;
    struct gm_record *records;
    uint64_t record_capacity;
    uint64_t record_count; /* of the last run */
    uint32_t iteration;    /* at hand */
    bool has_run;          /* to the end */
};

static bool made_by_exec(const struct gm_input *input)
{
    return input->source != GM_SOURCE_TENSOR && input->source != GM_SOURCE_DATA;
}

static uint64_t output_bytes(const struct gm_program *program, uint32_t output)
{
    return gm_tensor_size_bytes(&program->values[program->outputs[output].value]);
}

/* An iteration reads carried values while it writes the next ones, so every carried output has two
   buffers, the caller's and a shadow, that take turns: nothing is copied and no input is changed.
 */
static enum gm_status make_buffers(struct gm_exec *exec, struct gm_error *err)
{
    const struct gm_program *program = exec->program;
    struct gm_device *device = exec->device;
    for (uint32_t i = 0; i < program->input_count; i++) {
        uint64_t size = gm_tensor_size_bytes(&program->inputs[i].desc);
        if (made_by_exec(&program->inputs[i]))
            GM_TRY(device->ops->buffer_new(device, size, &exec->made[i], err));
    }
    for (uint32_t c = 0; c < program->carry_count; c++) {
        uint32_t output = program->carries[c].output;
        if (exec->shadows[output] != NULL)
            continue;
        uint64_t size = output_bytes(program, output);
        GM_TRY(device->ops->buffer_new(device, size, &exec->shadows[output], err));
    }
    const struct gm_program *planned = exec->plan->program;
    for (uint32_t j = program->output_count; j < planned->output_count; j++) {
        const bool host = exec->plan->values[planned->outputs[j].value].host;
        GM_TRY((host ? device->ops->host_buffer_new : device->ops->buffer_new)(
            device, output_bytes(planned, j), &exec->outputs[j], err));
    }
    return GM_OK;
}

static enum gm_status make_records(struct gm_exec *exec, struct gm_error *err)
{
    const struct gm_program *program = exec->program;
    exec->made = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    exec->inputs = gm_mem_new(program->input_count, sizeof(struct gm_buffer *));
    exec->shadows = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    exec->outputs = gm_mem_new(exec->plan->program->output_count, sizeof(struct gm_buffer *));
    exec->floats = gm_mem_new(program->output_count, sizeof(struct gm_buffer *));
    if (exec->made == NULL || exec->inputs == NULL || exec->shadows == NULL ||
        exec->outputs == NULL || exec->floats == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to run a program");
    return GM_OK;
}

static enum gm_status check_supported(const struct gm_exec *exec, struct gm_error *err)
{
    if (!exec->device->profiles[gm_profile_offer(exec->profile)])
        return gm_error_set(err, GM_UNSUPPORTED, "this device is not offered for profile %s: %s",
                            gm_profile_name(exec->profile), exec->device->reason);
    for (uint32_t n = 0; n < exec->program->node_count; n++) {
        const struct gm_node *node = &exec->program->nodes[n];
        if (!exec->device->ops->supports(exec->device, node))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "operation %" PRIu32 " (%s) does not run on this device", n,
                                gm_op_find(node->op)->name);
    }
    return GM_OK;
}

/* A derived program takes the roots in an order of its own. */
static enum gm_status make_places(struct gm_exec *exec, struct gm_error *err)
{
    const struct gm_program *program = exec->program;
    exec->roots = gm_mem_new(exec->plan->record_count, sizeof(struct gm_hash));
    exec->places = gm_mem_new(program->value_count, sizeof *exec->places);
    if (exec->roots == NULL || exec->places == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a trace");
    for (uint32_t n = 0; exec->plan->trace != GM_TRACE_NONE && n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t j = 0; j < GM_OP_OUTPUTS_MAX; j++) {
            if ((node->commit >> j & 1) != 0)
                exec->places[node->output_first + j] = exec->place_count++;
        }
    }
    return GM_OK;
}

static enum gm_status set_up(struct gm_exec *exec, struct gm_error *err)
{
    GM_TRY(make_records(exec, err));
    GM_TRY(check_supported(exec, err));
    exec->memory = gm_exec_plan_memory(exec->device, exec->plan, exec->profile);
    return make_places(exec, err);
}

static void free_buffers(struct gm_exec *exec, struct gm_buffer **buffers, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        exec->device->ops->buffer_free(buffers[i]);
        buffers[i] = NULL;
    }
}

bool gm_exec_release(struct gm_exec *exec)
{
    if (exec == NULL || exec->prepared == NULL)
        return false;
    const uint32_t output_count = exec->program->output_count;
    free_buffers(exec, exec->made, exec->program->input_count);
    free_buffers(exec, exec->shadows, output_count);
    free_buffers(exec, exec->outputs + output_count,
                 exec->plan->program->output_count - output_count);
    exec->device->ops->prepared_free(exec->prepared);
    exec->prepared = NULL;
    exec->has_run = false;
    gm_workspace_leave(&exec->user);
    return true;
}

static void evict(void *exec)
{
    (void)gm_exec_release(exec);
}

enum gm_status gm_exec_prepare(struct gm_exec *exec, struct gm_workspace *workspace,
                               struct gm_error *err)
{
    if (exec->prepared != NULL)
        return GM_OK;
    if (workspace != NULL)
        GM_TRY(gm_workspace_reserve(workspace, exec->memory.workspace_bytes, err));
    GM_TRY(exec->device->ops->prepare(exec->device, exec->plan, exec->profile,
                                      workspace != NULL ? workspace->buffer : NULL, &exec->prepared,
                                      err));
    if (workspace != NULL)
        gm_workspace_join(workspace, &exec->user, evict, exec);
    const enum gm_status status = make_buffers(exec, err);
    if (status != GM_OK)
        (void)gm_exec_release(exec);
    return status;
}

enum gm_status gm_exec_unprepared(struct gm_device *device, struct gm_plan *plan,
                                  enum gm_profile profile, struct gm_exec **out,
                                  struct gm_error *err)
{
    struct gm_exec *exec = gm_mem_new(1, sizeof *exec);
    if (exec == NULL) {
        gm_plan_free(plan);
        return gm_error_set(err, GM_NO_MEMORY, "no memory to run a program");
    }
    exec->device = device;
    exec->program = plan->task;
    exec->profile = profile;
    exec->plan = plan;
    enum gm_status status = set_up(exec, err);
    if (status != GM_OK) {
        gm_exec_free(exec);
        return status;
    }
    *out = exec;
    return GM_OK;
}

enum gm_status gm_exec_planned(struct gm_device *device, struct gm_plan *plan,
                               enum gm_profile profile, struct gm_exec **out, struct gm_error *err)
{
    struct gm_exec *exec = NULL;
    GM_TRY(gm_exec_unprepared(device, plan, profile, &exec, err));
    const enum gm_status status = gm_exec_prepare(exec, NULL, err);
    if (status == GM_OK)
        *out = exec;
    else
        gm_exec_free(exec);
    return status;
}

enum gm_status gm_exec_new(struct gm_device *device, const struct gm_program *program,
                           enum gm_profile profile, enum gm_trace trace, struct gm_exec **out,
                           struct gm_error *err)
{
    struct gm_plan *plan;
    GM_TRY(gm_plan_new(program, trace, &plan, err));
    plan->spare_bytes = UINT64_MAX / 8; /* there is no limit */
    return gm_exec_planned(device, plan, profile, out, err);
}

bool gm_exec_input_on_host(const struct gm_exec *exec, uint32_t input)
{
    return exec->plan->values[input].host;
}

void gm_exec_free(struct gm_exec *exec)
{
    if (exec == NULL)
        return;
    (void)gm_exec_release(exec);
    gm_mem_free(exec->made);
    gm_mem_free(exec->shadows);
    gm_mem_free(exec->places);
    gm_mem_free(exec->inputs);
    gm_mem_free(exec->outputs);
    gm_mem_free(exec->floats);
    gm_mem_free(exec->roots);
    gm_mem_free(exec->records);
    gm_plan_free(exec->plan);
    gm_mem_free(exec);
}

struct gm_exec_memory gm_exec_memory(const struct gm_exec *exec)
{
    return exec->memory;
}

/* ---- one run ---- */

static enum gm_status check_args(const struct gm_exec *exec, const struct gm_exec_args *args,
                                 struct gm_buffer *const *inputs, struct gm_buffer *const *outputs,
                                 struct gm_error *err)
{
    const struct gm_program *program = exec->program;
    if (args->iterations == 0 || args->iterations - 1 > UINT32_MAX - args->step)
        return gm_error_set(err, GM_INVALID,
                            "%" PRIu32 " iterations from step %" PRIu32
                            ", expected at least 1 and steps below 2^32",
                            args->iterations, args->step);
    for (uint32_t i = 0; i < program->input_count; i++) {
        uint64_t size = gm_tensor_size_bytes(&program->inputs[i].desc);
        if (made_by_exec(&program->inputs[i]))
            continue;
        if (inputs[i] == NULL || inputs[i]->size_bytes != size)
            return gm_error_set(
                err, GM_INVALID, "input %s has %" PRIu64 " bytes, expected %" PRIu64,
                program->inputs[i].name, inputs[i] == NULL ? 0 : inputs[i]->size_bytes, size);
    }
    for (uint32_t j = 0; j < program->output_count; j++) {
        uint64_t size = output_bytes(program, j);
        if (outputs[j] == NULL || outputs[j]->size_bytes != size)
            return gm_error_set(
                err, GM_INVALID, "output %s has room for %" PRIu64 " bytes, expected %" PRIu64,
                program->outputs[j].name, outputs[j] == NULL ? 0 : outputs[j]->size_bytes, size);
    }
    return GM_OK;
}

static enum gm_status write_u32(struct gm_exec *exec, uint32_t input, const uint32_t *words,
                                uint64_t size_bytes, struct gm_error *err)
{
    struct gm_buffer *buffer = exec->made[input];
    assert(buffer->size_bytes == size_bytes);
    return exec->device->ops->write(buffer, 0, words, size_bytes, err);
}

static enum gm_status write_made(struct gm_exec *exec, const struct gm_exec_args *args,
                                 uint32_t iteration, struct gm_error *err)
{
    const struct gm_program *program = exec->program;
    const uint32_t step = args->step + iteration;
    const uint32_t seed[2] = {(uint32_t)args->seed, (uint32_t)(args->seed >> 32)};
    for (uint32_t i = 0; i < program->input_count; i++) {
        switch (program->inputs[i].source) {
        case GM_SOURCE_STEP:
            GM_TRY(write_u32(exec, i, &step, sizeof step, err));
            break;
        case GM_SOURCE_ITERATION:
            GM_TRY(write_u32(exec, i, &iteration, sizeof iteration, err));
            break;
        case GM_SOURCE_SEED:
            GM_TRY(write_u32(exec, i, seed, sizeof seed, err));
            break;
        case GM_SOURCE_TENSOR:
        case GM_SOURCE_FROZEN:
        case GM_SOURCE_DATA:
            break;
        }
    }
    return GM_OK;
}

/* Which buffers this iteration reads and writes. The last one writes the caller's. */
static void choose_buffers(struct gm_exec *exec, const struct gm_exec_args *args,
                           uint32_t iteration, struct gm_buffer *const *inputs,
                           struct gm_buffer *const *outputs)
{
    const struct gm_program *program = exec->program;
    bool to_shadow = (args->iterations - 1 - iteration) % 2 != 0;
    for (uint32_t j = 0; j < program->output_count; j++)
        exec->outputs[j] = to_shadow && exec->shadows[j] != NULL ? exec->shadows[j] : outputs[j];
    for (uint32_t i = 0; i < program->input_count; i++)
        exec->inputs[i] = exec->made[i] != NULL ? exec->made[i] : inputs[i];
    for (uint32_t c = 0; iteration > 0 && c < program->carry_count; c++) {
        uint32_t output = program->carries[c].output;
        exec->inputs[program->carries[c].input] =
            to_shadow ? outputs[output] : exec->shadows[output];
    }
}

/* Outputs that the device does not write: the value is an input, or was named before. */
static enum gm_status copy_outputs(struct gm_exec *exec, struct gm_error *err)
{
    const struct gm_program *program = exec->plan->program;
    for (uint32_t j = 0; j < program->output_count; j++) {
        const struct gm_plan_value *at = &exec->plan->values[program->outputs[j].value];
        struct gm_buffer *source = NULL;
        if (at->place == GM_PLACE_INPUT)
            source = exec->inputs[at->index];
        else if (at->place == GM_PLACE_OUTPUT && at->index != j)
            source = exec->outputs[at->index];
        if (source != NULL)
            GM_TRY(exec->device->ops->copy(exec->outputs[j], 0, source, output_bytes(program, j),
                                           err));
    }
    return GM_OK;
}

static bool is_f32(const struct gm_program *program, uint32_t output)
{
    return program->values[program->outputs[output].value].dtype == GM_DTYPE_F32;
}

/* Asked for all at once, since every answer of a GPU is waited for; only after a bad one is each of
   them looked at. */
static enum gm_status check_finite(struct gm_exec *exec, struct gm_buffer *const *outputs,
                                   uint32_t *bad_output, struct gm_error *err)
{
    const struct gm_program *program = exec->program;
    uint32_t count = 0;
    bool finite = true;
    for (uint32_t j = 0; j < program->output_count; j++) {
        if (is_f32(program, j))
            exec->floats[count++] = outputs[j];
    }
    if (count > 0)
        GM_TRY(exec->device->ops->finite(exec->floats, count, &finite, err));
    for (uint32_t j = 0; !finite && j < program->output_count; j++) {
        bool this_one = true;
        if (is_f32(program, j))
            GM_TRY(exec->device->ops->finite(&outputs[j], 1, &this_one, err));
        if (this_one)
            continue;
        if (bad_output != NULL)
            *bad_output = j;
        return gm_error_set(err, GM_DIVERGED, "output %s holds NaN or infinity",
                            program->outputs[j].name);
    }
    return GM_OK;
}

/* Room for every record of the run, so that no iteration has to ask for more. */
static enum gm_status reserve_records(struct gm_exec *exec, uint32_t iterations,
                                      struct gm_error *err)
{
    uint64_t count = (uint64_t)exec->place_count * iterations;
    if (count > GM_EXEC_RECORDS_MAX)
        return gm_error_set(err, GM_LIMIT,
                            "a trace of %" PRIu64 " records (%" PRIu32
                            " iterations), expected at most %d",
                            count, iterations, GM_EXEC_RECORDS_MAX);
    if (count <= exec->record_capacity)
        return GM_OK;
    gm_mem_free(exec->records);
    exec->record_capacity = 0;
    exec->records = gm_mem_new(count, sizeof *exec->records);
    if (exec->records == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a trace of %" PRIu64 " records",
                            count);
    exec->record_capacity = count;
    return GM_OK;
}

static void describe_records(const struct gm_exec *exec, uint32_t iteration,
                             struct gm_record *record)
{
    for (uint32_t n = 0; n < exec->program->node_count; n++) {
        const struct gm_node *node = &exec->program->nodes[n];
        for (uint32_t j = 0; j < GM_OP_OUTPUTS_MAX; j++) {
            if ((node->commit >> j & 1) == 0)
                continue;
            const struct gm_tensor_desc *desc = &exec->program->values[node->output_first + j];
            *record = (struct gm_record){.iteration = iteration,
                                         .op = n,
                                         .output = j,
                                         .dtype = desc->dtype,
                                         .rank = desc->rank};
            memcpy(record++->dims, desc->dims, sizeof desc->dims);
        }
    }
}

/* The device has the roots of values that were there whole; those of others are outputs. */
static enum gm_status take_roots(struct gm_exec *exec, uint32_t iteration, struct gm_error *err)
{
    const struct gm_plan *plan = exec->plan;
    if (exec->place_count == 0)
        return GM_OK;
    struct gm_record *records = &exec->records[(uint64_t)iteration * exec->place_count];
    describe_records(exec, iteration, records);
    GM_TRY(exec->device->ops->roots(exec->prepared, exec->roots, err));
    for (uint32_t r = 0; r < plan->record_count; r++)
        records[exec->places[plan->values[plan->records[r].value].origin]].root = exec->roots[r];
    for (uint32_t j = exec->program->output_count; j < plan->program->output_count; j++) {
        const gm_value value = plan->values[plan->program->outputs[j].value].root_of;
        if (value != GM_VALUE_NONE)
            GM_TRY(exec->device->ops->read(exec->outputs[j], 0, &records[exec->places[value]].root,
                                           sizeof(struct gm_hash), err));
    }
    return GM_OK;
}

static enum gm_status run_iterations(struct gm_exec *exec, const struct gm_exec_args *args,
                                     struct gm_buffer *const *inputs,
                                     struct gm_buffer *const *outputs, struct gm_error *err)
{
    for (uint32_t iteration = 0; iteration < args->iterations; iteration++) {
        gm_guest_wait(exec->device->stop);
        exec->iteration = iteration;
        GM_TRY(write_made(exec, args, iteration, err));
        choose_buffers(exec, args, iteration, inputs, outputs);
        GM_TRY(exec->device->ops->run(exec->prepared, exec->inputs, exec->outputs, err));
        gm_device_meanwhile_call(exec->device);
        GM_TRY(copy_outputs(exec, err));
        GM_TRY(take_roots(exec, iteration, err));
        if (gm_device_is_stopped(exec->device))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
    return exec->device->ops->wait(exec->device, err);
}

enum gm_status gm_exec_run(struct gm_exec *exec, const struct gm_exec_args *args,
                           struct gm_buffer *const *inputs, struct gm_buffer *const *outputs,
                           uint32_t *bad_output, struct gm_error *err)
{
    assert(exec->prepared != NULL);
    GM_TRY(check_args(exec, args, inputs, outputs, err));
    exec->has_run = false;
    exec->record_count = 0;
    GM_TRY(reserve_records(exec, args->iterations, err));
    GM_TRY(run_iterations(exec, args, inputs, outputs, err));
    enum gm_status status = check_finite(exec, outputs, bad_output, err);
    if (status == GM_OK || status == GM_DIVERGED) {
        exec->has_run = true;
        exec->record_count = (uint64_t)exec->place_count * args->iterations;
    }
    return status;
}

struct gm_exec_state gm_exec_state(const struct gm_exec *exec)
{
    return (struct gm_exec_state){exec->plan, exec->prepared, exec->outputs, exec->iteration};
}

/* ---- what a run left ---- */

const struct gm_record *gm_exec_records(const struct gm_exec *exec, uint64_t *count)
{
    *count = exec->record_count;
    return exec->record_count > 0 ? exec->records : NULL;
}

static bool is_kept(const struct gm_exec *exec, gm_value value)
{
    const struct gm_plan *plan = exec->plan;
    if (plan->trace != GM_TRACE_KEPT)
        return false;
    uint32_t low = 0; /* records stand in the order of their values */
    uint32_t high = plan->record_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (plan->records[middle].value < value)
            low = middle + 1;
        else
            high = middle;
    }
    return low < plan->record_count && plan->records[low].value == value;
}

enum gm_status gm_exec_value_read(struct gm_exec *exec, gm_value value, uint64_t offset_bytes,
                                  void *target, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_device_ops *ops = exec->device->ops;
    if (!exec->has_run || value >= exec->program->value_count)
        return gm_error_set(err, GM_NOT_FOUND, "value %" PRIu32 ": %s", value,
                            exec->has_run ? "the program has no such value" : "nothing has run");
    uint64_t whole_bytes = gm_tensor_size_bytes(&exec->program->values[value]);
    if (offset_bytes > whole_bytes || size_bytes > whole_bytes - offset_bytes)
        return gm_error_set(err, GM_INVALID,
                            "value %" PRIu32 ": %" PRIu64 " bytes at %" PRIu64
                            ", but it has %" PRIu64,
                            value, size_bytes, offset_bytes, whole_bytes);
    if (value < exec->program->input_count)
        return ops->read(exec->inputs[value], offset_bytes, target, size_bytes, err);
    for (uint32_t j = 0; j < exec->program->output_count; j++) {
        if (exec->program->outputs[j].value == value)
            return ops->read(exec->outputs[j], offset_bytes, target, size_bytes, err);
    }
    if (!is_kept(exec, value))
        return gm_error_set(err, GM_NOT_FOUND, "value %" PRIu32 " is not kept", value);
    return ops->value_read(exec->prepared, value, offset_bytes, target, size_bytes, err);
}

enum gm_status gm_exec_columns_read(struct gm_exec *exec, gm_value value, uint64_t first,
                                    void *target, struct gm_error *err)
{
    if (!exec->has_run || value >= exec->program->value_count || !is_kept(exec, value) ||
        exec->plan->values[value].place != GM_PLACE_ARENA)
        return gm_error_set(err, GM_NOT_FOUND, "value %" PRIu32 " is not kept", value);
    const struct gm_tensor_desc *desc = &exec->program->values[value];
    if (desc->rank != 2 || gm_dtype_size_bytes(desc->dtype) != 4 || first > desc->dims[1] ||
        desc->dims[1] - first < GM_EXEC_COLUMNS)
        return gm_error_set(err, GM_INVALID,
                            "value %" PRIu32 " is no matrix with columns from %" PRIu64, value,
                            first);
    const struct gm_columns columns = {.offset_bytes = 4 * first,
                                       .width_bytes = 4 * GM_EXEC_COLUMNS,
                                       .stride_bytes = 4 * desc->dims[1],
                                       .row_count = desc->dims[0]};
    return exec->device->ops->columns_read(exec->prepared, value, &columns, target, err);
}
