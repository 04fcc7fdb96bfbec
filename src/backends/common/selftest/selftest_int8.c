/* Chooses how a GPU multiplies the quantized values of the profile int8/1: on tensor cores, with
   dot product instructions, or in f32. It takes the best method that gives the same bits as f32,
   and a separate known-answer test then checks that method against the specification. */
#include <string.h>

#include "backends/common/exec.h"
#include "backends/common/selftest/selftest_trial.h"
#include "foundations/base/mem.h"
#include "foundations/trust/random.h"

enum {
    CASE_RAGGED,
    CASE_EXPERTS,
    CASE_NEIGHBOURS,
    CASE_NORMS,
    CASE_BATCH_NORM,
    CASE_LARGE_TILES,
    CASE_COUNT
};
enum { TRACED_NODES = 8 };

static gm_value matrix_input_add(struct gm_trial *t, enum gm_dtype dtype, uint64_t rows,
                                 uint64_t cols)
{
    return gm_trial_typed_input(t, gm_tensor_desc_make(dtype, 2, (uint64_t[]){rows, cols}), 0,
                                GM_TRIAL_MODERATE);
}

static gm_value matmul_add(struct gm_trial *t, gm_value x, gm_value w)
{
    return gm_trial_binary_op(t, GM_OP_MATMUL, x, w);
}

/* Adds a matmul of uneven sizes with a bias. A few of its quantization blocks get a NaN scale. */
static void ragged_matmul_add(struct gm_trial *t)
{
    const uint64_t turned[3] = {0, 1, 0}, n = 67;
    gm_value in[3];
    in[0] = gm_trial_input_add(t, 2, (uint64_t[]){37, 130}, 40, GM_TRIAL_ORDINARY);
    in[1] = matrix_input_add(t, GM_DTYPE_BF16, n, 130);
    in[2] = gm_trial_input_add(t, 1, &n, 0, GM_TRIAL_ORDINARY);
    gm_trial_outputs_add(t, gm_builder_node(t->builder, GM_OP_MATMUL, 3, in, turned, 0, NULL), 1);
}

/* Adds operations that may be fused with int8 matmuls: an addition to a matmul's result, a gated
   activation whose output is quantized for two matmuls, an elementwise chain whose output is not,
   and a bias's gradient. */
static void fusable_ops_add(struct gm_trial *t)
{
    const gm_value x = matrix_input_add(t, GM_DTYPE_F32, 9, 20),
                   addend = matrix_input_add(t, GM_DTYPE_F32, 9, 128);
    const gm_value up = matmul_add(t, x, matrix_input_add(t, GM_DTYPE_NF4, 20, 128));
    const gm_value sum = gm_trial_binary_op(t, GM_OP_ADD, up, addend);
    const gm_value gate = gm_builder_node(t->builder, GM_OP_SILU, 1, &sum, NULL, 0, NULL);
    const gm_value gated = gm_trial_binary_op(t, GM_OP_MUL, gate, sum);
    gm_trial_outputs_add(t, matmul_add(t, gated, matrix_input_add(t, GM_DTYPE_F16, 128, 8)), 1);
    gm_trial_outputs_add(t, matmul_add(t, gated, matrix_input_add(t, GM_DTYPE_Q8, 128, 32)), 1);
    const gm_value cube =
        gm_trial_binary_op(t, GM_OP_MUL, gm_trial_binary_op(t, GM_OP_MUL, sum, sum), sum);
    gm_trial_outputs_add(t, gm_trial_binary_op(t, GM_OP_SUB, cube, addend), 1);
    const gm_value square = gm_trial_binary_op(t, GM_OP_MUL, sum, sum);
    gm_trial_outputs_add(t, gm_builder_node(t->builder, GM_OP_SUM_ROWS, 1, &square, NULL, 0, NULL),
                         1);
}

/* Adds two RMSNorms and their gradients. One of each also writes its output quantized, with
   padding, for a matmul. */
static void norms_add(struct gm_trial *t)
{
    const uint64_t n = 140, eps = gm_attr_from_f32(1e-5f);
    const gm_value w = gm_trial_input_add(t, 1, &n, 0, GM_TRIAL_MODERATE);
    gm_value x = matrix_input_add(t, GM_DTYPE_F32, 9, n), y = GM_VALUE_NONE;
    for (int i = 0; i < 2; i++) {
        y = gm_builder_node(t->builder, GM_OP_RMSNORM, 2, (gm_value[]){x, w}, &eps, 0, NULL);
        x = gm_builder_node(t->builder, GM_OP_RMSNORM_GRAD_X, 4, (gm_value[]){x, w, y + 1, y}, NULL,
                            0, NULL);
    }
    const gm_value weights = matrix_input_add(t, GM_DTYPE_F32, n, 8);
    const gm_value subtrahend = matmul_add(t, y, weights);
    gm_trial_outputs_add(t, gm_trial_binary_op(t, GM_OP_SUB, matmul_add(t, x, weights), subtrahend),
                         1);
}

/* Adds matmuls that are big enough for the large tiles. Every node is hashed, whether by a matmul
   kernel, by an elementwise kernel or at the end of the run. Two matmuls run in f32, as a LoRA
   adapter's do, because their weights are computed rather than frozen. */
static void large_tiles_add(struct gm_trial *t, uint64_t units)
{
    const gm_value tall = matrix_input_add(t, GM_DTYPE_F32, 100 * units, 8);
    const gm_value wide = matrix_input_add(t, GM_DTYPE_F32, 8, 128),
                   high = matrix_input_add(t, GM_DTYPE_F32, 128, 8);
    const gm_value across = gm_trial_binary_op(t, GM_OP_ADD, wide, wide);
    const gm_value down[2] = {tall, gm_trial_binary_op(t, GM_OP_ADD, high, high)};
    const gm_value base = matmul_add(t, tall, matrix_input_add(t, GM_DTYPE_BF16, 8, 128));
    const gm_value y = gm_trial_binary_op(t, GM_OP_ADD, base, matmul_add(t, tall, across));
    const gm_value z =
        gm_builder_node(t->builder, GM_OP_MATMUL, 2, down, (uint64_t[]){0, 1, 0}, 0, NULL);
    const gm_value square = gm_trial_binary_op(t, GM_OP_MUL, y, z);
    const gm_value sum = gm_trial_binary_op(t, GM_OP_ADD, square, y);
    const gm_value narrow = matmul_add(t, sum, matrix_input_add(t, GM_DTYPE_BF16, 128, 8));
    gm_trial_outputs_add(t, gm_trial_binary_op(t, GM_OP_ADD, narrow, tall), 1);
}

static void case_add(struct gm_trial *t, uint32_t index, uint64_t units)
{
    if (index == CASE_RAGGED)
        ragged_matmul_add(t);
    else if (index == CASE_EXPERTS)
        gm_trial_experts_add(t);
    else if (index == CASE_NEIGHBOURS)
        fusable_ops_add(t);
    else if (index == CASE_NORMS)
        norms_add(t);
    else if (index == CASE_BATCH_NORM)
        gm_trial_batch_norm_add(t);
    else
        large_tiles_add(t, units);
}

const struct gm_trial_cases gm_trial_int8_cases = {CASE_COUNT, TRACED_NODES, case_add, NULL};

/* ---- timing the dot product instructions against f32 ---- */

enum { TIMED_TILE = 64, TIMED_SIDE_MAX = 512, TIMED_TERMS = 512, TIMED_RUNS = 6 };

static void matmul_time_record(void *ctx, const char *name, uint64_t start_ns, uint64_t end_ns)
{
    uint64_t *least_ns = ctx;
    if (strstr(name, "matmul") != NULL)
        *least_ns = gm_u64_min(*least_ns, end_ns - start_ns);
}

/* Measures the matmul's shortest time over several runs. The operands are never filled in, so they
   hold whatever a new buffer does. */
static enum gm_status matmul_time_measure(struct gm_device *device,
                                          const struct gm_program *program,
                                          struct gm_buffer *const buffers[2], uint64_t *out_ns,
                                          struct gm_error *err)
{
    const struct gm_device_watch watch = {.ctx = out_ns, .kernel = matmul_time_record};
    struct gm_exec *exec = NULL;
    *out_ns = UINT64_MAX;
    device->watch = &watch;
    enum gm_status status =
        gm_exec_new(device, program, GM_PROFILE_EXACT, GM_TRACE_NONE, &exec, err);
    for (int i = 0; status == GM_OK && i < TIMED_RUNS; i++)
        status = gm_exec_run(exec, &(struct gm_exec_args){.iterations = 1}, buffers, buffers + 1,
                             NULL, err);
    gm_exec_free(exec);
    device->watch = NULL;
    return status;
}

static enum gm_status square_matmul_build(uint64_t side, struct gm_program **out,
                                          struct gm_error *err)
{
    struct gm_trial t = {.builder = gm_builder_new()};
    if (t.builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const gm_value x = matrix_input_add(&t, GM_DTYPE_F32, side, TIMED_TERMS);
    gm_trial_outputs_add(&t,
                         gm_builder_node(t.builder, GM_OP_MATMUL, 2, (gm_value[]){x, x},
                                         (uint64_t[]){0, 1, 0}, 0, NULL),
                         1);
    GM_TRY(gm_builder_finish(t.builder, out, err));
    gm_program_profile_set(*out, GM_PROFILE_INT8);
    return GM_OK;
}

/* Some drivers offer an int8 dot product that the device only emulates, so it is timed against f32.
   It is kept unless it is clearly slower. */
static bool dots_are_slower(struct gm_device *device)
{
    struct gm_device_info info;
    struct gm_program *program = NULL;
    struct gm_buffer *buffers[2] = {NULL, NULL};
    uint64_t ns[2] = {0, 0}, side = TIMED_TILE;
    device->ops->info(device, &info);
    while (side < TIMED_SIDE_MAX &&
           side * side < (uint64_t)info.thread_count * TIMED_TILE * TIMED_TILE)
        side += TIMED_TILE;
    enum gm_status status = square_matmul_build(side, &program, NULL);
    for (int i = 0; status == GM_OK && i < 2; i++)
        status = device->ops->buffer_new(device, 4 * side * (i == 0 ? TIMED_TERMS : side),
                                         &buffers[i], NULL);
    for (int way = GM_INT8_FLOATS; status == GM_OK && way <= GM_INT8_DOTS; way++) {
        device->int8 = (enum gm_int8_way)way;
        status = matmul_time_measure(device, program, buffers, &ns[way], NULL);
    }
    device->ops->buffer_free(buffers[0]);
    device->ops->buffer_free(buffers[1]);
    gm_program_free(program);
    return status == GM_OK && ns[GM_INT8_DOTS] - ns[GM_INT8_DOTS] / 8 > ns[GM_INT8_FLOATS];
}

/* ---- choosing the multiplication method ---- */

static enum gm_status int8_method_test(struct gm_device *device, struct gm_error *err)
{
    /* Only the tensor core kernels have large tiles and fusion, so other methods skip those
       cases. */
    struct gm_trial t = {.device = device,
                         .profile = GM_PROFILE_INT8,
                         .end = device->int8 == GM_INT8_MMA ? CASE_COUNT : CASE_NEIGHBOURS};
    gm_random_fill(&t.seed, sizeof t.seed);
    const enum gm_status status = gm_trials_admit(&t, NULL, err);
    gm_trial_fini(&t);
    return status;
}

enum gm_status gm_selftest_int8_apply(struct gm_device *device, struct gm_error *err)
{
    for (; device->int8 != GM_INT8_FLOATS; device->int8--) {
        struct gm_error fault = {0};
        const enum gm_status status = int8_method_test(device, &fault);
        if (status == GM_UNAVAILABLE)
            return gm_error_set(err, status, "the start-up test cannot be run: %s", fault.text);
        if (status == GM_OK)
            break;
        gm_device_reason_add(device, "full speed under %s: its %s failed the start-up test: %s%s",
                             gm_profile_name(GM_PROFILE_INT8),
                             device->int8 == GM_INT8_MMA ? "tensor cores" : "dot products",
                             status == GM_UNTRUSTED ? "different bits in " : "", fault.text);
    }
    if (device->int8 == GM_INT8_DOTS)
        device->int8 = dots_are_slower(device) ? GM_INT8_FLOATS : GM_INT8_DOTS;
    return GM_OK;
}
