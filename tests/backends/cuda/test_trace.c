/* Roots and kept values on the stream beside the one that computes: by launches and by graphs, with
   the streams in any order that the events allow. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/root.h"
#include "gm_test.h"
#include "kit.h"

enum { N = 290, COUNT = N * N }; /* 361 tiles: two launches for a root */

/* s = a + b;  y = s + b */
struct twice {
    struct gm_device *device;
    struct gm_program *program;
    struct gm_plan *plan;
    struct gm_prepared *prepared;
    struct gm_buffer *in[2];
    struct gm_buffer *out[2][1]; /* used in turn */
};

static void twice_init(struct twice *t, enum gm_trace trace)
{
    struct gm_error err = {0};
    t->device = cuda_open(NULL);
    t->program = program_add_twice(N, N);
    t->program->nodes[0].commit = 1;
    t->program->nodes[1].commit = 1;
    cr_assert_eq(gm_plan_new(t->program, trace, &t->plan, &err), GM_OK, "%s", err.text);
    cr_assert_eq(t->plan->record_count, 2);
    cr_assert_eq(
        t->device->ops->prepare(t->device, t->plan, GM_PROFILE_EXACT, NULL, &t->prepared, &err),
        GM_OK, "%s", err.text);
    for (int i = 0; i < 2; i++) {
        t->in[i] = buffer_new(t->device, 4 * COUNT);
        t->out[i][0] = buffer_new(t->device, 4 * COUNT);
    }
}

static void twice_fini(struct twice *t)
{
    t->device->ops->prepared_free(t->prepared);
    for (int i = 0; i < 2; i++) {
        t->device->ops->buffer_free(t->in[i]);
        t->device->ops->buffer_free(t->out[i][0]);
    }
    t->device->ops->close(t->device);
    gm_plan_free(t->plan);
    gm_program_free(t->program);
}

/* a = round + i, b = 1 / 4 */
static void inputs_write(struct twice *t, float *x, int round)
{
    struct gm_error err = {0};
    for (int i = 0; i < COUNT; i++)
        x[i] = (float)(round + i);
    cr_assert_eq(t->device->ops->write(t->in[0], 0, x, 4 * COUNT, &err), GM_OK, "%s", err.text);
    for (int i = 0; i < COUNT; i++)
        x[i] = 0.25f;
    cr_assert_eq(t->device->ops->write(t->in[1], 0, x, 4 * COUNT, &err), GM_OK, "%s", err.text);
}

static struct gm_hash root_of(float *x, int round, float added)
{
    const uint64_t dims[] = {N, N};
    struct gm_tile_layout layout;
    cr_assert_eq(gm_tile_layout_init(&layout, 4, 2, dims, NULL), GM_OK);
    for (int i = 0; i < COUNT; i++)
        x[i] = (float)(round + i) + added;
    return gm_tensor_root(&layout, x);
}

static void expect(struct twice *t, float *x, int round)
{
    struct gm_hash roots[2], want[2];
    struct gm_error err = {0};
    cr_assert_eq(t->device->ops->roots(t->prepared, roots, &err), GM_OK, "%s", err.text);
    want[0] = root_of(x, round, 0.25f);
    want[1] = root_of(x, round, 0.5f);
    for (int r = 0; r < 2; r++)
        cr_assert(gm_hash_equal(&roots[r], &want[r]), "run %d, record %d", round, r);
    if (t->plan->trace != GM_TRACE_KEPT)
        return;
    cr_assert_eq(t->device->ops->value_read(t->prepared, t->plan->records[0].value, 4 * 1000, x,
                                            4 * 7, &err),
                 GM_OK, "%s", err.text);
    for (int i = 0; i < 7; i++)
        cr_assert_eq(x[i], (float)(round + 1000 + i) + 0.25f);
    const struct gm_columns columns = {4 * 3, 4 * 5, 4 * N, N};
    cr_assert_eq(
        t->device->ops->columns_read(t->prepared, t->plan->records[0].value, &columns, x, &err),
        GM_OK, "%s", err.text);
    for (int i = 0; i < 5 * N; i++)
        cr_assert_eq(x[i], (float)(round + i / 5 * N + 3 + i % 5) + 0.25f);
}

static void run(struct twice *t, int round)
{
    struct gm_error err = {0};
    cr_assert_eq(t->device->ops->run(t->prepared, t->in, t->out[round % 2], &err), GM_OK, "%s",
                 err.text);
}

static void rounds(const char *order, enum gm_trace trace)
{
    setenv("GM_FAKE_CUDA_ORDER", order, 1);
    struct twice t;
    twice_init(&t, trace);
    float *x = gm_mem_new(COUNT, sizeof *x);
    cr_assert_not_null(x);
    for (int round = 0; round < 8; round++) {
        inputs_write(&t, x, round);
        run(&t, round);
        if (round % 3 != 0) /* else the next run follows at once */
            expect(&t, x, round);
    }
    gm_mem_free(x);
    twice_fini(&t);
}

Test(cuda_trace, roots_are_those_of_the_last_run_whatever_the_order_of_streams)
{
    rounds("lazy", GM_TRACE_KEPT);
    rounds("lazy", GM_TRACE_ROOTS);
    rounds("eager", GM_TRACE_KEPT);
    for (char seed[] = "1"; seed[0] <= '6'; seed[0]++)
        rounds(seed, seed[0] % 2 == 0 ? GM_TRACE_KEPT : GM_TRACE_ROOTS);
}

Test(cuda_trace, a_traced_run_is_replayed_as_one_graph_and_takes_no_memory)
{
    setenv("GM_FAKE_CUDA_ORDER", "lazy", 1);
    struct twice t;
    twice_init(&t, GM_TRACE_KEPT);
    float *x = gm_mem_new(COUNT, sizeof *x);
    cr_assert_not_null(x);
    inputs_write(&t, x, 5);
    for (int i = 0; i < 2; i++)
        run(&t, i);
    uint64_t launches = cuda_counter("launches");
    uint64_t allocations = cuda_counter("allocations");
    for (int i = 0; i < 4; i++)
        run(&t, i);
    cr_assert_eq(cuda_counter("captures"), 2);
    cr_assert_eq(cuda_counter("graphs"), 4);
    cr_assert_eq(cuda_counter("launches"), launches);
    cr_assert_eq(cuda_counter("allocations"), allocations);
    expect(&t, x, 5);
    gm_mem_free(x);
    twice_fini(&t);
}

/* The fake ends the test when memory goes that something enqueued uses. */
Test(cuda_trace, programs_and_buffers_may_go_while_roots_are_taken)
{
    setenv("GM_FAKE_CUDA_ORDER", "lazy", 1);
    struct twice t;
    twice_init(&t, GM_TRACE_ROOTS);
    for (int i = 0; i < 5; i++)
        run(&t, i);
    twice_fini(&t);
}

/* Of the kernels of four runs, two of them graphs, one breaks the device: an operation or a root,
   aside or not. */
Test(cuda_trace, a_device_that_is_lost_on_the_way_says_so_and_lets_go)
{
    char at[8];
    setenv("GM_FAKE_CUDA_FAIL_CODE", "214", 1); /* it can be opened again */
    for (int kernel = 1; kernel <= 24; kernel++) {
        (void)snprintf(at, sizeof at, "%d", kernel);
        setenv("GM_FAKE_CUDA_FAIL_LAUNCH", at, 1);
        setenv("GM_FAKE_CUDA_ORDER", kernel % 2 == 0 ? "eager" : "lazy", 1);
        struct twice t;
        twice_init(&t, kernel % 4 < 2 ? GM_TRACE_KEPT : GM_TRACE_ROOTS);
        struct gm_hash roots[2];
        struct gm_error err = {0};
        enum gm_status status = GM_OK;
        for (int i = 0; i < 4 && status == GM_OK; i++)
            status = t.device->ops->run(t.prepared, t.in, t.out[i % 2], &err);
        if (status == GM_OK)
            status = t.device->ops->wait(t.device, &err);
        cr_assert_eq(status, GM_UNAVAILABLE, "kernel %d: %s", kernel, err.text);
        cr_assert_eq(t.device->ops->roots(t.prepared, roots, &err), GM_UNAVAILABLE);
        twice_fini(&t);
    }
}

Test(cuda_trace, fast_has_no_trace)
{
    struct twice t;
    twice_init(&t, GM_TRACE_ROOTS);
    struct gm_prepared *prepared = NULL;
    struct gm_error err = {0};
    cr_assert_eq(t.device->ops->prepare(t.device, t.plan, GM_PROFILE_FAST, NULL, &prepared, &err),
                 GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "fast/1 has no trace"), "%s", err.text);
    twice_fini(&t);
}
