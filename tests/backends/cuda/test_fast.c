/* Profile fast/1: products by cuBLASLt, as the fake one understands them. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "../common/shapes.h"
#include "backends/cuda/fast.h"
#include "backends/cuda/fast_device.h"
#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kit.h"
#include "training/conformance/host_run.h"

/* One product with its attributes: shapes as they lie in memory. */
struct product {
    bool trans_a, trans_b, batched;
    uint64_t batch, m, k, n;
};

static gm_value operand(struct gm_builder *builder, const struct product *p, const char *name,
                        uint64_t rows, uint64_t cols, bool trans)
{
    const uint64_t flat[] = {trans ? cols : rows, trans ? rows : cols};
    const uint64_t deep[] = {p->batch, flat[0], flat[1]};
    struct gm_tensor_desc desc = p->batched ? gm_tensor_desc_make(GM_DTYPE_F32, 3, deep)
                                            : gm_tensor_desc_make(GM_DTYPE_F32, 2, flat);
    return gm_builder_input(builder, GM_SOURCE_TENSOR, name, desc);
}

static struct gm_program *program_of(const struct product *p)
{
    struct gm_builder *builder = gm_builder_new();
    const uint64_t attrs[] = {p->trans_a, p->trans_b, p->batched};
    gm_value in[3] = {operand(builder, p, "a", p->m, p->k, p->trans_a),
                      operand(builder, p, "b", p->k, p->n, p->trans_b)};
    in[2] = gm_builder_input(builder, GM_SOURCE_TENSOR, "bias",
                             gm_tensor_desc_make(GM_DTYPE_F32, 1, &p->n));
    /* The product goes to the arena, as in a model, where the ways to it are timed. */
    const gm_value y =
        gm_builder_node(builder, GM_OP_MATMUL, p->batched ? 2 : 3, in, attrs, 0, NULL);
    gm_builder_output(builder, "y", gm_builder_node(builder, GM_OP_COPY, 1, &y, NULL, 0, NULL));
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    return program;
}

static float *draw(uint64_t count, uint32_t seed)
{
    float *x = gm_mem_new(count, sizeof *x);
    for (uint64_t i = 0; i < count; i++) {
        seed = seed * 1664525u + 1013904223u;
        x[i] = (float)(int32_t)seed * 0x1p-31f;
    }
    return x;
}

static double element(const float *x, uint64_t rows, uint64_t cols, bool trans, uint64_t row,
                      uint64_t col)
{
    return (double)(trans ? x[col * rows + row] : x[row * cols + col]);
}

/* Both operands round to 8 bits: each product is off by at most 2^-8 of its size and a bit more. */
static void expect_close(const struct product *p, const float *a, const float *b, const float *bias,
                         const float *y)
{
    for (uint64_t i = 0; i < p->batch * p->m * p->n; i++) {
        uint64_t t = i / (p->m * p->n), row = i / p->n % p->m, col = i % p->n;
        double sum = p->batched ? 0 : (double)bias[col];
        double size = fabs(sum);
        for (uint64_t k = 0; k < p->k; k++) {
            double term = element(a + t * p->m * p->k, p->m, p->k, p->trans_a, row, k) *
                          element(b + t * p->k * p->n, p->k, p->n, p->trans_b, k, col);
            sum += term;
            size += fabs(term);
        }
        cr_assert_le(fabs((double)y[i] - sum), size * 0x1.1p-8, "element %llu is %g, expected %g",
                     (unsigned long long)i, (double)y[i], sum);
    }
}

static void check(struct gm_device *device, const struct product *p)
{
    struct gm_program *program = program_of(p);
    struct gm_exec *exec = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_FAST, GM_TRACE_NONE, &exec, &err), GM_OK,
                 "%s", err.text);
    uint64_t sizes[] = {p->batch * p->m * p->k, p->batch * p->k * p->n, p->n,
                        p->batch * p->m * p->n};
    float *x[3] = {draw(sizes[0], 1), draw(sizes[1], 2), draw(sizes[2], 3)};
    float *y = gm_mem_new(sizes[3], sizeof *y);
    struct gm_buffer *in[3], *out[1] = {buffer_new(device, 4 * sizes[3])};
    for (int i = 0; i < 3; i++)
        in[i] = buffer_of(device, x[i], sizes[i]);
    struct gm_exec_args args = {.iterations = 1};
    cr_assert_eq(gm_exec_run(exec, &args, in, out, NULL, &err), GM_OK, "%s", err.text);
    cr_assert_eq(device->ops->read(out[0], 0, y, 4 * sizes[3], &err), GM_OK);
    expect_close(p, x[0], x[1], x[2], y);
    gm_exec_free(exec);
    for (int i = 0; i < 3; i++) {
        device->ops->buffer_free(in[i]);
        gm_mem_free(x[i]);
    }
    device->ops->buffer_free(out[0]);
    gm_mem_free(y);
    gm_program_free(program);
}

Test(cuda_fast, products_of_every_kind_go_to_the_library)
{
    struct gm_device *device = cuda_open(NULL);
    uint64_t products = 0;
    for (int kind = 0; kind < 8; kind++) {
        bool batched = (kind & 4) != 0;
        struct product p = {(kind & 1) != 0, (kind & 2) != 0, batched, batched ? 3 : 1, 5, 19, 7};
        check(device, &p);
        cr_assert_eq(cuda_counter("products"), ++products);
    }
    device->ops->close(device);
}

Test(cuda_fast, the_library_adds_the_bias)
{
    struct gm_device *device = cuda_open(NULL);
    const uint64_t before = cuda_counter("kernels");
    check(device, &(struct product){false, false, false, 1, 9, 50, 13});
    cr_assert_eq(cuda_counter("kernels") - before, 2 + 1 + 1); /* operands, copy, finite */
    device->ops->close(device);
}

/* Of three ways the fake library has, one fails when it is gone. */
Test(cuda_fast, large_products_go_the_way_that_is_fastest_here)
{
    const struct product p = {false, false, false, 1, 9, 48, 13};
    struct gm_device *device = cuda_open(NULL);
    struct gm_error err = {0};
    cr_assert_eq(gm_cuda_fast_need(gm_cuda_device_of(device), &err), GM_OK, "%s", err.text);
    gm_cuda_device_of(device)->fast->terms_timed_min = 9 * 48 * 13;
    check(device, &p);
    /* until it is warm; then three rounds of two ways */
    cr_assert_eq(cuda_counter("products"), 2048 + 3 * 2 * (1 + 8) + 1);
    device->ops->close(device);
}

Test(cuda_fast, without_the_librarys_help_the_exact_kernels_serve)
{
    const struct product p = {false, true, false, 1, 9, 30, 11};
    setenv("GM_FAKE_CUBLASLT_NO_WAY", "1", 1);
    struct gm_device *device = cuda_open(NULL);
    check(device, &p);
    cr_assert_eq(cuda_counter("products"), 0);
    device->ops->close(device);

    setenv("GM_FAKE_CUBLASLT_BROKEN", "all", 1);
    device = cuda_open(NULL);
    check(device, &p);
    cr_assert_eq(cuda_counter("products"), 0);
    cr_assert_not_null(strstr(device->reason, "fast/1: no libcublasLt.so.13"));
    device->ops->close(device);
}

Test(cuda_fast, an_older_library_serves_where_the_newest_does_not_start)
{
    const struct product p = {false, true, false, 1, 9, 30, 11};
    setenv("GM_FAKE_CUBLASLT_BROKEN", "13", 1);
    struct gm_device *device = cuda_open(NULL);
    check(device, &p);
    cr_assert_eq(cuda_counter("products"), 1);
    cr_assert_str_eq(device->reason, "");
    device->ops->close(device);
}

/* In y = (a . b) . b + a . (a . b), two products share one copy of a . b, and the library does the
   addition. Inputs are packed in each run anew. */
Test(cuda_fast, the_fuser_serves_the_librarys_products_too)
{
    enum { N = 16 };
    const uint64_t dims[] = {N, N};
    const uint64_t attrs[] = {0, 0, 0};
    struct gm_builder *builder = gm_builder_new();
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 2, dims);
    gm_value a = gm_builder_input(builder, GM_SOURCE_TENSOR, "a", desc);
    gm_value b = gm_builder_input(builder, GM_SOURCE_TENSOR, "b", desc);
    gm_value ab = gm_builder_node(builder, GM_OP_MATMUL, 2, (gm_value[]){a, b}, attrs, 0, NULL);
    gm_value abb = gm_builder_node(builder, GM_OP_MATMUL, 2, (gm_value[]){ab, b}, attrs, 0, NULL);
    gm_value aab = gm_builder_node(builder, GM_OP_MATMUL, 2, (gm_value[]){a, ab}, attrs, 0, NULL);
    gm_value sum = gm_builder_node(builder, GM_OP_ADD, 2, (gm_value[]){abb, aab}, NULL, 0, NULL);
    gm_builder_output(builder, "y", gm_builder_node(builder, GM_OP_RELU, 1, &sum, NULL, 0, NULL));
    struct gm_program *program = NULL;
    struct gm_exec *exec = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    struct gm_device *device = cuda_open(NULL);
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_FAST, GM_TRACE_NONE, &exec, &err), GM_OK,
                 "%s", err.text);
    float x[N * N], y[N * N];
    for (int i = 0; i < N * N; i++)
        x[i] = i / N == i % N ? 2.0f : 0.0f; /* 2 I, and then 4 I */
    struct gm_buffer *in[] = {buffer_of(device, x, N * N), buffer_new(device, sizeof x)};
    struct gm_buffer *out[] = {buffer_new(device, sizeof y)};
    struct gm_exec_args args = {.iterations = 1};
    for (int run = 1; run <= 3; run++) {
        float scale = (float)run;
        for (int i = 0; i < N * N; i++)
            x[i] = i / N == i % N ? scale : 0.0f;
        cr_assert_eq(device->ops->write(in[1], 0, x, sizeof x, &err), GM_OK);
        uint64_t kernels = cuda_counter("kernels");
        cr_assert_eq(gm_exec_run(exec, &args, in, out, NULL, &err), GM_OK, "%s", err.text);
        cr_assert_eq(cuda_counter("kernels") - kernels, 5 + 1 + 1); /* copies, relu, finite */
        cr_assert_eq(device->ops->read(out[0], 0, y, sizeof y, &err), GM_OK);
        for (int i = 0; i < N * N; i++) {
            float want = i / N == i % N ? 2 * scale * scale + 2 * 2 * scale : 0.0f;
            cr_assert_eq(y[i], want, "run %d, element %d: %g, expected %g", run, i, (double)y[i],
                         (double)want);
        }
    }
    gm_exec_free(exec);
    device->ops->buffer_free(in[0]);
    device->ops->buffer_free(in[1]);
    device->ops->buffer_free(out[0]);
    device->ops->close(device);
    gm_program_free(program);
}

/* The library does all the matmuls of an 8B step, and tensor cores its attention. */
Test(cuda_fast, bases_in_bf16_and_quantized_ones_reach_the_library)
{
    static const enum gm_dtype bases[] = {GM_DTYPE_F32, GM_DTYPE_BF16, GM_DTYPE_NF4, GM_DTYPE_Q8};
    const struct gm_tuning tuning = {.kind = GM_TUNING_GPU,
                                     .compute_units = 132,
                                     .architecture = 90,
                                     .rounds = gm_profile_tc(GM_PROFILE_TENSOR25),
                                     .library = true};
    for (size_t i = 0; i < sizeof bases / sizeof *bases; i++) {
        struct gm_program *program =
            shape_program(&(struct shape){shape_llama_8b, 2, 2048, 16, bases[i]});
        struct gm_plan *plan;
        struct gm_steps steps;
        uint32_t attentions = 0;
        double flops = 0;
        cr_assert_eq(gm_plan_new(program, GM_TRACE_NONE, &plan, NULL), GM_OK);
        cr_assert_eq(gm_steps_init(&steps, plan, &tuning, NULL), GM_OK);
        for (const struct gm_step *step = steps.steps; step < steps.steps + steps.count; step++) {
            const struct gm_matmul_args *args = gm_step_fields(&steps, step);
            attentions += step->kernel == GM_KERNEL_tensor_attention_128;
            if (step->kernel == GM_KERNEL_library_matmul)
                flops += 2.0 * (double)(args->m.number * args->n.number * args->k.number);
        }
        for (const struct gm_node *node = program->nodes;
             node < program->nodes + program->node_count; node++)
            flops -= node->op == GM_OP_MATMUL ? (double)gm_node_flops(program, node) : 0;
        cr_assert_eq(flops, 0);
        cr_assert_eq(attentions, 32);
        gm_steps_fini(&steps);
        gm_plan_free(plan);
        gm_program_free(program);
    }
}

/* ---- attention ---- */

static void attention_run(struct gm_device *device, const struct gm_program *program,
                          enum gm_profile profile, const struct gm_tensor *in,
                          struct gm_tensor *out)
{
    struct gm_exec_args args = {.iterations = 1};
    struct gm_error err = {0};
    cr_assert_eq(gm_host_run(device, program, profile, &args, in, out, &err), GM_OK, "%s",
                 err.text);
}

/* Against the exact ones: 8 bits of the operands, and of weights and their gradients, are kept.
   What cancels is off by as much as its terms, which are about 1. */
static void expect_attention_close(const struct attention *s, const char *name,
                                   const struct gm_tensor *want, const struct gm_tensor *got)
{
    const float *x = want->data, *y = got->data;
    uint64_t count = gm_tensor_count(&want->desc);
    double most = 0, squares = 0, worst = 0, errors = 0;
    for (uint64_t i = 0; i < count; i++) {
        double error = fabs((double)x[i] - (double)y[i]);
        most = fmax(most, fabs((double)x[i]));
        squares += (double)x[i] * (double)x[i];
        errors += error * error;
        worst = fmax(worst, error);
    }
    cr_assert(worst <= 0.02 * most + 0.002 && errors <= 1e-4 * squares + 1e-6 * (double)count,
              "%s, T %llu, %s: off by %g of %g, %g in the mean", name,
              (unsigned long long)s->t_count, s->causal ? "causal" : "all", worst, most,
              sqrt(errors / squares));
}

static void check_attention(struct gm_device *device, struct gm_device *reference,
                            const struct attention *s)
{
    struct gm_program *program = program_attention(s, true);
    struct gm_tensor in[4], want[ATTENTION_OUTPUTS], got[ATTENTION_OUTPUTS];
    for (uint32_t i = 0; i < 4; i++)
        in[i] = (struct gm_tensor){
            program->inputs[i].desc,
            draw(gm_tensor_count(&program->inputs[i].desc), 7 * i + (uint32_t)s->t_count)};
    attention_run(reference, program, GM_PROFILE_EXACT, in, want);
    const char *kernel = s->head_dim == 64    ? "gm_k_tensor_attention"
                         : s->head_dim == 128 ? "gm_k_tensor_attention_128"
                                              : "gm_k_attention_tile_128";
    const uint64_t before = cuda_counter(kernel);
    attention_run(device, program, GM_PROFILE_FAST, in, got);
    cr_assert_eq(cuda_counter(kernel), before + 1);
    for (uint32_t j = 0; j < ATTENTION_OUTPUTS; j++) {
        expect_attention_close(s, program->outputs[j].name, &want[j], &got[j]);
        gm_mem_free(want[j].data);
        gm_mem_free(got[j].data);
    }
    for (int i = 0; i < 4; i++)
        gm_mem_free(in[i].data);
    gm_program_free(program);
}

Test(cuda_fast, attention_takes_tensor_cores_where_its_heads_suit_them_and_is_never_emulated)
{
    static const struct attention shapes[] = {
        {1, 1, 1, 1, true, 64},   {2, 17, 4, 2, true, 64},  {1, 64, 1, 1, false, 64},
        {1, 128, 1, 1, true, 64}, {1, 129, 2, 2, true, 64}, {1, 200, 3, 1, false, 64},
        {1, 70, 4, 2, true, 128}, {1, 70, 2, 2, true, 100},
    };
    struct gm_device *device = cuda_open(NULL);
    struct gm_device *reference = reference_open();
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++)
        check_attention(device, reference, &shapes[i]);
    device->ops->close(device);
    reference->ops->close(reference);
}
