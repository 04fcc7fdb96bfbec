/* The launches that take a tensor's root, for every kind of device: a pure function. */
#include "backends/common/lower/lower_hash.h"
#include "backends/common/steps.h"
#include "gm_test.h"
#include "kernels/num/blake3.h"

static const struct gm_tuning GPU = {.kind = GM_TUNING_GPU, .compute_units = 132};
static const struct gm_tuning VECTOR = {.kind = GM_TUNING_VECTOR, .compute_units = 16};
static const struct gm_tuning PLAIN = {.kind = GM_TUNING_PLAIN, .compute_units = 16};

/* Of a value of this many chunks, the fifth of the trace. */
static struct gm_lowered lower(const struct gm_tuning *tuning, uint64_t chunks)
{
    struct gm_lowered lowered;
    const uint64_t dims[] = {chunks, 256};
    const struct gm_tensor_desc values[] = {gm_tensor_desc_make(GM_DTYPE_F32, 2, dims)};
    const struct gm_node node = {.op = GM_OP_FILL, .output_first = 0};
    gm_lower_hash(tuning, &node, values, 0, 4, &lowered);
    return lowered;
}

static const struct gm_launch_arg *flags_of(const struct gm_launch *launch)
{
    return &launch->args[launch->arg_count - 1];
}

/* Every launch reads what the one before it wrote; the last one writes the root, and it alone. */
static void expect_chain(const struct gm_lowered *lowered)
{
    for (uint32_t i = 0; i < lowered->launch_count; i++) {
        const struct gm_launch *launch = &lowered->launches[i];
        bool last = i + 1 == lowered->launch_count;
        cr_assert_eq(launch->args[0].kind, i == 0 ? GM_ARG_OUTPUT : GM_ARG_SCRATCH);
        if (i > 0)
            cr_assert_eq(launch->args[0].number, lowered->launches[i - 1].args[1].number);
        cr_assert_eq(launch->args[1].kind, last ? GM_ARG_ROOTS : GM_ARG_SCRATCH);
        cr_assert_eq(launch->args[2].number, last ? 4 : 0);
        cr_assert_eq(flags_of(launch)->number, last ? GM_BLAKE3_ROOT : 0);
        cr_assert_eq(launch->count == 1, last);
    }
}

Test(lower_hash, a_tensor_takes_few_launches_on_a_gpu_however_large)
{
    static const struct {
        uint64_t chunks;
        uint32_t launches;
    } cases[] = {{16, 1},     {256, 1},     {272, 2},    {256 * 512, 2}, {256 * 512 + 16, 3},
                 {402176, 3}, {1 << 26, 3}, {1 << 27, 4}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_lowered lowered = lower(&GPU, cases[i].chunks);
        cr_assert_eq(lowered.launch_count, cases[i].launches, "%llu chunks: %u launches",
                     (unsigned long long)cases[i].chunks, lowered.launch_count);
        expect_chain(&lowered);
        cr_assert_le(lowered.scratch_bytes, cases[i].chunks * 32 / 200 + 1024);
    }
}

Test(lower_hash, the_result_of_a_matmul_is_hashed_without_its_weights)
{
    struct gm_lowered lowered;
    const struct gm_tensor_desc values[] = {{GM_DTYPE_F32, 2, {16, 4096}},
                                            {GM_DTYPE_NF4, 2, {4096, 4096}},
                                            {GM_DTYPE_F32, 2, {16, 4096}}};
    const struct gm_node node = {
        .op = GM_OP_MATMUL, .input_count = 2, .inputs = {0, 1}, .output_first = 2};
    gm_lower_hash(&GPU, &node, values, 0, 4, &lowered);
    expect_chain(&lowered);
    cr_assert_eq(lowered.scratch_bytes, 0);
}

Test(lower_hash, a_processor_gets_items_enough_for_its_units_and_no_second_launch_for_little)
{
    struct gm_lowered little = lower(&VECTOR, 64);
    cr_assert_eq(little.launch_count, 1);
    expect_chain(&little);
    struct gm_lowered middling = lower(&VECTOR, 4096);
    cr_assert_eq(middling.launch_count, 2);
    cr_assert_ge(middling.launches[0].count, 64);
    expect_chain(&middling);
    struct gm_lowered large = lower(&VECTOR, 1 << 20);
    cr_assert_eq(large.launches[0].count, (1 << 20) / 256);
    expect_chain(&large);
}

Test(lower_hash, plain_kernels_merge_sixty_four_nodes_an_item)
{
    struct gm_lowered lowered = lower(&PLAIN, 402176);
    cr_assert_eq(lowered.launch_count, 5);
    cr_assert_eq(lowered.launches[0].count, 402176);
    cr_assert_eq(lowered.launches[1].count, 6284);
    expect_chain(&lowered);
}

/* ---- a whole program ---- */

/* s = sum of squares of x, kept or not;  y = x * s: both large enough for scratch memory. */
static struct gm_program *squares_program(void)
{
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    const uint64_t dims[] = {1024, 640};
    gm_value x = gm_builder_input(builder, GM_SOURCE_TENSOR, "x",
                                  gm_tensor_desc_make(GM_DTYPE_F32, 2, dims));
    gm_value twice = gm_builder_node(builder, GM_OP_ADD, 2, (gm_value[]){x, x}, NULL, 0, NULL);
    gm_value s = gm_builder_node(builder, GM_OP_SUM_SQUARES, 1, &twice, NULL, 0, NULL);
    gm_value y = gm_builder_node(builder, GM_OP_SCALE_BY, 2, (gm_value[]){twice, s}, NULL, 0, NULL);
    gm_builder_output(builder, "y", y);
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    for (uint32_t n = 0; n < program->node_count; n++)
        program->nodes[n].commit = 1;
    return program;
}

/* The first and the last byte of scratch memory that steps of one kind begin at. */
struct span {
    uint32_t count;
    uint64_t first, last;
};

static struct span scratch_of(const struct gm_steps *steps, bool aside)
{
    struct span span = {.first = UINT64_MAX};
    for (uint32_t i = 0; i < steps->count; i++) {
        const struct gm_step *step = &steps->steps[i];
        for (uint32_t a = 0; step->aside == aside && a < step->arg_count; a++) {
            const struct gm_launch_arg *arg = &steps->args[step->arg_first + a];
            if (arg->kind != GM_ARG_SCRATCH)
                continue;
            span.count++;
            span.first = arg->number < span.first ? arg->number : span.first;
            span.last = arg->number > span.last ? arg->number : span.last;
        }
    }
    return span;
}

static uint32_t asides_of(const struct gm_steps *steps)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < steps->count; i++)
        count += steps->steps[i].aside;
    return count;
}

Test(lower_hash, roots_of_what_stays_may_be_taken_aside_and_share_no_memory_with_the_rest)
{
    static const struct {
        enum gm_trace trace;
        uint32_t asides; /* y alone, in two launches; x + x as well, and the sum in one */
    } cases[] = {{GM_TRACE_NONE, 0}, {GM_TRACE_ROOTS, 2}, {GM_TRACE_KEPT, 5}};
    struct gm_program *program = squares_program();
    for (int i = 0; i < 3; i++) {
        struct gm_plan *plan = NULL;
        struct gm_steps steps;
        struct gm_error err = {0};
        cr_assert_eq(gm_plan_new(program, cases[i].trace, &plan, &err), GM_OK, "%s", err.text);
        cr_assert_eq(gm_steps_init(&steps, plan, &GPU, &err), GM_OK, "%s", err.text);
        cr_assert_eq(asides_of(&steps), cases[i].asides);
        cr_assert_eq(steps.roots_bytes, 32 * plan->record_count);
        struct span aside = scratch_of(&steps, true);
        struct span rest = scratch_of(&steps, false);
        cr_assert_gt(rest.count, 0);
        cr_assert(aside.count == 0 || aside.last < rest.first);
        cr_assert_lt(rest.last, steps.scratch_bytes);
        gm_steps_fini(&steps);
        gm_plan_free(plan);
    }
    gm_program_free(program);
}
