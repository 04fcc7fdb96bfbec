/* Operations that the CPU fuses must give the same outputs, hashes and intermediate values as the
   reference, which runs each one separately. */
#include "../../training/model/families.h"
#include "backends/common/fusion.h"
#include "devices.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/builder.h"
#include "gm_test.h"
#include "gm_trials.h"
#include "kernels/num/broadcast.h"
#include "shapes.h"
#include "subject.h"
#include "training/conformance/program_gen.h"

struct bench {
    struct gm_device *reference, *device;
    uint32_t groups[GM_TRACE_KEPT + 1]
                   /* counts the fused groups, by trace mode and kind of fusion */
                   [GM_FUSION_CHAIN + 1];
};

static struct bench bench_open(const char *level, uint32_t thread_count)
{
    return (struct bench){test_reference_open(), test_cpu_open(level, thread_count), {{0}}};
}

static void bench_close(struct bench *bench)
{
    bench->device->ops->close(bench->device);
    bench->reference->ops->close(bench->reference);
}

static struct gm_plan *plan_of(const struct gm_program *program, enum gm_trace trace, bool least)
{
    struct gm_plan *plan = NULL;
    const struct gm_plan_limits limits = {least ? 0 : UINT64_MAX, 0, 0};
    cr_assert_eq(gm_plan_nearest(program, trace, limits, &plan, NULL), GM_OK);
    return plan;
}

static void groups_count(const struct gm_plan *plan, uint32_t *by_kind)
{
    struct gm_fusion *fusions = gm_mem_new(plan->program->node_count, sizeof *fusions);
    cr_assert_eq(gm_fusions_find(plan, fusions), GM_OK);
    for (uint32_t n = 0; n < plan->program->node_count; n += fusions[n].node_count)
        by_kind[fusions[n].kind]++;
    gm_mem_free(fusions);
}

/* Compares the CPU with the reference in every trace mode. With `least`, the plan minimizes memory,
   and so recomputes values and splits the logits into bands of rows. */
static void reference_compare(struct bench *bench, struct subject s, bool least, uint64_t number)
{
    for (enum gm_trace trace = GM_TRACE_NONE; trace <= GM_TRACE_KEPT; trace++) {
        struct gm_plan *plan = plan_of(s.program, trace, least);
        groups_count(plan, bench->groups[trace]);
        s.tapped = trace != GM_TRACE_NONE;
        const struct gm_hash got = subject_run(bench->device, &s, plan);
        const struct gm_hash want =
            subject_run(bench->reference, &s, plan_of(s.program, trace, least));
        cr_assert(gm_hash_equal(&got, &want), "case %u, trace %d", (unsigned)number, (int)trace);
    }
}

static void both_fusions_expect(const struct bench *bench)
{
    cr_assert_gt(bench->groups[GM_TRACE_NONE][GM_FUSION_PRODUCT_SUM], 0);
    for (enum gm_trace trace = GM_TRACE_NONE; trace <= GM_TRACE_KEPT; trace++)
        cr_assert_gt(bench->groups[trace][GM_FUSION_CHAIN], 0);
}

Test(fusion, every_family_gives_the_bits_of_the_reference)
{
    struct bench bench = bench_open(NULL, 2);
    for (uint32_t i = 0; i < 2 * FAMILY_CONFIGS; i += gm_trials_few() ? 3 : 1) {
        const struct shape shape = {family_configs[i / 2], 2, 5, i % 2 * 2, GM_DTYPE_BF16};
        struct gm_program *program = shape_program(&shape);
        reference_compare(&bench, (struct subject){program, GM_PROFILE_EXACT, 17, 1, false, false},
                          i % 4 > 1, i);
        gm_program_free(program);
    }
    both_fusions_expect(&bench);
    bench_close(&bench);
}

Test(fusion, random_programs_give_the_bits_of_the_reference)
{
    struct bench bench = bench_open(NULL, 2);
    for (uint64_t seed = 1; seed <= (gm_trials_few() ? 10 : 40); seed++) {
        const struct gm_program_gen_options options = {seed, 10 + (uint32_t)seed % 30, 600};
        struct gm_program *program = NULL;
        cr_assert_eq(gm_program_gen(&options, &program, NULL), GM_OK);
        reference_compare(&bench, (struct subject){program, GM_PROFILE_EXACT, 0, 2, false, false},
                          seed % 2 == 0, seed);
        gm_program_free(program);
    }
    bench_close(&bench);
}

/* ---- programs with many fusable groups, large enough for several work items ---- */

enum { CHAIN_STEPS = 14, RECENT = 4, THIN = 3 };

struct chain {
    struct gm_builder *builder;
    uint64_t state;
    gm_value values[CHAIN_STEPS + 1];
    gm_value sums[CHAIN_STEPS + 1];
    uint32_t count, sum_count;
    gm_value weights, factor, column, number, positive;
};

static uint32_t random_below(struct chain *c, uint32_t below)
{
    c->state = c->state * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(c->state >> 33) % below;
}

/* Picks one of the latest values. Older ones are never read again, so their memory is reused. */
static gm_value recent_value_pick(struct chain *c)
{
    return c->values[c->count - 1 - random_below(c, c->count < RECENT ? c->count : RECENT)];
}

static gm_value node_add(struct chain *c, enum gm_op op, uint32_t count, const gm_value *inputs)
{
    const uint64_t attr = gm_attr_from_f32(0.25F); /* eps */
    const bool has_attr = gm_op_find(op)->attr_count > 0;
    return gm_builder_node(c->builder, op, count, inputs, has_attr ? &attr : NULL, 0, NULL);
}

/* Returns `a` plus a matmul whose K is either very short, or spans all rows or columns of `b`. */
static gm_value product_sum(struct chain *c, gm_value a, gm_value b)
{
    const uint64_t plain[3] = {0}, trans_b[3] = {0, 1}, trans_a[3] = {1};
    struct gm_builder *builder = c->builder;
    const gm_value thin =
        gm_builder_node(builder, GM_OP_MATMUL, 2, (gm_value[]){b, c->factor}, trans_b, 0, NULL);
    gm_value product;
    if (random_below(c, 2) == 0) {
        product = gm_builder_node(builder, GM_OP_MATMUL, 3,
                                  (gm_value[]){thin, c->factor, c->weights}, plain, 0, NULL);
    } else {
        const gm_value flat =
            gm_builder_node(builder, GM_OP_MATMUL, 2, (gm_value[]){thin, a}, trans_a, 0, NULL);
        const gm_value sum = node_add(c, GM_OP_ADD, 2, (gm_value[]){c->factor, flat});
        product =
            gm_builder_node(builder, GM_OP_MATMUL, 2, (gm_value[]){thin, sum}, plain, 0, NULL);
    }
    const bool first = random_below(c, 2) == 0;
    return node_add(c, GM_OP_ADD, 2, (gm_value[]){first ? product : a, first ? a : product});
}

/* Returns `a` with a row, a column, one number, or all of `b` broadcast over it. The row may be the
   sum of b's rows, as in batch norm. */
static gm_value broadcast_add(struct chain *c, gm_value a, gm_value b)
{
    const uint64_t rows = gm_tensor_rows(gm_builder_desc(c->builder, a));
    const uint32_t shape = random_below(c, 5), drawn = random_below(c, 6);
    const uint32_t kind = drawn == GM_COMBINE_DIV && shape != 3 ? GM_COMBINE_MUL : drawn;
    const gm_value v = shape == 0   ? c->weights
                       : shape == 1 ? c->sums[random_below(c, c->sum_count)]
                       : shape == 2 ? c->column
                       : shape == 3 ? c->number
                                    : b;
    const uint64_t attrs[] = {1, shape == 2 || shape == 4 ? rows : 1, shape == 2 || shape == 3,
                              kind < 4 ? kind : 5};
    if (kind == 5 && shape < 2)
        return node_add(c, GM_OP_ADD_ROW, 2, (gm_value[]){a, v});
    if (kind == 5)
        return gm_builder_node(c->builder, GM_OP_REPEAT, 1, &v, attrs, 2,
                               (uint64_t[]){rows, gm_tensor_cols(gm_builder_desc(c->builder, a))});
    return gm_builder_node(c->builder, kind < 4 ? GM_OP_COMBINE : GM_OP_COMPARE, 2,
                           (gm_value[]){a, v}, attrs, 0, NULL);
}

static gm_value random_node_add(struct chain *c)
{
    static const enum gm_op OPS[] = {
        GM_OP_ADD,       GM_OP_SUB,  GM_OP_MUL,       GM_OP_MUL,           GM_OP_SCALE,
        GM_OP_RELU,      GM_OP_SILU, GM_OP_SILU_GRAD, GM_OP_GELU,          GM_OP_GELU_GRAD,
        GM_OP_RELU_GRAD, GM_OP_DIV,  GM_OP_GELU_TANH, GM_OP_GELU_TANH_GRAD};
    const gm_value a = recent_value_pick(c);
    const struct gm_tensor_desc shape = *gm_builder_desc(c->builder, a);
    const gm_value b = random_below(c, 8) > 0
                           ? recent_value_pick(c)
                           : gm_builder_node(c->builder, GM_OP_FILL, 0, NULL,
                                             (uint64_t[]){gm_attr_from_f32(0.5F)}, 2, shape.dims);
    const uint32_t kind = random_below(c, 22);
    if (random_below(c, 4) == 0)
        c->sums[c->sum_count++] = node_add(c, GM_OP_SUM_ROWS, 1, &b);
    if (kind == 14 || kind == 15)
        return product_sum(c, a, b);
    if (kind == 16) /* RMSNorm's small second output misaligns the memory of later values. */
        return node_add(c, GM_OP_RMSNORM, 2, (gm_value[]){a, c->weights});
    if (kind > 16)
        return broadcast_add(c, a, b);
    /* A divisor with zeros would spread NaN, which hides all other results. */
    const gm_value second = OPS[kind] == GM_OP_DIV ? c->positive : b;
    return node_add(c, OPS[kind], gm_op_find(OPS[kind])->input_count_max, (gm_value[]){a, second});
}

static gm_value input_add(struct chain *c, const char *name, uint32_t rank, const uint64_t *dims)
{
    return gm_builder_input(c->builder, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(GM_DTYPE_F32, rank, dims));
}

static struct gm_program *chain_program(uint64_t seed)
{
    struct chain c = {.builder = gm_builder_new(), .state = seed * 0x9e3779b97f4a7c15U};
    struct gm_error err = {.text = ""};
    struct gm_program *program = NULL;
    const uint64_t cols = 9 + random_below(&c, seed % 2 == 0 ? 8 : 300),
                   rows = 17000 / cols + random_below(&c, 9);
    c.values[c.count++] = input_add(&c, "x", 2, (uint64_t[]){rows, cols});
    c.weights = input_add(&c, "w", 1, &cols);
    c.factor = input_add(&c, "f", 2, (uint64_t[]){THIN, cols});
    c.column = input_add(&c, "c", 1, &rows);
    c.number = input_add(&c, "n", 1, (uint64_t[]){1});
    c.positive = node_add(&c, GM_OP_EXP, 1, c.values);
    c.sums[c.sum_count++] = c.weights;
    for (; c.count <= CHAIN_STEPS; c.count++)
        c.values[c.count] = random_node_add(&c);
    gm_value sum = c.values[CHAIN_STEPS];
    for (uint32_t i = 1; i < RECENT; i++)
        sum = node_add(&c, GM_OP_ADD, 2, (gm_value[]){sum, c.values[CHAIN_STEPS - i]});
    gm_builder_output(c.builder, "y", sum);
    for (uint32_t i = 1; i < c.sum_count; i++) /* Some sums stay in the arena. */
        gm_builder_output(c.builder, (char[]){'s', (char)('a' + i), '\0'},
                          i % 2 == 0 ? c.sums[i] : node_add(&c, GM_OP_RELU, 1, &c.sums[i]));
    cr_assert_eq(gm_builder_finish(c.builder, &program, &err), GM_OK, "%s", err.text);
    /* Mark more values for hashing, as a program received from elsewhere may do. */
    for (uint32_t n = 0; n < program->node_count; n++)
        program->nodes[n].commit |= (uint8_t)(random_below(&c, 4) == 0);
    return program;
}

Test(fusion, chains_give_the_bits_of_the_reference)
{
    struct test_devices devices;
    test_devices_cpu(&devices);
    struct bench bench = bench_open(NULL, 1);
    for (uint64_t seed = 1; seed <= (gm_trials_few() ? 16 : 200); seed++) {
        bench.device->ops->close(bench.device);
        bench.device =
            test_device_open(&devices.devices[(devices.count * 100 - seed) % devices.count]);
        struct gm_program *program = chain_program(seed);
        reference_compare(&bench,
                          (struct subject){program, GM_PROFILE_EXACT, 1, 1, seed % 5 == 0, false},
                          seed % 3 == 0, seed);
        gm_program_free(program);
    }
    both_fusions_expect(&bench);
    bench_close(&bench);
}

/* ---- loops that take several vectors at once ---- */

/* Builds a cross-entropy, its gradient and the gradient's sum of squares. The tests' rows end in a
   partial vector, some are masked out of the loss, and the sums cover 1 to 37 blocks and a
   remainder. */
static struct gm_program *loss_program(uint64_t rows, uint64_t cols)
{
    struct chain c = {.builder = gm_builder_new()};
    struct gm_program *program = NULL;
    const gm_value x = input_add(&c, "x", 2, (uint64_t[]){rows, cols});
    const gm_value one = input_add(&c, "s", 1, (uint64_t[]){1});
    const gm_value y = gm_builder_input(c.builder, GM_SOURCE_TENSOR, "y",
                                        gm_tensor_desc_make(GM_DTYPE_U32, 1, &rows));
    const gm_value loss = node_add(&c, GM_OP_CROSS_ENTROPY, 2, (gm_value[]){x, y});
    const gm_value dx =
        node_add(&c, GM_OP_CROSS_ENTROPY_GRAD, 5, (gm_value[]){x, y, loss + 2, loss + 3, one});
    gm_builder_output(c.builder, "loss", loss);
    gm_builder_output(c.builder, "dx", dx);
    gm_builder_output(c.builder, "squares", node_add(&c, GM_OP_SUM_SQUARES, 1, &dx));
    cr_assert_eq(gm_builder_finish(c.builder, &program, NULL), GM_OK);
    return program;
}

Test(fusion, the_loss_and_the_sum_of_squares_give_the_bits_of_the_reference)
{
    static const uint64_t SHAPES[][2] = {{70, 64}, {16, 1024}, {5, 4163}, {16, 4096}, {37, 4161}};
    struct bench bench = bench_open(NULL, 2);
    for (uint32_t i = 0; i < sizeof SHAPES / sizeof *SHAPES; i++) {
        struct gm_program *program = loss_program(SHAPES[i][0], SHAPES[i][1]);
        reference_compare(&bench, (struct subject){program, GM_PROFILE_EXACT, 64, 1, i == 0, false},
                          false, i);
        gm_program_free(program);
    }
    bench_close(&bench);
}

/* ---- the profiling callback ---- */

struct told {
    uint32_t count;
    uint64_t end_ns;
};

static void on_operation_timed(void *ctx, const struct gm_program *program, uint32_t node,
                               uint64_t start_ns, uint64_t end_ns)
{
    struct told *told = ctx;
    cr_assert_eq(node, told->count++ % program->node_count);
    cr_assert(told->end_ns <= start_ns && start_ns <= end_ns);
    told->end_ns = end_ns;
}

Test(fusion, a_watch_is_told_of_every_operation_in_order_and_none_overlap)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct gm_program *program = chain_program(1);
    const struct subject s = {program, GM_PROFILE_EXACT, 1, 1, false, false};
    struct told told = {0};
    const struct gm_device_watch watch = {.ctx = &told, .operation = on_operation_timed};
    device->watch = &watch;
    (void)subject_run(device, &s, plan_of(program, GM_TRACE_NONE, false));
    cr_assert_eq(told.count, 2 * program->node_count);
    gm_program_free(program);
    device->ops->close(device);
}
