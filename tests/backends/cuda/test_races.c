/* Looks for data races between the threads of a CUDA block. ThreadSanitizer watches every kernel
   that uses shared memory, and the test fails if it reports anything. */
#include <stdio.h>
#include <stdlib.h>

#include "backends/common/selftest/selftest.h"
#include "backends/common/tuning.h"
#include "gm_test.h"
#include "kit.h"
#include "training/conformance/case.h"
#include "training/conformance/conformance.h"

/* HASHED gives 361 tiles, whose Merkle tree takes two launches. */
enum { SEEDS = 5, SEEDS_DEAF = 2, HASHED = 290 };

static void run_case(struct gm_device *device, const struct gm_case_op *op, uint64_t seed)
{
    struct gm_case c;
    struct gm_error err = {0};
    cr_assert_eq(gm_case_init(&c, op, GM_CASE_EDGE, seed, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_case_run(&c, device, GM_PROFILE_EXACT, &err), GM_OK, "%s", err.text);
    gm_case_fini(&c);
}

static bool is_tiled(enum gm_op op)
{
    return op == GM_OP_MATMUL || op == GM_OP_CONV2D || op == GM_OP_CONV || op == GM_OP_ATTENTION ||
           op == GM_OP_ATTENTION_GRAD;
}

/* Runs the conformance cases with one size of matmul tiles. `dims` decides whether wide attention
   heads are processed whole or in halves. */
static void run_operations(uint32_t tile, uint32_t dims, bool all)
{
    struct gm_tuning tuning = {.gpu = {{1, 1, 1}, {dims, dims, dims}}};
    tuning.gpu.tile_rate[tile] = 100;
    struct gm_device *device = cuda_open_tuned(&tuning);
    const bool deaf = getenv("GM_FAKE_CUDA_DEAF") != NULL;
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        /* With barriers disabled, races show within few seeds. Matmul still needs all seeds, since
           it has a kernel for each layout. */
        const uint64_t seeds = deaf && gm_case_ops[i].op != GM_OP_MATMUL ? SEEDS_DEAF : SEEDS;
        for (uint64_t seed = 0; seed < seeds && (all || is_tiled(gm_case_ops[i].op)); seed++)
            run_case(device, &gm_case_ops[i], seed);
    }
    device->ops->close(device);
}

static void run_hashes(struct gm_device *device)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_program *program = program_add(HASHED, HASHED);
    struct gm_buffer *in[2], *out;
    struct gm_exec *exec = NULL;
    struct gm_error err = {0};
    program->nodes[0].commit = 1;
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_EXACT, GM_TRACE_ROOTS, &exec, &err), GM_OK,
                 "%s", err.text);
    for (int i = 0; i < 2; i++)
        in[i] = buffer_new(device, 4 * HASHED * HASHED);
    out = buffer_new(device, 4 * HASHED * HASHED);
    cr_assert_eq(gm_exec_run(exec, &args, in, &out, NULL, &err), GM_OK, "%s", err.text);
    gm_exec_free(exec);
    for (int i = 0; i < 2; i++)
        device->ops->buffer_free(in[i]);
    device->ops->buffer_free(out);
    gm_program_free(program);
}

/* Runs the NF4 decoder first, since only NF4 reads the table in that kernel's shared memory, and
   the self-test looks only at a kernel's first launch. The matmul needs many rows, or it would
   decode its weights itself. */
static void run_nf4(struct gm_device *device)
{
    enum { SIDE = 128 };
    static const float zeros[SIDE * SIDE];
    const uint64_t dims[2] = {SIDE, SIDE};
    struct gm_builder *b = gm_builder_new();
    const gm_value xw[2] = {
        gm_builder_input(b, GM_SOURCE_TENSOR, "x", gm_tensor_desc_make(GM_DTYPE_F32, 2, dims)),
        gm_builder_input(b, GM_SOURCE_FROZEN, "w", gm_tensor_desc_make(GM_DTYPE_NF4, 2, dims))};
    struct gm_program *program;
    struct gm_exec *exec = NULL;
    struct gm_error err = {0};
    gm_builder_output(b, "y",
                      gm_builder_node(b, GM_OP_MATMUL, 2, xw, (uint64_t[]){0, 1, 0}, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, device->native);
    cr_assert_eq(gm_exec_new(device, program, device->native, GM_TRACE_NONE, &exec, &err), GM_OK,
                 "%s", err.text);
    struct gm_buffer *buffers[3] = {
        buffer_of(device, zeros, SIDE * SIDE),
        buffer_of(device, zeros, gm_tensor_size_bytes(&program->inputs[1].desc) / 4),
        buffer_new(device, sizeof zeros)};
    cr_assert_eq(gm_exec_run(exec, &(struct gm_exec_args){.iterations = 1}, buffers, buffers + 2,
                             NULL, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(cuda_counter("gm_k_tensor_weights"), 1);
    gm_exec_free(exec);
    for (int i = 0; i < 3; i++)
        device->ops->buffer_free(buffers[i]);
    gm_program_free(program);
}

/* Runs two passes of convolutions that have kernels of their own: a depthwise one, and the gradient
   of the weights under int8/2, which quantizes the image's windows. */
static void run_windows(struct gm_device *device)
{
    enum { SIDE = 8, CHANNELS = 32, ELEMENTS = SIDE * SIDE * CHANNELS };
    static const float zeros[ELEMENTS];
    const struct gm_tensor_desc image =
        gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){1, SIDE, SIDE, CHANNELS});
    struct gm_builder *b = gm_builder_new();
    const gm_value in[2] = {gm_builder_input(b, GM_SOURCE_TENSOR, "x", image),
                            gm_builder_input(b, GM_SOURCE_TENSOR, "dy", image)};
    const gm_value w =
        gm_builder_input(b, GM_SOURCE_TENSOR, "w",
                         gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){CHANNELS, 1, 3, 3}));
    struct gm_program *program;
    struct gm_exec *exec = NULL;
    struct gm_error err = {0};
    gm_builder_output(b, "dw",
                      gm_builder_node(b, GM_OP_CONV_GRAD_W, 2, in,
                                      (uint64_t[]){1, 1, 1, 1, 1, 1, 1}, 4,
                                      (uint64_t[]){CHANNELS, CHANNELS, 3, 3}));
    gm_builder_output(b, "y",
                      gm_builder_node(b, GM_OP_CONV, 2, (gm_value[]){in[0], w},
                                      (uint64_t[]){1, 1, 1, 1, 1, 1, CHANNELS}, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, GM_PROFILE_INT8_2);
    program->nodes[0].int8 = true;
    cr_assert_eq(gm_exec_new(device, program, GM_PROFILE_INT8_2, GM_TRACE_NONE, &exec, &err), GM_OK,
                 "%s", err.text);
    struct gm_buffer *buffers[5];
    for (uint32_t i = 0; i < 3; i++)
        buffers[i] = buffer_of(device, zeros, gm_tensor_count(&program->inputs[i].desc));
    for (uint32_t i = 0; i < 2; i++)
        buffers[3 + i] = buffer_new(device, gm_program_outputs_bytes(program, i, 1));
    cr_assert_eq(gm_exec_run(exec, &(struct gm_exec_args){.iterations = 1}, buffers, buffers + 3,
                             NULL, &err),
                 GM_OK, "%s", err.text);
    gm_exec_free(exec);
    for (int i = 0; i < 5; i++)
        device->ops->buffer_free(buffers[i]);
    gm_program_free(program);
}

static void result_check(void *ctx, uint32_t subject, const struct gm_conformance_result *result)
{
    (void)ctx, (void)subject;
    cr_assert(result->passed, "%s", result->text);
}

/* Runs attention over a KV cache, which the conformance cases for single operations do not
   include. */
static void run_decoding(struct gm_device *device)
{
    const struct gm_conformance_options options = {
        .profile = GM_PROFILE_EXACT, .seed = 1, .part_set = 1 << GM_CONFORMANCE_DECODING};
    const struct gm_conformance_calls calls = {.report = result_check};
    struct gm_conformance_subject subject = {.device = device};
    struct gm_device *cpu;
    struct gm_error err = {0};
    cr_assert_eq(gm_device_open("cpu", &(struct gm_device_options){.thread_count = 1}, &cpu, &err),
                 GM_OK, "%s", err.text);
    cr_assert_eq(gm_conformance_run(cpu, &subject, 1, &options, &calls, &err), GM_OK, "%s",
                 err.text);
    cpu->ops->close(cpu);
}

Test(cuda_races, every_kernel_that_shares_memory)
{
    static const char *const kernels[] = {
#define GM_GROUP_ROW(name, ...) "gm_k_" #name,
#include "kernels/groups.def"
#include "kernels/tensor.def"
#undef GM_GROUP_ROW
    };
    run_operations(0, 128, true);
    run_operations(1, 64, false);
    run_operations(2, 64, false);
    struct gm_device *device = cuda_open(NULL);
    struct gm_error err = {0};
    run_hashes(device);
    run_nf4(device);
    cr_assert_eq(gm_selftest_fast_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_selftest_tensor_apply(device, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_selftest_int8_apply(device, &err), GM_OK, "%s", err.text);
    device->int8 = GM_INT8_DOTS;
    /* Case 0 is a matmul, and case 1 a mixture of experts. */
    for (uint32_t index = 0; index < 2; index++)
        cr_assert_eq(gm_selftest_case(device, GM_PROFILE_INT8, index, 1,
                                      &(struct gm_selftest_difference){0}, &err),
                     GM_OK, "%s", err.text);
    run_windows(device);
    run_decoding(device);
    cr_assert_str_eq(device->reason, "");
    size_t idle = 0;
    for (size_t i = 0; i < sizeof kernels / sizeof *kernels; i++) {
        if (cuda_counter(kernels[i]) == 0)
            (void)fprintf(stderr, "%s did not run\n", kernels[i]), idle++;
    }
    cr_assert_eq(idle, 0);
    device->ops->close(device);
}
