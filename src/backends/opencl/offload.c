/* Issues a run's copies between host memory and the device's arena, on a separate OpenCL queue.
   Each copy uses the value's own sub-buffer, because OpenCL does not define the use of a buffer
   while a part of it is in use. */
#include "backends/opencl/prepared.h"

/* Makes later commands on the copy queue wait for the kernels that are enqueued so far. */
static enum gm_status fork_queues(struct gm_opencl_device *d, struct gm_error *err)
{
    struct gm_cl_event *event = NULL;
    GM_CL_TRY(err, &d->api, clEnqueueMarkerWithWaitList, d->queue, 0, NULL, &event);
    const int32_t code = d->api.clEnqueueBarrierWithWaitList(d->copies, 1, &event, NULL);
    (void)d->api.clReleaseEvent(event);
    GM_TRY(gm_opencl_error(&d->api, err, code, "clEnqueueBarrierWithWaitList"));
    GM_CL_TRY(err, &d->api, clFlush, d->queue);
    return GM_OK;
}

enum gm_status gm_opencl_offload_before(struct gm_opencl_prepared *p, uint32_t node,
                                        struct gm_error *err)
{
    struct gm_opencl_device *d = gm_opencl_device_of(p->base.device);
    struct gm_transfer_progress *now = &p->progress;
    const struct gm_transfer_progress next =
        gm_transfers_needed_before(p->steps.transfers, p->steps.transfer_count, *now, node);
    if (now->started < next.started)
        GM_TRY(fork_queues(d, err));
    while (now->started < next.started) {
        struct gm_opencl_offload *t = &p->offloads[now->started];
        GM_CL_TRY(err, &d->api, clEnqueueCopyBuffer, d->copies, t->source, t->target, 0, 0,
                  (size_t)p->steps.transfers[now->started].size_bytes, 0, NULL, &t->done);
        now->started++;
        GM_CL_TRY(err, &d->api, clFlush, d->copies);
    }
    if (now->awaited < next.awaited)
        GM_CL_TRY(err, &d->api, clEnqueueBarrierWithWaitList, d->queue, 1,
                  &p->offloads[next.awaited - 1].done, NULL);
    now->awaited = next.awaited;
    return GM_OK;
}

enum gm_status gm_opencl_offload_end(struct gm_opencl_prepared *p, enum gm_status status,
                                     struct gm_error *err)
{
    struct gm_opencl_device *d = gm_opencl_device_of(p->base.device);
    if (status == GM_OK)
        status = gm_opencl_offload_before(p, p->plan->program->node_count, err);
    if (status != GM_OK && p->progress.started > 0)
        (void)d->api.clFinish(d->copies);
    for (uint32_t t = 0; t < p->progress.started; t++)
        (void)d->api.clReleaseEvent(p->offloads[t].done);
    p->progress = (struct gm_transfer_progress){0};
    return status;
}
