/* Issues a run's copies between host memory and the device's arena, on a separate CUDA stream.
   During graph capture, the same calls make a parallel branch of the graph. */
#include "backends/cuda/prepared.h"

static unsigned long long address_of(const struct gm_cuda_prepared *p, gm_value value)
{
    const struct gm_plan_value *at = &p->plan->values[value];
    if (at->place == GM_PLACE_INPUT)
        return p->addresses[at->index];
    if (at->place == GM_PLACE_OUTPUT)
        return p->addresses[p->plan->program->input_count + at->index];
    return p->memory + at->offset_bytes;
}

/* Events are reused in a ring. One that was recorded again stands for a later transfer, and waiting
   for that also waits for the earlier one. */
static struct CUevent_st *event_of(const struct gm_cuda_device *device, uint32_t transfer)
{
    return device->offload.events[transfer % GM_CUDA_EVENTS];
}

enum gm_status gm_cuda_offload_before(struct gm_cuda_prepared *p, uint32_t node,
                                      struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    struct CUstream_st *stream = device->offload.stream;
    struct gm_transfer_progress *now = &p->progress;
    const struct gm_transfer_progress next =
        gm_transfers_needed_before(p->steps.transfers, p->steps.transfer_count, *now, node);
    if (now->started < next.started)
        GM_TRY(gm_cuda_fork(device, stream, err));
    while (now->started < next.started) {
        const uint32_t index = now->started++;
        const struct gm_transfer_step *t = &p->steps.transfers[index];
        GM_CU_TRY(err, device, cuMemcpyAsync, address_of(p, t->target), address_of(p, t->source),
                  (size_t)t->size_bytes, stream);
        GM_CU_TRY(err, device, cuEventRecord, event_of(device, index), stream);
    }
    if (now->awaited < next.awaited)
        GM_CU_TRY(err, device, cuStreamWaitEvent, device->compute.stream,
                  event_of(device, next.awaited - 1), 0);
    now->awaited = next.awaited;
    return GM_OK;
}

enum gm_status gm_cuda_offload_end(struct gm_cuda_prepared *p, enum gm_status status,
                                   struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    if (status == GM_OK)
        status = gm_cuda_offload_before(p, p->plan->program->node_count, err);
    if (status != GM_OK && p->progress.started > 0)
        (void)!gm_cuda_join(device, device->offload.stream, NULL);
    p->progress = (struct gm_transfer_progress){0};
    return status;
}
