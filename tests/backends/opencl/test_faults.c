/* A driver whose calls fail: each is reported with its name, nothing is lost, and what was made can
   be freed. The failing calls are put in the place of the driver's while the device is open. */
#include <limits.h>
#include <string.h>

#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"
#include "kit.h"

/* The driver's own calls, how many may still succeed, and what the others return. */
static struct gm_opencl_api driver;
static int calls_left;
static int32_t failure;
static bool passes;         /* the fault does: all calls after it succeed */
static uint64_t flags_seen; /* of the last buffer */

static bool fails(void)
{
    if (calls_left > 0 && --calls_left > 0)
        return false;
    if (passes)
        calls_left = INT_MAX;
    return true;
}

static struct gm_cl_mem *create_buffer(struct gm_cl_context *context, uint64_t flags, size_t size,
                                       void *host, int32_t *code)
{
    flags_seen = flags;
    flags &= ~(uint64_t)GM_CL_MEM_ALLOW_UNRESTRICTED_SIZE_INTEL; /* which others do not know */
    if (!fails())
        return driver.clCreateBuffer(context, flags, size, host, code);
    *code = failure;
    return NULL;
}

static struct gm_cl_mem *create_sub_buffer(struct gm_cl_mem *mem, uint64_t flags, uint32_t type,
                                           const void *region, int32_t *code)
{
    if (!fails())
        return driver.clCreateSubBuffer(mem, flags, type, region, code);
    *code = failure;
    return NULL;
}

static struct gm_cl_kernel *create_kernel(struct gm_cl_program *program, const char *name,
                                          int32_t *code)
{
    if (!fails())
        return driver.clCreateKernel(program, name, code);
    *code = failure;
    return NULL;
}

static int32_t set_arg(struct gm_cl_kernel *kernel, uint32_t index, size_t size, const void *value)
{
    return fails() ? failure : driver.clSetKernelArg(kernel, index, size, value);
}

static int32_t enqueue_kernel(struct gm_cl_queue *queue, struct gm_cl_kernel *kernel, uint32_t dims,
                              const size_t *offset, const size_t *global, const size_t *local,
                              uint32_t wait_count, struct gm_cl_event *const *wait,
                              struct gm_cl_event **event)
{
    return fails() ? failure
                   : driver.clEnqueueNDRangeKernel(queue, kernel, dims, offset, global, local,
                                                   wait_count, wait, event);
}

static int32_t enqueue_fill(struct gm_cl_queue *queue, struct gm_cl_mem *mem, const void *pattern,
                            size_t pattern_size, size_t offset, size_t size, uint32_t wait_count,
                            struct gm_cl_event *const *wait, struct gm_cl_event **event)
{
    return fails() ? failure
                   : driver.clEnqueueFillBuffer(queue, mem, pattern, pattern_size, offset, size,
                                                wait_count, wait, event);
}

static int32_t enqueue_write(struct gm_cl_queue *queue, struct gm_cl_mem *mem, uint32_t blocking,
                             size_t offset, size_t size, const void *source, uint32_t wait_count,
                             struct gm_cl_event *const *wait, struct gm_cl_event **event)
{
    return fails() ? failure
                   : driver.clEnqueueWriteBuffer(queue, mem, blocking, offset, size, source,
                                                 wait_count, wait, event);
}

static int32_t enqueue_read(struct gm_cl_queue *queue, struct gm_cl_mem *mem, uint32_t blocking,
                            size_t offset, size_t size, void *target, uint32_t wait_count,
                            struct gm_cl_event *const *wait, struct gm_cl_event **event)
{
    return fails() ? failure
                   : driver.clEnqueueReadBuffer(queue, mem, blocking, offset, size, target,
                                                wait_count, wait, event);
}

static int32_t enqueue_copy(struct gm_cl_queue *queue, struct gm_cl_mem *source,
                            struct gm_cl_mem *target, size_t from, size_t to, size_t size,
                            uint32_t wait_count, struct gm_cl_event *const *wait,
                            struct gm_cl_event **event)
{
    return fails() ? failure
                   : driver.clEnqueueCopyBuffer(queue, source, target, from, to, size, wait_count,
                                                wait, event);
}

static int32_t enqueue_marker(struct gm_cl_queue *queue, uint32_t wait_count,
                              struct gm_cl_event *const *wait, struct gm_cl_event **event)
{
    return fails() ? failure : driver.clEnqueueMarkerWithWaitList(queue, wait_count, wait, event);
}

static int32_t enqueue_barrier(struct gm_cl_queue *queue, uint32_t wait_count,
                               struct gm_cl_event *const *wait, struct gm_cl_event **event)
{
    return fails() ? failure : driver.clEnqueueBarrierWithWaitList(queue, wait_count, wait, event);
}

static int32_t flush(struct gm_cl_queue *queue)
{
    return fails() ? failure : driver.clFlush(queue);
}

static int32_t wait_for_events(uint32_t count, struct gm_cl_event *const *events)
{
    return fails() ? failure : driver.clWaitForEvents(count, events);
}

static int32_t finish(struct gm_cl_queue *queue)
{
    return fails() ? failure : driver.clFinish(queue);
}

static void break_after(struct gm_device *device, int calls, int32_t code)
{
    struct gm_opencl_api *api = &gm_opencl_device_of(device)->api;
    driver = *api;
    calls_left = calls + 1;
    failure = code;
    api->clCreateBuffer = create_buffer;
    api->clCreateSubBuffer = create_sub_buffer;
    api->clCreateKernel = create_kernel;
    api->clSetKernelArg = set_arg;
    api->clEnqueueNDRangeKernel = enqueue_kernel;
    api->clEnqueueFillBuffer = enqueue_fill;
    api->clEnqueueWriteBuffer = enqueue_write;
    api->clEnqueueReadBuffer = enqueue_read;
    api->clEnqueueCopyBuffer = enqueue_copy;
    api->clEnqueueMarkerWithWaitList = enqueue_marker;
    api->clEnqueueBarrierWithWaitList = enqueue_barrier;
    api->clFlush = flush;
    api->clWaitForEvents = wait_for_events;
    api->clFinish = finish;
}

/* What had been enqueued before the fault runs all the same, as the device is well. */
static void mend(struct gm_device *device)
{
    gm_opencl_device_of(device)->api = driver;
    cr_assert_eq(driver.clFinish(gm_opencl_device_of(device)->queue), 0);
    cr_assert_eq(driver.clFinish(gm_opencl_device_of(device)->copies), 0);
}

/* Everything that a task does, up to the first fault. */
struct task {
    const struct gm_plan *plan;
    struct gm_buffer *in, *out, *copy;
    struct gm_prepared *prepared;
};

static enum gm_status task_run(struct gm_device *device, struct task *t, struct gm_error *err)
{
    static float x[10000], y[10000];
    const struct gm_device_ops *ops = device->ops;
    static float blob[256] = {16.0f}; /* what the trace holds: the sum, and zeros after it */
    struct gm_hash root, want = gm_blake3(blob, sizeof blob);
    bool finite;
    x[5000] = 4.0f;
    GM_TRY(ops->buffer_new(device, sizeof x, &t->in, err));
    GM_TRY(ops->buffer_new(device, 4, &t->out, err));
    GM_TRY(ops->buffer_new(device, 4, &t->copy, err));
    GM_TRY(ops->prepare(device, t->plan, GM_PROFILE_EXACT, NULL, &t->prepared, err));
    GM_TRY(ops->write(t->in, 0, x, sizeof x, err));
    GM_TRY(ops->run(t->prepared, &t->in, &t->out, err));
    GM_TRY(ops->roots(t->prepared, &root, err));
    GM_TRY(ops->copy(t->copy, 0, t->out, 4, err));
    GM_TRY(ops->wait(device, err));
    GM_TRY(ops->finite(&t->out, 1, &finite, err));
    GM_TRY(ops->read(t->in, 0, y, sizeof y, err));
    GM_TRY(ops->read(t->copy, 0, y, 4, err));
    cr_assert(finite && y[0] == 16.0f && gm_hash_equal(&root, &want));
    return GM_OK;
}

static void task_free(struct gm_device *device, struct task *t)
{
    device->ops->buffer_free(t->in);
    device->ops->buffer_free(t->out);
    device->ops->buffer_free(t->copy);
    device->ops->prepared_free(t->prepared);
}

/* Fails the first call, the second, ... until the task gets through. */
static int break_everywhere(int32_t code, enum gm_status expected, bool two_queues)
{
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, (uint64_t[]){10000});
    struct gm_program *program = kit_program_of(GM_OP_SUM_SQUARES, 1, &desc, NULL);
    struct gm_plan *plan = NULL;
    struct gm_device *device = kit_open(NULL);
    int calls = 0;
    if (two_queues)
        kit_two_queues(device);
    cr_assert_eq(gm_plan_new(program, GM_TRACE_ROOTS, &plan, NULL), GM_OK);
    for (enum gm_status status = GM_INTERNAL; status != GM_OK; calls++) {
        struct task task = {.plan = plan};
        struct gm_error err = {0};
        break_after(device, calls, code);
        status = task_run(device, &task, &err);
        cr_assert(status == GM_OK || status == expected, "call %d: %s", calls, err.text);
        if (status != GM_OK)
            cr_assert(strstr(err.text, gm_opencl_code_name(code)) != NULL &&
                          strstr(err.text, "cl") != NULL,
                      "call %d: %s", calls, err.text);
        task_free(device, &task);
        mend(device);
        cr_assert_eq(gm_opencl_device_of(device)->object_count, 0);
        cr_assert_eq(gm_opencl_device_of(device)->memory_bytes_used, 0);
        struct task again = {.plan = plan}; /* the device still works, as nothing really failed */
        cr_assert_eq(task_run(device, &again, &err), GM_OK, "after call %d: %s", calls, err.text);
        task_free(device, &again);
    }
    device->ops->close(device);
    gm_plan_free(plan);
    gm_program_free(program);
    return calls;
}

Test(opencl_faults, a_device_that_is_lost_at_any_call_is_unavailable)
{
    cr_assert_gt(break_everywhere(GM_CL_DEVICE_NOT_AVAILABLE, GM_UNAVAILABLE, true), 20);
}

/* Some drivers have one word for a device that is gone and for a kernel without room. */
Test(opencl_faults, out_of_resources_is_a_loss_only_when_the_device_is_gone)
{
    cr_assert_gt(break_everywhere(GM_CL_OUT_OF_RESOURCES, GM_UNAVAILABLE, true), 20);
    passes = true;
    cr_assert_gt(break_everywhere(GM_CL_OUT_OF_RESOURCES, GM_NO_MEMORY, true), 20);
}

Test(opencl_faults, memory_may_run_out_at_any_call)
{
    cr_assert_gt(break_everywhere(GM_CL_MEM_OBJECT_ALLOCATION_FAILURE, GM_NO_MEMORY, false), 20);
}

/* A quarter of the memory, often: who sees both numbers knows why it did not do. */
Test(opencl_faults, memory_that_is_not_given_at_once_is_told_with_what_would_be)
{
    struct gm_device *device = kit_open(NULL);
    struct gm_buffer *buffer = NULL;
    struct gm_error err = {0};
    gm_opencl_device_of(device)->found.memory_bytes_max_once = 1000;
    break_after(device, 0, GM_CL_MEM_OBJECT_ALLOCATION_FAILURE);
    cr_assert_eq(device->ops->buffer_new(device, 4000, &buffer, &err), GM_NO_MEMORY);
    cr_assert_not_null(strstr(err.text, "buffer of 4000 bytes, where this device gives 1000 at"),
                       "%s", err.text);
    mend(device);
    device->ops->close(device);
}

/* Nothing works any more, and never will again: all can be freed, and the device closed. */
Test(opencl_faults, a_lost_device_can_be_closed)
{
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, (uint64_t[]){10000});
    struct gm_program *program = kit_program_of(GM_OP_SUM_SQUARES, 1, &desc, NULL);
    struct gm_plan *plan = NULL;
    struct gm_device *device = kit_open(NULL);
    struct task task = {0};
    struct gm_error err = {0};
    cr_assert_eq(gm_plan_new(program, GM_TRACE_ROOTS, &plan, NULL), GM_OK);
    task.plan = plan;
    cr_assert_eq(task_run(device, &task, &err), GM_OK, "%s", err.text);
    break_after(device, 0, GM_CL_INVALID_COMMAND_QUEUE);
    cr_assert_eq(device->ops->run(task.prepared, &task.in, &task.out, &err), GM_UNAVAILABLE);
    cr_assert_eq(device->ops->wait(device, &err), GM_UNAVAILABLE);
    task_free(device, &task);
    device->ops->close(device);
    gm_plan_free(plan);
    gm_program_free(program);
}

/* As Intel's driver has it: beyond 4 GiB it gives only what is asked for so. */
Test(opencl_faults, a_large_buffer_is_asked_for_where_it_must_be)
{
    struct gm_device *device = kit_open(NULL);
    break_after(device, INT_MAX - 1, 0);
    device->ops->buffer_free(kit_buffer(device, 64, NULL));
    cr_assert_eq(flags_seen, GM_CL_MEM_READ_WRITE);
    gm_opencl_device_of(device)->found.asked_for_more = true;
    device->ops->buffer_free(kit_buffer(device, 64, NULL));
    cr_assert_eq(flags_seen, GM_CL_MEM_READ_WRITE | GM_CL_MEM_ALLOW_UNRESTRICTED_SIZE_INTEL);
    mend(device);
    device->ops->close(device);
}
