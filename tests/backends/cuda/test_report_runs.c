/* The timed runs of `selftest --report` must detect faults that single kernel launches cannot
   show. */
#include "gm_test.h"

#include <stdlib.h>

#include "backends/cuda/device.h"
#include "kit.h"
#include "training/hw/kernel_times.h"

static struct gm_cuda_driver real;
static struct gm_cuda_device *card;

static unsigned graph_skip(struct CUgraphExec_st *graph, struct CUstream_st *stream)
{
    (void)graph, (void)stream;
    return GM_CUDA_SUCCESS;
}

static bool timed_runs_have_same_bits(enum gm_timed_part part)
{
    const struct gm_lora_cut cut = {{"tiny", "llama", 1, 64, 64, 1, 1, 64, 64, false}, 1, 16};
    struct gm_kernel_times times;
    struct gm_error err = {0};
    cr_assert_eq(gm_kernel_times_measure(&card->base, &cut, part, GM_PROFILE_EXACT, GM_TRACE_ROOTS,
                                         &times, &err),
                 GM_OK, "%s", err.text);
    cr_assert(times.count > 0 && times.step_ns > 0);
    return times.same_bits;
}

Test(cuda_report, every_part_is_compared_with_its_graph)
{
    card = gm_cuda_device_of(cuda_open(NULL));
    real = card->driver;
    for (enum gm_timed_part part = 0; part < GM_TIMED_PARTS; part++) {
        cr_assert(timed_runs_have_same_bits(part), "part %d", part);
        card->driver.cuGraphLaunch = graph_skip;
        cr_assert_not(timed_runs_have_same_bits(part), "part %d", part);
        card->driver = real;
    }
    card->base.ops->close(&card->base);
}

static bool capturing;

static unsigned capture_begin(struct CUstream_st *stream, unsigned mode)
{
    capturing = true;
    return real.cuStreamBeginCapture_v2(stream, mode);
}

/* Drops the hashing stream's waits outside CUDA graphs, so that it races ahead of the compute
   stream. */
static unsigned stream_wait_drop(struct CUstream_st *stream, struct CUevent_st *event,
                                 unsigned flags)
{
    return stream == card->aside.stream && !capturing
               ? real.cuStreamSynchronize(stream)
               : real.cuStreamWaitEvent(stream, event, flags);
}

static unsigned capture_end(struct CUstream_st *stream, struct CUgraph_st **graph)
{
    capturing = false;
    return real.cuStreamEndCapture(stream, graph);
}

Test(cuda_report, a_race_between_streams_is_found)
{
    cr_assert_eq(setenv("GM_FAKE_CUDA_ORDER", "lazy", 1), 0);
    card = gm_cuda_device_of(cuda_open(NULL));
    real = card->driver;
    card->driver.cuStreamBeginCapture_v2 = capture_begin;
    card->driver.cuStreamEndCapture = capture_end;
    card->driver.cuStreamWaitEvent = stream_wait_drop;
    cr_assert_not(timed_runs_have_same_bits(GM_TIMED_GRADIENTS));
    card->base.ops->close(&card->base);
}
