/* What runs when: streams, events and graphs. The fake driver runs each stream as late, as early or
   as mixed as the events allow, so what is not ordered gives other bits. */
#include <stdlib.h>
#include <string.h>

#include "backends/cuda/device.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kit.h"

enum { N = 40 };

struct chain {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_plan *plan;
    struct gm_prepared *prepared;
};

static void chain_init(struct chain *c, struct gm_program *program)
{
    struct gm_error err = {0};
    c->device = cuda_open(NULL);
    c->program = program;
    cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &c->plan, &err), GM_OK, "%s", err.text);
    cr_assert_eq(
        c->device->ops->prepare(c->device, c->plan, GM_PROFILE_EXACT, NULL, &c->prepared, &err),
        GM_OK, "%s", err.text);
}

static void chain_fini(struct chain *c)
{
    c->device->ops->prepared_free(c->prepared);
    c->device->ops->close(c->device);
    gm_plan_free(c->plan);
    gm_program_free(c->program);
}

static void run(struct chain *c, struct gm_buffer *a, struct gm_buffer *b, struct gm_buffer *y)
{
    struct gm_error err = {0};
    struct gm_buffer *in[] = {a, b};
    struct gm_buffer *out[] = {y};
    cr_assert_eq(c->device->ops->run(c->prepared, in, out, &err), GM_OK, "%s", err.text);
}

/* Every element of the buffer is `want`. */
static void expect(struct gm_device *device, struct gm_buffer *buffer, float want)
{
    struct gm_error err = {0};
    uint64_t count = buffer->size_bytes / 4;
    float *x = gm_mem_new(count, 4);
    cr_assert_eq(device->ops->read(buffer, 0, x, buffer->size_bytes, &err), GM_OK, "%s", err.text);
    for (uint64_t i = 0; i < count; i++)
        cr_assert_eq(x[i], want, "element %llu: %g, expected %g", (unsigned long long)i,
                     (double)x[i], (double)want);
    gm_mem_free(x);
}

static void write_all(struct gm_device *device, struct gm_buffer *buffer, float value)
{
    struct gm_error err = {0};
    uint64_t count = buffer->size_bytes / 4;
    float *x = gm_mem_new(count, 4);
    for (uint64_t i = 0; i < count; i++)
        x[i] = value;
    cr_assert_eq(device->ops->write(buffer, 0, x, buffer->size_bytes, &err), GM_OK, "%s", err.text);
    gm_mem_free(x);
}

/* Writes, runs that alternate between two buffers, copies and reads, never waiting in between. */
static void mix(const char *order)
{
    setenv("GM_FAKE_CUDA_ORDER", order, 1);
    struct chain c;
    chain_init(&c, program_add(N, N));
    struct gm_error err = {0};
    struct gm_buffer *step = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *sum[2] = {buffer_new(c.device, 4 * N * N), buffer_new(c.device, 4 * N * N)};
    struct gm_buffer *kept = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *seen = buffer_new(c.device, 4 * N * N);
    float want = 0;
    float want_kept = 0;
    for (int i = 0; i < 60; i++) {
        write_all(c.device, step, (float)i);
        want += (float)i;
        run(&c, sum[i % 2], step, sum[(i + 1) % 2]);
        if (i % 5 == 2)
            cr_assert_eq(c.device->ops->copy(seen, 0, step, 4 * N * N, &err), GM_OK);
        if (i % 5 == 4)
            expect(c.device, seen, (float)i - 2.0f);
        if (i % 7 == 3) {
            cr_assert_eq(c.device->ops->copy(kept, 0, sum[(i + 1) % 2], 4 * N * N, &err), GM_OK);
            want_kept = want;
        }
        if (i % 11 == 5)
            expect(c.device, kept, want_kept);
        if (i % 13 == 6)
            expect(c.device, sum[(i + 1) % 2], want);
    }
    expect(c.device, sum[0], want);
    expect(c.device, kept, want_kept);
    cr_assert_eq(c.device->ops->wait(c.device, &err), GM_OK, "%s", err.text);
    struct gm_buffer *all[] = {step, sum[0], sum[1], kept, seen};
    for (int i = 0; i < 5; i++)
        c.device->ops->buffer_free(all[i]);
    chain_fini(&c);
}

Test(cuda_order, copies_and_runs_wait_for_each_other_where_they_must)
{
    mix("lazy");
    mix("eager");
    for (char seed[] = "10"; seed[0] <= '9'; seed[0]++)
        mix(seed);
}

Test(cuda_order, a_copy_does_not_wait_for_a_run_that_leaves_its_buffer_alone)
{
    setenv("GM_FAKE_CUDA_ORDER", "lazy", 1);
    struct chain c;
    chain_init(&c, program_add(N, N));
    struct gm_buffer *in = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *out = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *next = buffer_new(c.device, 20 << 20); /* five pieces: some are waited for */
    uint64_t before = cuda_counter("kernels");
    run(&c, in, in, out);
    write_all(c.device, next, 2.0f);
    expect(c.device, next, 2.0f);
    cr_assert_eq(cuda_counter("kernels"), before, "the copy waited for the run");
    expect(c.device, out, 0.0f);
    cr_assert_eq(cuda_counter("kernels"), before + 1);
    c.device->ops->buffer_free(in);
    c.device->ops->buffer_free(out);
    c.device->ops->buffer_free(next);
    chain_fini(&c);
}

/* The fake ends the test when memory goes that something enqueued uses. */
Test(cuda_order, buffers_and_programs_may_go_while_they_are_at_work)
{
    setenv("GM_FAKE_CUDA_ORDER", "lazy", 1);
    struct chain c;
    chain_init(&c, program_add_twice(N, N));
    struct gm_buffer *in = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *out = buffer_new(c.device, 4 * N * N);
    c.device->ops->buffer_free(buffer_new(c.device, 1 << 20));
    write_all(c.device, in, 1.0f);
    for (int i = 0; i < 3; i++)
        run(&c, in, in, out);
    c.device->ops->buffer_free(in);
    c.device->ops->buffer_free(out);
    in = buffer_new(c.device, 4 * N * N);
    out = buffer_new(c.device, 4 * N * N);
    write_all(c.device, in, 2.0f);
    run(&c, in, in, out);
    c.device->ops->prepared_free(c.prepared);
    c.prepared = NULL;
    expect(c.device, out, 6.0f);
    c.device->ops->buffer_free(in);
    c.device->ops->buffer_free(out);
    chain_fini(&c);
}

Test(cuda_order, what_repeats_is_replayed_as_a_graph_and_takes_no_memory)
{
    struct chain c;
    chain_init(&c, program_add(N, N));
    struct gm_buffer *step = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *sum[2] = {buffer_new(c.device, 4 * N * N), buffer_new(c.device, 4 * N * N)};
    write_all(c.device, step, 1.0f);
    run(&c, sum[0], step, sum[1]);
    run(&c, sum[1], step, sum[0]);
    uint64_t launches = cuda_counter("launches");
    uint64_t allocations = cuda_counter("allocations");
    cr_assert_eq(cuda_counter("graphs"), 0);
    for (int i = 0; i < 10; i++)
        run(&c, sum[i % 2], step, sum[(i + 1) % 2]);
    cr_assert_eq(cuda_counter("captures"), 2);
    cr_assert_eq(cuda_counter("graphs"), 10);
    cr_assert_eq(cuda_counter("launches"), launches);
    cr_assert_eq(cuda_counter("allocations"), allocations);
    expect(c.device, sum[0], 12.0f);
    struct gm_buffer *all[] = {step, sum[0], sum[1]};
    for (int i = 0; i < 3; i++)
        c.device->ops->buffer_free(all[i]);
    chain_fini(&c);
}

static int refusals;

static unsigned graph_refuse(struct CUgraphExec_st **executable, struct CUgraph_st *graph,
                             unsigned long long flags)
{
    (void)executable, (void)graph, (void)flags;
    refusals++;
    return GM_CUDA_ERROR_OUT_OF_MEMORY;
}

Test(cuda_order, a_graph_that_the_driver_has_no_memory_for_costs_only_speed)
{
    struct chain c;
    chain_init(&c, program_add(N, N));
    struct gm_buffer *step = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *sum[2] = {buffer_new(c.device, 4 * N * N), buffer_new(c.device, 4 * N * N)};
    write_all(c.device, step, 1.0f);
    for (int i = 0; i < 12; i++) {
        if (i == 3) /* the even runs have their graph by now */
            gm_cuda_device_of(c.device)->driver.cuGraphInstantiateWithFlags = graph_refuse;
        run(&c, sum[i % 2], step, sum[(i + 1) % 2]);
    }
    expect(c.device, sum[0], 12.0f);
    cr_assert_eq(refusals, 1);
    cr_assert_eq(cuda_counter("graphs"), 5);
    /* The memory may have been freed by the time of a later job. */
    gm_cuda_device_of(c.device)->graphs.clock += 10000;
    for (int i = 0; i < 4; i++)
        run(&c, sum[i % 2], step, sum[(i + 1) % 2]);
    cr_assert_eq(refusals, 2);
    struct gm_buffer *all[] = {step, sum[0], sum[1]};
    for (int i = 0; i < 3; i++)
        c.device->ops->buffer_free(all[i]);
    chain_fini(&c);
}

/* More sets of buffers than graphs are kept. */
Test(cuda_order, a_graph_that_was_dropped_is_made_again)
{
    enum { SETS = 35 };
    struct chain c;
    chain_init(&c, program_add(N, N));
    struct gm_buffer *in = buffer_new(c.device, 4 * N * N);
    struct gm_buffer *out[SETS];
    for (int i = 0; i < SETS; i++)
        out[i] = buffer_new(c.device, 4 * N * N);
    for (int round = 0; round < 5; round++) {
        write_all(c.device, in, (float)round + 1.0f);
        for (int i = 0; i < SETS; i++) {
            for (int again = 0; again <= i % 3; again++)
                run(&c, in, in, out[i]);
        }
        for (int i = 0; i < SETS; i++)
            expect(c.device, out[i], 2.0f * ((float)round + 1.0f));
    }
    cr_assert_gt(cuda_counter("captures"), SETS);
    c.device->ops->buffer_free(in);
    for (int i = 0; i < SETS; i++)
        c.device->ops->buffer_free(out[i]);
    chain_fini(&c);
}

/* A grid has at most 65535 rows; the fake refuses more. */
Test(cuda_order, more_rows_than_a_grid_has_are_launched_in_parts)
{
    enum { ROWS = 2 * 65535 + 7, COLS = 3 };
    struct chain c;
    chain_init(&c, program_add_row(ROWS, COLS));
    struct gm_buffer *a = buffer_new(c.device, 4 * (uint64_t)ROWS * COLS);
    struct gm_buffer *b = buffer_new(c.device, 4 * COLS);
    struct gm_buffer *y = buffer_new(c.device, 4 * (uint64_t)ROWS * COLS);
    write_all(c.device, a, 2.0f);
    write_all(c.device, b, 0.5f);
    uint64_t before = cuda_counter("launches");
    run(&c, a, b, y);
    cr_assert_eq(cuda_counter("launches"), before + 3);
    expect(c.device, y, 2.5f);
    write_all(c.device, a, 3.0f);
    run(&c, a, b, y); /* as a graph */
    expect(c.device, y, 3.5f);
    c.device->ops->buffer_free(a);
    c.device->ops->buffer_free(b);
    c.device->ops->buffer_free(y);
    chain_fini(&c);
}

Test(cuda_order, a_launch_beyond_what_devices_take_fails_and_loses_nothing)
{
    static const struct {
        unsigned columns, rows, items, shared_bytes;
    } launches[] = {
        {0, 1, 32, 0},   {1u << 31, 1, 32, 0},       {1, 65536, 32, 0},
        {1, 1, 1025, 0}, {1, 1, 32, (48 << 10) + 1},
    };
    struct gm_cuda_device *device = gm_cuda_device_of(cuda_open(NULL));
    struct gm_error err = {0};
    for (size_t i = 0; i < sizeof launches / sizeof *launches; i++) {
        cr_assert_eq(gm_cuda_enter(device, &err), GM_OK, "%s", err.text);
        unsigned code = device->driver.cuLaunchKernel(
            device->kernels[GM_KERNEL_add], launches[i].columns, launches[i].rows, 1,
            launches[i].items, 1, 1, launches[i].shared_bytes, device->compute.stream, NULL, NULL);
        cr_assert_eq(gm_cuda_check(device, code, "cuLaunchKernel", &err), GM_INTERNAL);
        cr_assert_not_null(strstr(err.text, "CUDA_ERROR_INVALID_VALUE"), "%s", err.text);
    }
    device->base.ops->close(&device->base);
}
