/* A program made ready: an arena, scratch memory for its neediest operation, and one pointer per
   value. Running walks the nodes; nothing is allocated. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "backends/cpu/device.h"
#include "backends/cpu/fuse.h"
#include "backends/cpu/gemm/gemm_level.h"
#include "backends/cpu/pool_halt.h"
#include "backends/cpu/trace.h"
#include "foundations/base/fpmode.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

struct cpu_prepared {
    struct gm_prepared base; /* first */
    const struct gm_plan *plan;
    struct gm_cpu_memory arena;
    struct gm_cpu_memory scratch;
    struct gm_cpu_memory pointers; /* void * per value */
    struct gm_cpu_trace trace;
    struct gm_cpu_sum sum;
    struct gm_fusion *fusions; /* per node */
};

static const struct gm_gemm_level *gemm_of(const struct gm_cpu_device *device,
                                           const struct gm_node *node)
{
    return node->tc != 0 && device->ops->tc != NULL ? &device->ops->tc[node->tc - 1] : device->gemm;
}

static struct gm_cpu_call call_of(struct gm_cpu_device *device, const struct gm_program *program,
                                  const struct gm_node *node)
{
    struct gm_cpu_call call = {.ops = device->ops,
                               .pool = device->pool,
                               .gemm = gemm_of(device, node),
                               .node = node,
                               .values = program->values,
                               .outputs = &program->values[node->output_first]};
    for (uint32_t i = 0; i < node->input_count; i++)
        call.inputs[i] = &program->values[node->inputs[i]];
    return call;
}

static uint64_t scratch_bytes(struct gm_cpu_device *device, const struct gm_program *program)
{
    uint64_t most = 0;
    for (uint32_t i = 0; i < program->node_count; i++) {
        struct gm_cpu_call call = call_of(device, program, &program->nodes[i]);
        uint64_t size = gm_cpu_scratch_bytes(&call);
        most = size > most ? size : most;
    }
    return most;
}

static uint64_t pointer_bytes(const struct gm_program *program)
{
    return program->value_count * sizeof(void *);
}

uint64_t gm_cpu_unshared_bytes(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile)
{
    (void)profile;
    return pointer_bytes(plan->program) + gm_cpu_trace_bytes(gm_cpu_device_of(device), plan);
}

uint64_t gm_cpu_overhead_bytes(const struct gm_device *device, const struct gm_plan *plan,
                               enum gm_profile profile)
{
    return scratch_bytes(gm_cpu_device_of(device), plan->program) +
           gm_cpu_unshared_bytes(device, plan, profile);
}

static enum gm_status arena_make(struct cpu_prepared *p, struct gm_buffer *workspace,
                                 struct gm_error *err)
{
    struct gm_cpu_device *cpu = gm_cpu_device_of(p->base.device);
    const uint64_t arena = p->plan->arena_bytes, scratch = scratch_bytes(cpu, p->plan->program);
    if (workspace == NULL || workspace->size_bytes < arena + scratch) {
        GM_TRY(gm_cpu_memory_new(cpu, arena, "tensor arena", &p->arena, err));
        return gm_cpu_memory_new(cpu, scratch, "scratch area", &p->scratch, err);
    }
    assert(arena % GM_PLAN_ALIGN_BYTES == 0);
    p->arena.data = ((struct gm_cpu_buffer *)workspace)->memory.data;
    p->scratch.data = (unsigned char *)p->arena.data + arena;
    return GM_OK;
}

static enum gm_status fusions_make(struct cpu_prepared *p, const struct gm_cpu_ops *ops,
                                   struct gm_error *err)
{
    p->sum = gm_cpu_sum_find(p->plan, ops);
    p->fusions = gm_mem_new(p->plan->program->node_count, sizeof *p->fusions);
    if (p->fusions == NULL || gm_cpu_fusions_find(p->plan, ops, p->fusions) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "cpu: no memory for a program's record");
    return GM_OK;
}

/* Exact is as fast as it gets here, so it serves fast/1, too. */
enum gm_status gm_cpu_prepare(struct gm_device *device, const struct gm_plan *plan,
                              enum gm_profile profile, struct gm_buffer *workspace,
                              struct gm_prepared **out, struct gm_error *err)
{
    (void)profile;
    struct gm_cpu_device *cpu = gm_cpu_device_of(device);
    struct cpu_prepared *p = gm_mem_new(1, sizeof *p);
    if (p == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cpu: no memory for a program's record");
    p->base.device = device;
    p->plan = plan;
    cpu->object_count++;
    enum gm_status status;
    GM_TRY_GOTO(status, arena_make(p, workspace, err), fail);
    GM_TRY_GOTO(
        status,
        gm_cpu_memory_new(cpu, pointer_bytes(plan->program), "table of values", &p->pointers, err),
        fail);
    GM_TRY_GOTO(status, fusions_make(p, cpu->ops, err), fail);
    GM_TRY_GOTO(status, gm_cpu_trace_init(&p->trace, cpu, plan, &p->sum, err), fail);
    *out = &p->base;
    return GM_OK;
fail:
    gm_cpu_prepared_free(&p->base);
    return status;
}

void gm_cpu_prepared_free(struct gm_prepared *prepared)
{
    if (prepared == NULL)
        return;
    struct cpu_prepared *p = (struct cpu_prepared *)prepared;
    struct gm_cpu_device *cpu = gm_cpu_device_of(prepared->device);
    gm_cpu_memory_free(cpu, &p->arena);
    gm_cpu_memory_free(cpu, &p->scratch);
    gm_cpu_memory_free(cpu, &p->pointers);
    gm_cpu_trace_fini(&p->trace, cpu);
    cpu->object_count--;
    gm_mem_free(p->fusions);
    gm_mem_free(p);
}

static void *buffer_data(struct gm_buffer *buffer, uint64_t size_bytes)
{
    assert(buffer != NULL && buffer->size_bytes >= size_bytes);
    (void)size_bytes;
    return ((struct gm_cpu_buffer *)buffer)->memory.data;
}

static void place_values(struct cpu_prepared *p, struct gm_buffer *const *inputs,
                         struct gm_buffer *const *outputs)
{
    const struct gm_program *program = p->plan->program;
    void **pointers = p->pointers.data;
    for (uint32_t v = 0; v < program->value_count; v++) {
        const struct gm_plan_value *at = &p->plan->values[v];
        uint64_t size_bytes = gm_tensor_size_bytes(&program->values[v]);
        if (at->place == GM_PLACE_INPUT)
            pointers[v] = buffer_data(inputs[at->index], size_bytes);
        else if (at->place == GM_PLACE_OUTPUT)
            pointers[v] = buffer_data(outputs[at->index], size_bytes);
        else
            pointers[v] = (unsigned char *)p->arena.data + at->offset_bytes;
    }
    if (p->sum.in_place)
        pointers[p->sum.term] = pointers[p->sum.total];
}

/* Nothing is read by an index that came from outside before it was looked at. */
static enum gm_status check_indices(const struct gm_cpu_call *call, struct gm_error *err)
{
    struct gm_index_check check;
    if (!gm_lower_index_check(call->node, call->values, &check))
        return GM_OK;
    const uint32_t *indices = call->in[check.input];
    uint64_t count = gm_tensor_count(call->inputs[check.input]);
    for (uint64_t i = 0; i < count; i++) {
        if (!gm_index_allowed(&check, indices[i]))
            return gm_error_set(err, GM_INVALID,
                                "%s: index %" PRIu32 " at position %" PRIu64
                                " is beyond the table, expected less than %" PRIu64,
                                gm_op_find(call->node->op)->name, indices[i], i, check.limit);
    }
    return GM_OK;
}

static struct gm_cpu_buffer *output_buffer(const struct cpu_prepared *p, gm_value value,
                                           struct gm_buffer *const *outputs)
{
    if (p->sum.in_place && value == p->sum.term)
        value = p->sum.total;
    const struct gm_plan_value *at = &p->plan->values[value];
    return at->place == GM_PLACE_OUTPUT ? (struct gm_cpu_buffer *)outputs[at->index] : NULL;
}

/* Runs an operation that writes the outputs of `last`; buffers among them know from it whether
   their numbers are finite. Who adds in place has seen those that it changed. */
static void run_call(const struct cpu_prepared *p, struct gm_cpu_call *call,
                     const struct gm_node *last, struct gm_buffer *const *outputs)
{
    const gm_value first = last->output_first;
    const uint32_t output_count = gm_op_find(last->op)->output_count;
    bool all_finite = false;
    for (uint32_t j = 0; j < output_count; j++)
        if (output_buffer(p, first + j, outputs) != NULL)
            call->all_finite = &all_finite;
    gm_cpu_call_run(call);
    for (uint32_t j = 0; j < output_count && call->all_finite != NULL; j++) {
        struct gm_cpu_buffer *buffer = output_buffer(p, first + j, outputs);
        if (buffer != NULL)
            buffer->finite = all_finite && (call->next_in != call->out[0] || buffer->finite);
    }
}

/* Runs node n; *done counts it, and the one after it when that was done on the way. */
static enum gm_status run_node(struct cpu_prepared *p, uint32_t n, struct gm_buffer *const *outputs,
                               uint32_t *done, struct gm_error *err)
{
    const struct gm_program *program = p->plan->program;
    const struct gm_node *node = &program->nodes[n];
    struct gm_cpu_call call = call_of(gm_cpu_device_of(p->base.device), program, node);
    void *const *pointers = p->pointers.data;
    const struct gm_node *last = node;
    for (uint32_t i = 0; i < node->input_count; i++)
        call.in[i] = pointers[node->inputs[i]];
    *done = 1;
    if (gm_cpu_fuses_next(p->plan, call.ops, n)) {
        last = call.next = &program->nodes[n + 1];
        call.next_in = pointers[last->inputs[0]];
        call.outputs = &program->values[last->output_first];
        *done = 2;
    } else if (p->fusions[n].kind == GM_FUSION_PRODUCT_SUM) {
        last = node + 1;
        call.addend = pointers[gm_fusion_addend(node)];
        *done = 2;
    }
    for (uint32_t j = 0; j < gm_op_find(last->op)->output_count; j++)
        call.out[j] = pointers[last->output_first + j];
    if (gm_cpu_trace_expects(&p->trace, n + *done - 1, call.out[0])) {
        call.finished = gm_cpu_trace_finished;
        call.finished_ctx = &p->trace;
    }
    call.later_count = program->node_count - n - 1;
    call.pointers = pointers;
    call.scratch = p->scratch.data;
    enum gm_status status = check_indices(&call, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "operation %" PRIu32, n);
    run_call(p, &call, last, outputs);
    return GM_OK;
}

/* The same for a group that may begin there. */
static enum gm_status run_group(struct cpu_prepared *p, uint32_t n,
                                struct gm_buffer *const *outputs, uint32_t *done,
                                struct gm_error *err)
{
    const struct gm_fusion *fusion = &p->fusions[n];
    if (fusion->kind != GM_FUSION_CHAIN)
        return run_node(p, n, outputs, done, err);
    const struct gm_program *program = p->plan->program;
    struct gm_cpu_call call =
        call_of(gm_cpu_device_of(p->base.device), program, &program->nodes[n]);
    call.group = call.node;
    call.group_count = *done = fusion->node_count;
    call.group_unstored = fusion->unstored;
    call.pointers = p->pointers.data;
    call.scratch = p->scratch.data;
    call.ops->fast[GM_OP_COMBINE].run(&call); /* This entry runs any chain. */
    for (uint32_t i = 0; i < fusion->node_count; i++) {
        struct gm_cpu_buffer *buffer = output_buffer(p, call.group[i].output_first, outputs);
        if (buffer != NULL)
            buffer->finite = false;
    }
    return GM_OK;
}

/* Operations that another did on its way have taken no time. */
static void watch_tell(const struct cpu_prepared *p, uint32_t n, uint32_t count, uint64_t start_ns)
{
    const struct gm_device_watch *watch = p->base.device->watch;
    const uint64_t end_ns = gm_clock_monotonic_ns();
    for (uint32_t i = 0; i < count; i++)
        watch->operation(watch->ctx, p->plan->program, n + i, i == 0 ? start_ns : end_ns, end_ns);
}

static enum gm_status run_nodes(struct cpu_prepared *p, struct gm_buffer *const *outputs,
                                struct gm_error *err)
{
    struct gm_cpu_device *device = gm_cpu_device_of(p->base.device);
    const bool watched = device->base.watch != NULL;
    uint32_t done;
    gm_cpu_trace_begin(&p->trace);
    for (uint32_t n = 0; n < p->plan->program->node_count; n += done) {
        const uint64_t start_ns = watched ? gm_clock_monotonic_ns() : 0;
        GM_TRY(run_group(p, n, outputs, &done, err));
        for (uint32_t i = 0; i < done && !gm_device_is_stopped(&device->base); i++)
            gm_cpu_trace_node(&p->trace, device->pool, n + i, p->pointers.data);
        if (gm_device_is_stopped(&device->base))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        if (watched)
            watch_tell(p, n, done, start_ns);
    }
    return GM_OK;
}

enum gm_status gm_cpu_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                          struct gm_buffer *const *outputs, struct gm_error *err)
{
    struct cpu_prepared *p = (struct cpu_prepared *)prepared;
    struct gm_cpu_device *device = gm_cpu_device_of(prepared->device);
    place_values(p, inputs, outputs);
    uint64_t mode = gm_fpmode_enter();
    gm_pool_heed(device->pool, device->base.stop);
    enum gm_status status = run_nodes(p, outputs, err);
    gm_pool_heed(device->pool, NULL);
    gm_fpmode_restore(mode);
    return status;
}

enum gm_status gm_cpu_roots(struct gm_prepared *prepared, struct gm_hash *out, struct gm_error *err)
{
    const struct cpu_prepared *p = (struct cpu_prepared *)prepared;
    (void)err;
    if (p->plan->record_count > 0)
        memcpy(out, p->trace.roots, p->plan->record_count * sizeof *out);
    return GM_OK;
}

/* Not always at the plan's offset: the term of a sum in place lies in the sum's buffer. */
static const unsigned char *kept(const struct gm_prepared *prepared, gm_value value)
{
    const struct cpu_prepared *p = (const struct cpu_prepared *)prepared;
    void *const *pointers = p->pointers.data;
    assert(p->plan->values[value].origin != GM_VALUE_NONE);
    return pointers[value];
}

enum gm_status gm_cpu_value_read(struct gm_prepared *prepared, gm_value value,
                                 uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                 struct gm_error *err)
{
    (void)err;
    if (size_bytes > 0)
        memcpy(target, kept(prepared, value) + offset_bytes, (size_t)size_bytes);
    return GM_OK;
}

enum gm_status gm_cpu_columns_read(struct gm_prepared *prepared, gm_value value,
                                   const struct gm_columns *columns, void *target,
                                   struct gm_error *err)
{
    const unsigned char *from = kept(prepared, value) + columns->offset_bytes;
    unsigned char *to = target;
    (void)err;
    for (uint64_t r = 0; r < columns->row_count; r++)
        memcpy(to + r * columns->width_bytes, from + r * columns->stride_bytes,
               (size_t)columns->width_bytes);
    return GM_OK;
}
