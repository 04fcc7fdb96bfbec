/* What a device costs before it does anything: one small operation in a row of many, and a question
   with its answer: a line of bytes handed over, one operation, and the line read back. */
#include <stdio.h>
#include <string.h>

#include "training/hw/bench/bench_impl.h"

enum { CHAIN = 256, WIDTH = 16, TRIPS = 64 };

static enum gm_status chain_program(uint32_t length, struct gm_program **out, struct gm_error *err)
{
    const uint64_t dims[1] = {WIDTH};
    struct gm_builder *b = gm_builder_new();
    if (b == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a program");
    gm_value x =
        gm_builder_input(b, GM_SOURCE_TENSOR, "x", gm_tensor_desc_make(GM_DTYPE_F32, 1, dims));
    for (uint32_t i = 0; i < length; i++)
        x = gm_builder_node(b, GM_OP_RELU, 1, &x, NULL, 0, NULL);
    gm_builder_output(b, "y", x);
    return gm_builder_finish(b, out, err);
}

static enum gm_status trips_time(struct gm_bench_subject *subject, double *seconds,
                                 struct gm_error *err)
{
    const struct gm_device_ops *ops = subject->state->device->ops;
    float line[WIDTH] = {1.0f};
    double start = gm_bench_now_s();
    for (int i = 0; i < TRIPS; i++) {
        double once;
        GM_TRY(ops->write(subject->in[0], 0, line, sizeof line, err));
        GM_TRY(gm_bench_subject_run(subject, 1, &once, err));
        GM_TRY(ops->read(subject->out[0], 0, line, sizeof line, err));
    }
    *seconds = gm_bench_now_s() - start;
    return GM_OK;
}

static enum gm_status trips_bench(struct gm_bench_subject *subject, struct gm_figure *figure,
                                  struct gm_error *err)
{
    double seconds;
    GM_TRY(trips_time(subject, &seconds, err)); /* warms up */
    figure->sample_count = gm_bench_sample_count(subject->state);
    for (uint32_t i = 0; i < figure->sample_count; i++) {
        GM_TRY(gm_bench_next(subject->state->calls, gm_figure_kind_name(figure->kind), err));
        GM_TRY(trips_time(subject, &seconds, err));
        figure->samples_ns[i] = gm_bench_ns(seconds);
    }
    return GM_OK;
}

static enum gm_status round_trip(struct gm_bench_state *state, enum gm_profile profile,
                                 struct gm_error *err)
{
    struct gm_program *program = NULL;
    struct gm_bench_subject subject;
    struct gm_figure figure = {.kind = GM_FIGURE_ROUND_TRIP, .profile = profile, .work = TRIPS};
    GM_TRY(chain_program(1, &program, err));
    GM_TRY(gm_bench_subject_init(&subject, state, program, profile, GM_TRACE_NONE, err));
    enum gm_status status = trips_bench(&subject, &figure, err);
    gm_bench_subject_fini(&subject);
    GM_TRY(status);
    struct gm_figure *place = gm_report_figure_add(&state->out->figures);
    if (place != NULL)
        *place = figure;
    return GM_OK;
}

enum gm_status gm_bench_latencies(struct gm_bench_state *state, enum gm_profile profile,
                                  struct gm_error *err)
{
    struct gm_program *program = NULL;
    struct gm_figure launch = {.kind = GM_FIGURE_LAUNCH, .profile = profile, .work = CHAIN};
    (void)snprintf(launch.name, sizeof launch.name, "relu of %d", WIDTH);
    GM_TRY(chain_program(CHAIN, &program, err));
    GM_TRY(gm_bench_program(state, program, GM_TRACE_NONE, &launch, err));
    return round_trip(state, profile, err);
}
