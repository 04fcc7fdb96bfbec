/* Running what was prepared, and waiting for it. */
#include <assert.h>
#include <string.h>

#include "backends/common/lower/lower_hash.h"
#include "backends/cuda/prepared.h"
#include "foundations/base/os/clock.h"

/* ---- one run ---- */

/* Addresses of all buffers of the run; what copies into them is waited for. */
static enum gm_status take_buffers(struct gm_cuda_prepared *p, struct gm_buffer *const *buffers,
                                   uint32_t count, unsigned long long *addresses,
                                   struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    for (uint32_t i = 0; i < count; i++) {
        addresses[i] = 0;
        if (buffers[i] == NULL)
            continue;
        struct gm_cuda_buffer *buffer = gm_cuda_buffer_of(buffers[i]);
        addresses[i] = buffer->address;
        GM_TRY(gm_cuda_await(device, &device->compute, &device->copies, buffer->written, err));
    }
    return GM_OK;
}

static void mark_buffers(struct gm_buffer *const *buffers, uint32_t count, uint64_t mark,
                         bool changed)
{
    for (uint32_t i = 0; i < count; i++) {
        if (buffers[i] != NULL)
            gm_cuda_buffer_of(buffers[i])->used = mark;
        if (buffers[i] != NULL && changed)
            gm_cuda_buffer_of(buffers[i])->changed = mark;
    }
}

static enum gm_status product(struct gm_cuda_prepared *p, const struct gm_cuda_work *work,
                              struct gm_error *err)
{
    const union gm_cuda_param *params = work->launch.params;
#define AT(field)                                                                                  \
    params[offsetof(struct gm_matmul_args, field) / sizeof(struct gm_launch_arg)].address
    const struct gm_cuda_product_at at = {AT(a), AT(b), AT(end.y), AT(end.bias), AT(end.addend)};
#undef AT
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    GM_TRY(gm_cuda_launch_begin(device, device->compute.stream, err));
    GM_TRY(gm_cuda_product_run(device, work->product, &at, err));
    return gm_cuda_launch_tell(device, device->compute.stream, "cuBLASLt", err);
}

/* `behind`: the stream aside does not wait yet for what was enqueued last. */
static enum gm_status enqueue(struct gm_cuda_prepared *p, const struct gm_cuda_work *work,
                              bool *behind, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    GM_TRY(gm_cuda_offload_before(p, work->node, err));
    if (work->aside) {
        if (*behind)
            GM_TRY(gm_cuda_fork(device, device->aside.stream, err));
        *behind = false;
        return gm_cuda_launch(device, device->aside.stream, &work->launch, err);
    }
    *behind = true;
    if (work->product != NULL)
        return product(p, work, err);
    return gm_cuda_launch(device, device->compute.stream, &work->launch, err);
}

/* Enqueues the work of turn *at and of those that join it, and leaves *at at the last of them. */
static enum gm_status turn_enqueue(struct gm_cuda_prepared *p, uint32_t *at, bool *behind,
                                   struct gm_error *err)
{
    const struct gm_cuda_turn *turns = p->fused.turns;
    if (turns == NULL || *at + 1 == p->work_count || !turns[*at + 1].joins)
        return enqueue(p, &p->work[turns == NULL ? *at : turns[*at].step], behind, err);
    assert(p->work_count == p->steps.count);
    struct gm_batch batch = {};
    for (;; ++*at) {
        const struct gm_step *step = &p->steps.steps[turns[*at].step];
        gm_cuda_batch_add(&batch, step->kernel, step->count, p->work[turns[*at].step].launch.params,
                          gm_cuda_batch_param_count(step));
        if (*at + 1 == p->work_count || !turns[*at + 1].joins)
            break;
    }
    *behind = true;
    return gm_cuda_batch_launch(gm_cuda_prepared_device(p), &batch, err);
}

static enum gm_status stretch_await(struct gm_cuda_device *device, struct gm_error *err)
{
    GM_CU_TRY(err, device, cuStreamSynchronize, device->compute.stream);
    return gm_device_is_stopped(&device->base) ? gm_error_set(err, GM_CANCELLED, "stopped") : GM_OK;
}

/* After a failure, too, what is aside is waited for: buffers are marked on one stream alone. */
static enum gm_status stretches_enqueue(struct gm_cuda_prepared *p, uint32_t stretch,
                                        struct gm_error *err)
{
    enum gm_status status = GM_OK;
    bool behind = true;
    bool forked = false;
    for (uint32_t i = 0, launches = 1; status == GM_OK && i < p->work_count; i++, launches++) {
        status = turn_enqueue(p, &i, &behind, err);
        forked = forked || !behind;
        if (status == GM_OK && stretch != 0 && launches % stretch == 0)
            status = stretch_await(gm_cuda_prepared_device(p), err);
    }
    status = gm_cuda_offload_end(p, status, err);
    if (!forked)
        return status;
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    enum gm_status joined =
        gm_cuda_join(device, device->aside.stream, status == GM_OK ? err : NULL);
    return status == GM_OK ? joined : status;
}

enum gm_status gm_cuda_enqueue(struct gm_cuda_prepared *p, struct gm_error *err)
{
    return stretches_enqueue(p, 0, err);
}

/* Who watches wants to know what each operation took: it is waited for at its last piece. */
static enum gm_status watched_run(struct gm_cuda_prepared *p, const struct gm_device_watch *watch,
                                  struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    uint64_t start_ns = gm_clock_monotonic_ns();
    for (uint32_t i = 0; i < p->work_count; i++) {
        const struct gm_cuda_work *work = &p->work[i];
        bool behind = true;
        enum gm_status status = enqueue(p, work, &behind, err);
        if (work->aside && status == GM_OK)
            status = gm_cuda_join(device, device->aside.stream, err);
        GM_TRY(status);
        if (watch->operation == NULL || (i + 1 < p->work_count && work[1].node == work->node))
            continue;
        GM_CU_TRY(err, device, cuStreamSynchronize, device->compute.stream);
        uint64_t end_ns = gm_clock_monotonic_ns();
        watch->operation(watch->ctx, p->plan->program, work->node, start_ns, end_ns);
        start_ns = end_ns;
    }
    return GM_OK;
}

/* Fault words gather what all runs find until somebody waits. */
static enum gm_status faults_begin(struct gm_cuda_prepared *p, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    if (p->ran || p->steps.check_count == 0)
        return GM_OK;
    GM_CU_TRY(err, device, cuMemsetD32Async, p->faults, UINT32_MAX, p->steps.check_count,
              device->compute.stream);
    p->ran = true;
    p->ran_next = device->ran;
    device->ran = p;
    return GM_OK;
}

static enum gm_status run_all(struct gm_cuda_prepared *p, struct gm_error *err)
{
    GM_TRY(faults_begin(p, err));
    gm_cuda_parameters_patch(p);
    const struct gm_device_watch *watch = p->base.device->watch;
    const uint32_t stretch =
        gm_device_stretch_launches(p->base.device, p->plan->program, p->work_count);
    /* A graph cannot be stopped, and saves a run of this length nothing that matters. */
    if (watch == NULL)
        return stretch != 0 ? stretches_enqueue(p, stretch, err) : gm_cuda_graphs_run(p, err);
    return gm_cuda_offload_end(p, watched_run(p, watch, err), err);
}

enum gm_status gm_cuda_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                           struct gm_buffer *const *outputs, struct gm_error *err)
{
    struct gm_cuda_prepared *p = (struct gm_cuda_prepared *)prepared;
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    const struct gm_program *program = p->plan->program;
    GM_TRY(gm_cuda_enter(device, err));
    GM_TRY(gm_cuda_list_choose(p, err));
    GM_TRY(take_buffers(p, inputs, program->input_count, p->addresses, err));
    GM_TRY(
        take_buffers(p, outputs, program->output_count, p->addresses + program->input_count, err));
    /* After a failure a part may be on its way: the buffers are marked all the same. */
    enum gm_status status = run_all(p, err);
    enum gm_status marked = gm_cuda_mark(device, &device->compute, status == GM_OK ? err : NULL);
    p->used = device->compute.last;
    mark_buffers(inputs, program->input_count, device->compute.last, false);
    mark_buffers(outputs, program->output_count, device->compute.last, true);
    return status != GM_OK ? status : marked;
}

/* ---- waiting ---- */

static enum gm_status faults_end(struct gm_cuda_prepared *p, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    GM_TRY(gm_cuda_download(device, p->faults, p->fault_words,
                            p->steps.check_count * sizeof *p->fault_words, err));
    return gm_steps_faults(&p->steps, p->fault_words, err);
}

void gm_cuda_forget(struct gm_cuda_prepared *p)
{
    struct gm_cuda_prepared **at = &gm_cuda_prepared_device(p)->ran;
    while (*at != NULL && *at != p)
        at = &(*at)->ran_next;
    if (*at == p)
        *at = p->ran_next;
    p->ran = false;
    p->ran_next = NULL;
}

enum gm_status gm_cuda_wait(struct gm_device *base, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(base);
    GM_TRY(gm_cuda_enter(device, err));
    GM_CU_TRY(err, device, cuStreamSynchronize, device->compute.stream);
    GM_CU_TRY(err, device, cuStreamSynchronize, device->copies.stream);
    device->compute.done = device->compute.last;
    device->copies.done = device->copies.last;
    enum gm_status status = GM_OK;
    while (device->ran != NULL) {
        struct gm_cuda_prepared *p = device->ran;
        enum gm_status found = faults_end(p, status == GM_OK ? err : NULL);
        status = status == GM_OK ? found : status;
        gm_cuda_forget(p);
    }
    return status;
}

/* ---- what a run left ---- */

/* What was enqueued before is done, for the stream of copies. */
static enum gm_status left_await(struct gm_cuda_prepared *p, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    GM_TRY(gm_cuda_enter(device, err));
    return gm_cuda_await(device, &device->copies, &device->compute, p->used, err);
}

static unsigned long long kept(const struct gm_cuda_prepared *p, gm_value value)
{
    const struct gm_plan_value *at = &p->plan->values[value];
    assert(at->place != GM_PLACE_OUTPUT && at->origin != GM_VALUE_NONE);
    return p->memory + (p->fused.offsets != NULL ? p->fused.offsets[value] : at->offset_bytes);
}

enum gm_status gm_cuda_roots(struct gm_prepared *prepared, struct gm_hash *out,
                             struct gm_error *err)
{
    struct gm_cuda_prepared *p = (struct gm_cuda_prepared *)prepared;
    GM_TRY(left_await(p, err));
    GM_TRY(gm_cuda_download(gm_cuda_prepared_device(p), p->roots, p->root_words,
                            p->steps.roots_bytes + p->fused.late_count * sizeof *out, err));
    for (uint32_t i = 0; i < p->fused.late_count; i++)
        memcpy(p->root_words + GM_ROOT_WORDS * (size_t)p->fused.late_roots[i],
               p->root_words + GM_ROOT_WORDS * ((size_t)p->plan->record_count + i), sizeof *out);
    gm_steps_roots(&p->steps, p->root_words, out);
    return GM_OK;
}

enum gm_status gm_cuda_value_read(struct gm_prepared *prepared, gm_value value,
                                  uint64_t offset_bytes, void *target, uint64_t size_bytes,
                                  struct gm_error *err)
{
    struct gm_cuda_prepared *p = (struct gm_cuda_prepared *)prepared;
    GM_TRY(left_await(p, err));
    return gm_cuda_download(gm_cuda_prepared_device(p), kept(p, value) + offset_bytes, target,
                            size_bytes, err);
}

enum gm_status gm_cuda_columns_read(struct gm_prepared *prepared, gm_value value,
                                    const struct gm_columns *columns, void *target,
                                    struct gm_error *err)
{
    struct gm_cuda_prepared *p = (struct gm_cuda_prepared *)prepared;
    GM_TRY(left_await(p, err));
    return gm_cuda_download_columns(gm_cuda_prepared_device(p), kept(p, value), columns, target,
                                    err);
}
