/* Programs on an OpenCL device, where that is more than computing right. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/selftest/selftest.h"
#include "gm_test.h"
#include "kit.h"

#define DIMS(...)                                                                                  \
    (uint64_t[])                                                                                   \
    {                                                                                              \
        __VA_ARGS__                                                                                \
    }

/* ---- indices ---- */

struct lookup {
    struct gm_device *device;
    struct kit_program program;
    struct gm_buffer *inputs[2], *out;
};

static void lookup_init(struct lookup *l)
{
    static const float table[8] = {1, 2, 3, 4, 5, 6, 7, 8};
    struct gm_tensor_desc desc[2] = {gm_tensor_desc_make(GM_DTYPE_F32, 2, DIMS(4, 2)),
                                     gm_tensor_desc_make(GM_DTYPE_U32, 1, DIMS(3))};
    l->device = kit_open(NULL);
    kit_program_init(&l->program, l->device, GM_PROFILE_EXACT, GM_OP_EMBEDDING, 2, desc, NULL);
    l->inputs[0] = kit_buffer(l->device, sizeof table, table);
    l->inputs[1] = kit_buffer(l->device, 12, NULL);
    l->out = kit_buffer(l->device, 24, NULL);
}

static void lookup_fini(struct lookup *l)
{
    l->device->ops->buffer_free(l->inputs[0]);
    l->device->ops->buffer_free(l->inputs[1]);
    l->device->ops->buffer_free(l->out);
    kit_program_fini(&l->program);
    l->device->ops->close(l->device);
}

static void look_up(struct lookup *l, uint32_t a, uint32_t b, uint32_t c)
{
    const uint32_t ids[3] = {a, b, c};
    const struct gm_device_ops *ops = l->device->ops;
    cr_assert_eq(ops->write(l->inputs[1], 0, ids, sizeof ids, NULL), GM_OK);
    cr_assert_eq(ops->run(l->program.prepared, l->inputs, &l->out, NULL), GM_OK);
}

Test(opencl_run, a_bad_index_is_told_by_the_wait_that_follows_and_by_no_other)
{
    struct lookup l;
    struct gm_error err = {0};
    float rows[6];
    lookup_init(&l);
    look_up(&l, 3, 0, 1);
    cr_assert_eq(l.device->ops->wait(l.device, &err), GM_OK, "%s", err.text);
    kit_read(l.out, rows);
    cr_assert(rows[0] == 7 && rows[1] == 8 && rows[2] == 1 && rows[5] == 4);

    look_up(&l, 3, 4, 1);
    cr_assert_eq(l.device->ops->wait(l.device, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "position 1"), "%s", err.text);
    cr_assert_eq(l.device->ops->wait(l.device, &err), GM_OK);

    look_up(&l, 2, 2, 2);
    cr_assert_eq(l.device->ops->wait(l.device, &err), GM_OK);
    lookup_fini(&l);
}

/* Iterations run one after the other and are waited for once. */
Test(opencl_run, a_bad_index_is_not_forgotten_when_good_ones_follow)
{
    struct lookup l;
    struct gm_error err = {0};
    lookup_init(&l);
    look_up(&l, 0, 1, 2);
    look_up(&l, 0, 1, UINT32_MAX);
    look_up(&l, 0, 1, 2);
    cr_assert_eq(l.device->ops->wait(l.device, &err), GM_INVALID);
    cr_assert_not_null(strstr(err.text, "position 2"), "%s", err.text);
    lookup_fini(&l);
}

Test(opencl_run, a_program_may_go_before_it_was_waited_for)
{
    struct lookup l;
    lookup_init(&l);
    look_up(&l, 9, 9, 9);
    l.device->ops->prepared_free(l.program.prepared);
    l.program.prepared = NULL;
    cr_assert_eq(l.device->ops->wait(l.device, NULL), GM_OK);
    lookup_fini(&l);
}

/* ---- building ---- */

static void forget_programs(struct gm_opencl_device *d)
{
    for (uint32_t i = 0; i < GM_OPENCL_TEXTS_MAX; i++) {
        if (d->programs[i] != NULL)
            cr_assert_eq(d->api.clReleaseProgram(d->programs[i]), 0);
        d->programs[i] = NULL;
    }
}

Test(opencl_run, text_that_does_not_build_is_reported_with_what_the_compiler_said)
{
    struct gm_device *device = kit_open(NULL);
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, DIMS(3));
    struct gm_program *program =
        kit_program_of(GM_OP_SCALE, 1, &desc, DIMS(gm_attr_from_f32(2.0f)));
    struct gm_plan *plan = NULL;
    struct gm_prepared *prepared = NULL;
    struct gm_error err = {0};
    forget_programs(d);
    (void)snprintf(d->options, sizeof d->options, "-cl-std=CL1.2 -Dgm_k_scale=no_such(word");
    cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, NULL), GM_OK);
    cr_assert_eq(device->ops->prepare(device, plan, GM_PROFILE_EXACT, NULL, &prepared, &err),
                 GM_UNSUPPORTED);
    cr_assert_not_null(strstr(err.text, "kernels/elementwise.cl"), "%s", err.text);
    cr_assert_not_null(strstr(err.text, "error"), "%s", err.text);
    cr_assert_null(strchr(err.text, '\n'));
    gm_plan_free(plan);
    gm_program_free(program);
    device->ops->close(device);
}

static float any_float(uint32_t *state)
{
    float x;
    *state = *state * 1664525u + 1013904223u;
    uint32_t bits = *state ^ *state >> 16;
    memcpy(&x, &bits, sizeof x);
    return isnan(x) ? 1.5f : x;
}

/* How divisions are built where the driver does not round them by itself. */
Test(opencl_run, divisions_in_double_precision_have_the_same_bits)
{
    enum { COUNT = 20000 };
    static float a[COUNT], b[COUNT], y[COUNT], want[COUNT];
    struct gm_device *device = kit_open(NULL);
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    uint32_t state = 1;
    forget_programs(d);
    (void)snprintf(d->options, sizeof d->options, "-cl-std=CL1.2 -DGM_DIVIDE_IN_F64");
    for (int i = 0; i < COUNT; i++) {
        a[i] = any_float(&state);
        b[i] = any_float(&state);
        want[i] = a[i] / b[i];
        if (isnan(want[i]))
            memcpy(&want[i], &(uint32_t){0x7fc00000}, sizeof want[i]);
    }
    struct gm_tensor_desc desc[2];
    desc[0] = desc[1] = gm_tensor_desc_make(GM_DTYPE_F32, 1, DIMS(COUNT));
    struct kit_program p;
    kit_program_init(&p, device, GM_PROFILE_EXACT, GM_OP_DIV, 2, desc, NULL);
    struct gm_buffer *in[2] = {kit_buffer(device, sizeof a, a), kit_buffer(device, sizeof b, b)};
    struct gm_buffer *out = kit_buffer(device, sizeof y, NULL);
    cr_assert_eq(device->ops->run(p.prepared, in, &out, NULL), GM_OK);
    kit_read(out, y);
    cr_assert_arr_eq(y, want, sizeof y);
    device->ops->buffer_free(in[0]);
    device->ops->buffer_free(in[1]);
    device->ops->buffer_free(out);
    kit_program_fini(&p);
    device->ops->close(device);
}

/* A device that runs groups of so few items has no use for the group kernels. */
static int32_t few_items(struct gm_cl_kernel *kernel, struct gm_cl_device *device, uint32_t name,
                         size_t size, void *out, size_t *out_size)
{
    size_t items = 16;
    (void)kernel;
    (void)device;
    (void)out_size;
    if (name != GM_CL_KERNEL_WORK_GROUP_SIZE || size != sizeof items)
        return GM_CL_INVALID_VALUE;
    memcpy(out, &items, sizeof items);
    return 0;
}

Test(opencl_run, a_device_of_small_groups_runs_the_plain_kernels)
{
    enum { SIDE = 65 };
    static float a[SIDE * SIDE], y[SIDE * SIDE];
    struct gm_device_options options = {.level = "gpu"};
    struct gm_tensor_desc desc[2];
    desc[0] = desc[1] = gm_tensor_desc_make(GM_DTYPE_F32, 2, DIMS(SIDE, SIDE));
    for (int forced = 0; forced < 2; forced++) {
        struct gm_device *device = kit_open(&options);
        struct gm_opencl_device *d = gm_opencl_device_of(device);
        struct gm_program *program = kit_program_of(GM_OP_MATMUL, 2, desc, DIMS(0, 0, 0));
        struct gm_plan *plan = NULL;
        struct gm_prepared *prepared = NULL;
        struct gm_error err = {0};
        d->kind_is_forced = forced == 1;
        d->api.clGetKernelWorkGroupInfo = few_items;
        cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, NULL), GM_OK);
        enum gm_status status =
            device->ops->prepare(device, plan, GM_PROFILE_EXACT, NULL, &prepared, &err);
        cr_assert_eq(status, forced ? GM_UNSUPPORTED : GM_OK, "%s", err.text);
        if (forced)
            cr_assert_not_null(strstr(err.text, "16 of its items"), "%s", err.text);
        if (!forced) {
            for (int i = 0; i < SIDE * SIDE; i++)
                a[i] = i % (SIDE + 1) == 0 ? 2.0f : 0.0f;
            struct gm_buffer *in = kit_buffer(device, sizeof a, a);
            struct gm_buffer *out = kit_buffer(device, sizeof y, NULL);
            struct gm_buffer *both[2] = {in, in};
            cr_assert_eq(device->ops->run(prepared, both, &out, &err), GM_OK, "%s", err.text);
            kit_read(out, y);
            for (int i = 0; i < SIDE * SIDE; i++)
                cr_assert_eq(y[i], 2 * a[i]);
            device->ops->buffer_free(in);
            device->ops->buffer_free(out);
        }
        device->ops->prepared_free(prepared);
        gm_plan_free(plan);
        gm_program_free(program);
        device->ops->close(device);
    }
}

/* ---- memory ---- */

Test(opencl_run, memory_is_counted_and_what_is_too_much_is_named)
{
    struct gm_device_options options = {.level = "plain", .memory_bytes_max = 4 << 20};
    struct gm_device *device = kit_open(&options);
    struct gm_error err = {0};
    for (int round = 0; round < 3; round++) {
        struct gm_buffer *large = kit_buffer(device, (4 << 20) - 100, NULL);
        struct gm_buffer *small = kit_buffer(device, 100, NULL), *none = NULL;
        cr_assert_eq(device->ops->buffer_new(device, 1, &none, &err), GM_LIMIT);
        cr_assert_not_null(strstr(err.text, "1 bytes"), "%s", err.text);
        cr_assert_not_null(strstr(err.text, "4194304"), "%s", err.text);
        device->ops->buffer_free(large);
        device->ops->buffer_free(small);
    }
    device->ops->close(device);
}

Test(opencl_run, more_than_the_device_gives_at_once_is_refused_by_size)
{
    struct gm_device_options options = {.level = "plain", .memory_bytes_max = UINT64_MAX};
    struct gm_device *device = kit_open(&options);
    struct gm_buffer *buffer = NULL;
    struct gm_error err = {0};
    uint64_t sizes[] = {UINT64_C(1) << 60, UINT64_MAX - 5, UINT64_MAX};
    for (int i = 0; i < 3; i++) {
        enum gm_status status = device->ops->buffer_new(device, sizes[i], &buffer, &err);
        cr_assert(status == GM_LIMIT || status == GM_NO_MEMORY, "%s", err.text);
        cr_assert_not_null(strstr(err.text, "bytes"), "%s", err.text);
    }
    buffer = kit_buffer(device, 100, NULL);
    device->ops->buffer_free(buffer);
    device->ops->close(device);
}

/* ---- fast/1 ---- */

enum { BATCH = 2, M = 65, N = 70, K = 130 };

static void product(const float *a, const float *b, bool trans_a, bool trans_b, double *y)
{
    for (int i = 0; i < BATCH * M * N; i++) {
        int t = i / (M * N), row = i / N % M, col = i % N;
        y[i] = 0;
        for (int k = 0; k < K; k++)
            y[i] += (double)a[t * M * K + (trans_a ? k * M + row : row * K + k)] *
                    (double)b[t * K * N + (trans_b ? col * K + k : k * N + col)];
    }
}

static void multiply(struct gm_device *device, enum gm_profile profile, bool trans_a, bool trans_b,
                     const float *a, const float *b, float *y)
{
    struct gm_tensor_desc desc[2] = {
        gm_tensor_desc_make(GM_DTYPE_F32, 3, DIMS(BATCH, trans_a ? K : M, trans_a ? M : K)),
        gm_tensor_desc_make(GM_DTYPE_F32, 3, DIMS(BATCH, trans_b ? N : K, trans_b ? K : N))};
    struct kit_program p;
    struct gm_error err = {0};
    kit_program_init(&p, device, profile, GM_OP_MATMUL, 2, desc, DIMS(trans_a, trans_b, 1));
    struct gm_buffer *in[2] = {kit_buffer(device, BATCH * M * K * sizeof *a, a),
                               kit_buffer(device, BATCH * K * N * sizeof *b, b)};
    /* What stood in the output does not matter, NaN least of all. */
    static float stale[BATCH * M * N];
    for (int i = 0; i < BATCH * M * N; i++)
        stale[i] = NAN;
    struct gm_buffer *out = kit_buffer(device, sizeof stale, stale);
    cr_assert_eq(device->ops->run(p.prepared, in, &out, &err), GM_OK, "%s", err.text);
    cr_assert_eq(device->ops->wait(device, &err), GM_OK, "%s", err.text);
    kit_read(out, y);
    device->ops->buffer_free(in[0]);
    device->ops->buffer_free(in[1]);
    device->ops->buffer_free(out);
    kit_program_fini(&p);
}

static float a_data[BATCH * M * K], b_data[BATCH * K * N], y_data[BATCH * M * N],
    y_again[BATCH * M * N];
static double y_want[BATCH * M * N];

static void draw_operands(void)
{
    for (int i = 0; i < BATCH * M * K; i++)
        a_data[i] = (float)(i * 7919 % 2003 - 1001) / 1000.0f;
    for (int i = 0; i < BATCH * K * N; i++)
        b_data[i] = (float)(i * 104729 % 1999 - 999) / 1000.0f;
}

Test(opencl_run, fast_products_are_close)
{
    struct gm_device *device = kit_open(&(struct gm_device_options){.level = "gpu"});
    draw_operands();
    for (int trans = 0; trans < 4; trans++) {
        bool trans_a = trans & 1, trans_b = trans & 2;
        multiply(device, GM_PROFILE_FAST, trans_a, trans_b, a_data, b_data, y_data);
        product(a_data, b_data, trans_a, trans_b, y_want);
        for (int i = 0; i < BATCH * M * N; i++)
            cr_assert(fabs((double)y_data[i] - y_want[i]) < 1e-5 * K,
                      "transposes %d, element %d: %g, not %g", trans, i, (double)y_data[i],
                      y_want[i]);
    }
    device->ops->close(device);
}

Test(opencl_run, without_clblast_fast_products_are_the_exact_ones)
{
    struct gm_device *device = kit_open(&(struct gm_device_options){.level = "gpu"});
    draw_operands();
    multiply(device, GM_PROFILE_EXACT, false, true, a_data, b_data, y_data);
    gm_opencl_device_of(device)->blast = (struct gm_opencl_blast){0};
    multiply(device, GM_PROFILE_FAST, false, true, a_data, b_data, y_again);
    cr_assert_arr_eq(y_again, y_data, sizeof y_data);
    device->ops->close(device);
}

Test(opencl_run, a_processor_computes_fast_products_by_the_exact_kernels)
{
    struct gm_device *device = kit_open(&(struct gm_device_options){.level = "vector"});
    draw_operands();
    multiply(device, GM_PROFILE_EXACT, false, true, a_data, b_data, y_data);
    multiply(device, GM_PROFILE_FAST, false, true, a_data, b_data, y_again);
    cr_assert_arr_eq(y_again, y_data, sizeof y_data);
    device->ops->close(device);
}

/* As on a GPU without that type, whose compiler leaves cl_khr_fp64 undefined. */
Test(opencl_run, an_adapter_is_merged_to_the_same_bits_without_binary64)
{
    struct gm_device *device = kit_open(NULL);
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    struct gm_cl_program **merge = &d->programs[gm_opencl_text_of(GM_KERNEL_merge_lora)];
    struct gm_selftest_report report;
    struct gm_error err = {0};
    const size_t length = strlen(d->options);
    cr_assert_not_null(*merge, "the start-up test has not run the kernel");
    cr_assert_eq(d->api.clReleaseProgram(*merge), 0);
    *merge = NULL;
    (void)snprintf(d->options + length, sizeof d->options - length, " -DGM_NO_BINARY64");
    cr_assert_eq(gm_selftest_run(device, &report, &err), GM_OK, "%s", err.text);
    cr_assert_not_null(*merge);
    cr_assert_eq(report.failed_count, 0, "%s", report.failed[0]);
    device->ops->close(device);
}
