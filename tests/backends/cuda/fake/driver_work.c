/* The calls of libcuda.so.1: streams, events, kernels, graphs. */
#include "driver.h"

#include <stdlib.h>
#include <string.h>

struct CUevent_st {
    int device;
    bool timed;
    struct fake_marker *marker; /* of the last record */
};

struct CUgraphExec_st {
    struct CUgraph_st graph;
};

static void not_capturing(const struct CUstream_st *stream, const char *call)
{
    if (stream->capture != NULL)
        fake_fail("%s on a stream that is captured", call);
}

/* ---- streams and events ---- */

unsigned cuStreamCreate(struct CUstream_st **stream, unsigned flags)
{
    BEGIN
    if (flags != GM_CU_STREAM_NON_BLOCKING)
        fake_fail("a stream that waits for the default stream");
    *stream = fake_stream_new(device);
    END
}

unsigned cuStreamDestroy_v2(struct CUstream_st *stream)
{
    pthread_mutex_lock(&fake_mutex);
    const int device = fake_device_now();
    fake_stream_check(stream, device);
    if (stream->first != NULL && fake.sticky[device] == 0)
        fake_fail("a stream is destroyed before its work is done");
    fake_stream_free(stream);
    pthread_mutex_unlock(&fake_mutex);
    return fake.sticky[device];
}

unsigned cuStreamSynchronize(struct CUstream_st *stream)
{
    BEGIN
    not_capturing(fake_stream_check(stream, device), "cuStreamSynchronize");
    fake_run_stream(stream);
    END
}

unsigned cuEventCreate(struct CUevent_st **event, unsigned flags)
{
    BEGIN
    *event = calloc(1, sizeof **event);
    (*event)->timed = (flags & GM_CU_EVENT_DISABLE_TIMING) == 0;
    (*event)->device = device;
    fake_object_add(FAKE_EVENT, device, *event);
    END
}

unsigned cuEventDestroy_v2(struct CUevent_st *event)
{
    pthread_mutex_lock(&fake_mutex);
    fake_object_remove(FAKE_EVENT, event);
    if (event->marker != NULL)
        fake_marker_release(event->marker);
    pthread_mutex_unlock(&fake_mutex);
    free(event);
    return 0;
}

unsigned cuEventRecord(struct CUevent_st *event, struct CUstream_st *stream)
{
    BEGIN
    fake_object_check(FAKE_EVENT, event);
    fake_stream_check(stream, device);
    if (event->timed)
        not_capturing(stream, "an event that takes the time");
    if (event->marker != NULL)
        fake_marker_release(event->marker);
    event->marker = calloc(1, sizeof *event->marker);
    event->marker->references = 1;
    event->marker->stream = stream;
    if (stream->capture != NULL) {
        event->marker->capture = stream->capture->capture;
        event->marker->lane = stream->lane;
        event->marker->lane_ops = stream->capture->lanes[stream->lane].ops;
    }
    struct fake_op op = {.kind = FAKE_RECORD, .marker = event->marker};
    fake_submit(stream, &op);
    END
}

unsigned cuEventSynchronize(struct CUevent_st *event)
{
    BEGIN
    fake_object_check(FAKE_EVENT, event);
    if (event->marker == NULL)
        fake_fail("waiting for an event that was never recorded");
    fake_run_marker(event->marker);
    END
}

unsigned cuEventElapsedTime(float *ms, struct CUevent_st *start, struct CUevent_st *end)
{
    BEGIN
    if (!start->timed || !end->timed || !start->marker->done || !end->marker->done)
        fake_fail("the time between events that have none");
    *ms = (float)(end->marker->ms - start->marker->ms);
    END
}

/* The stream becomes part of the capture that the event was recorded in, or is already. */
static void take_part(struct CUstream_st *stream, const struct fake_marker *marker)
{
    struct CUgraph_st *graph = fake_capture_find(marker->capture);
    if (graph == NULL)
        fake_fail("waiting for an event of a capture that has ended");
    if (stream->capture != NULL && stream->capture != graph)
        fake_fail("one capture waits for another");
    if (stream->capture == NULL) {
        if (graph->lane_count == FAKE_LANES_MAX)
            fake_fail("a capture of more than %d streams", FAKE_LANES_MAX);
        stream->capture = graph;
        stream->lane = graph->lane_count++;
        graph->lanes[stream->lane].stream = stream;
    }
    if (stream->lane == 0 && graph->lanes[marker->lane].ops == marker->lane_ops)
        graph->lanes[marker->lane].open = false;
}

unsigned cuStreamWaitEvent(struct CUstream_st *stream, struct CUevent_st *event, unsigned flags)
{
    BEGIN
    fake_object_check(FAKE_EVENT, event);
    fake_stream_check(stream, device);
    if (flags != 0 || event->marker == NULL)
        fake_fail("waiting for an event that was never recorded");
    if (event->marker->capture != 0)
        take_part(stream, event->marker);
    else if (stream->capture != NULL)
        fake_fail("a capture waits for an event from outside");
    struct fake_op op = {.kind = FAKE_WAIT, .marker = event->marker};
    fake_submit(stream, &op);
    END
}

/* ---- kernels ---- */

/* What devices of compute capability 7.5 take, the least that the backend supports. */
static bool device_takes(struct fake_dim grid, struct fake_dim block)
{
    const uint64_t threads = (uint64_t)block.x * block.y * block.z;
    return grid.x - 1 < 2147483647 && grid.y - 1 < 65535 && grid.z - 1 < 65535 && threads != 0 &&
           threads <= 1024 && block.z <= 64;
}

/* What the fake itself has no way to run, or the backend never means. */
static void check_launch(const struct CUfunc_st *function, const struct fake_op *op, int device)
{
    const struct fake_kernel *kernel = function->kernel;
    if (function->device != device)
        fake_fail("%s of device %d is launched on device %d", kernel->name, function->device,
                  device);
    if (op->grid.z != 1 || op->block.y != 1 || op->block.z != 1 ||
        (kernel->group_items != 0 && op->block.x != kernel->group_items))
        fake_fail("%s over a grid of depth %u in blocks of %u, %u, %u", kernel->name, op->grid.z,
                  op->block.x, op->block.y, op->block.z);
}

unsigned cuLaunchKernel(struct CUfunc_st *function, unsigned grid_x, unsigned grid_y,
                        unsigned grid_z, unsigned block_x, unsigned block_y, unsigned block_z,
                        unsigned shared_bytes, struct CUstream_st *stream, void **params,
                        void **extra)
{
    BEGIN
    struct fake_op op = {.kind = FAKE_KERNEL,
                         .kernel = function->kernel,
                         .grid = {grid_x, grid_y, grid_z},
                         .block = {block_x, block_y, block_z},
                         .shared_bytes = shared_bytes};
    fake_stream_check(stream, device);
    if (!device_takes(op.grid, op.block) || shared_bytes > function->shared_bytes_max) {
        code = FAKE_INVALID_VALUE;
        goto end;
    }
    check_launch(function, &op, device);
    if (extra != NULL || op.kernel->param_count > FAKE_PARAMS_MAX)
        fake_fail("%s with %u parameters", op.kernel->name, op.kernel->param_count);
    for (size_t i = 0, word = 0; i < op.kernel->param_count; i++) {
        const size_t size_bytes = op.kernel->param_bytes[i], end = word + (size_bytes + 7) / 8;
        if (end > FAKE_DATA_WORDS)
            fake_fail("%s has more than 4,096 bytes of parameters", op.kernel->name);
        memcpy(&op.data[word], params[i], size_bytes);
        /* In a structure, whatever is an address of the device counts as a pointer. */
        for (; word < end; word++) {
            if (!op.kernel->param_pointer[i] ||
                (size_bytes > 8 && fake_memory_at(device, op.data[word], 1) == NULL))
                continue;
            op.pointer_words[op.pointer_count] = (uint16_t)word;
            op.pointers[op.pointer_count++] = op.data[word];
        }
    }
    fake.launches += stream->capture == NULL;
    fake_submit(stream, &op);
    END
}

/* ---- graphs ---- */

unsigned cuStreamBeginCapture_v2(struct CUstream_st *stream, unsigned mode)
{
    BEGIN
    not_capturing(fake_stream_check(stream, device), "cuStreamBeginCapture");
    if (mode != GM_CU_STREAM_CAPTURE_MODE_THREAD_LOCAL)
        fake_fail("a capture that other threads can break");
    fake_capture_count(1);
    stream->capture = calloc(1, sizeof *stream->capture);
    stream->capture->device = device;
    stream->capture->capture = ++fake.capture_last;
    stream->capture->lane_count = 1;
    stream->capture->lanes[0].stream = stream;
    stream->lane = 0;
    fake_object_add(FAKE_GRAPH, device, stream->capture);
    END
}

unsigned cuStreamEndCapture(struct CUstream_st *stream, struct CUgraph_st **graph)
{
    BEGIN
    fake_stream_check(stream, device);
    if (stream->capture == NULL || stream->lane != 0)
        fake_fail("the end of a capture that did not begin");
    fake_capture_count(-1);
    *graph = stream->capture;
    for (unsigned lane = 0; lane < (*graph)->lane_count; lane++) {
        if ((*graph)->lanes[lane].open)
            fake_fail("a capture ends before what it forked is waited for");
        (*graph)->lanes[lane].stream->capture = NULL;
    }
    END
}

unsigned cuGraphDestroy(struct CUgraph_st *graph)
{
    pthread_mutex_lock(&fake_mutex);
    fake_object_remove(FAKE_GRAPH, graph);
    fake_graph_clear(graph);
    pthread_mutex_unlock(&fake_mutex);
    free(graph);
    return 0;
}

unsigned cuGraphInstantiateWithFlags(struct CUgraphExec_st **executable, struct CUgraph_st *graph,
                                     unsigned long long flags)
{
    BEGIN
    fake_object_check(FAKE_GRAPH, graph);
    if (flags != 0)
        fake_fail("cuGraphInstantiateWithFlags with %llu", flags);
    *executable = calloc(1, sizeof **executable);
    (*executable)->graph.device = device;
    for (const struct fake_op *op = graph->first; op != NULL; op = op->next)
        fake_graph_append(&(*executable)->graph, op);
    fake_object_add(FAKE_EXECUTABLE, device, *executable);
    fake.captures++;
    END
}

unsigned cuGraphExecDestroy(struct CUgraphExec_st *executable)
{
    pthread_mutex_lock(&fake_mutex);
    fake_object_remove(FAKE_EXECUTABLE, executable);
    fake_graph_clear(&executable->graph);
    pthread_mutex_unlock(&fake_mutex);
    free(executable);
    return 0;
}

unsigned cuGraphLaunch(struct CUgraphExec_st *executable, struct CUstream_st *stream)
{
    BEGIN
    fake_object_check(FAKE_EXECUTABLE, executable);
    not_capturing(fake_stream_check(stream, device), "cuGraphLaunch");
    fake.graphs++;
    fake_graph_launch(&executable->graph, stream);
    END
}
