/* Which group kernels a GPU runs for a shape: a pure function, so it is tried without a GPU. */
#include "backends/common/lower/lower.h"
#include "gm_test.h"

static const struct gm_tuning GPU = {.kind = GM_TUNING_GPU, .compute_units = 132};

/* One operation as a program, and what a GPU of 132 compute units would run of it. */
struct lowering {
    struct gm_program *program;
    struct gm_lowered lowered;
};

static void lower(struct lowering *l, enum gm_op op, uint32_t input_count,
                  const struct gm_tensor_desc *inputs, const uint64_t *attrs)
{
    static const char *const names[] = {"a", "b", "c", "d"};
    struct gm_builder *builder = gm_builder_new();
    struct gm_error err = {0};
    gm_value values[4];
    for (uint32_t i = 0; i < input_count; i++)
        values[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, names[i], inputs[i]);
    gm_value y = gm_builder_node(builder, op, input_count, values, attrs, 0, NULL);
    gm_builder_output(builder, "y", y);
    cr_assert_eq(gm_builder_finish(builder, &l->program, &err), GM_OK, "%s", err.text);
    gm_lower_tuned(&GPU, &l->program->nodes[0], l->program->values, &l->lowered);
}

static struct gm_tensor_desc matrix(uint64_t rows, uint64_t cols)
{
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, cols});
}

static struct lowering product(uint64_t m, uint64_t n, uint64_t k)
{
    struct lowering l;
    const uint64_t attrs[] = {0, 0, 0};
    lower(&l, GM_OP_MATMUL, 2, (struct gm_tensor_desc[]){matrix(m, k), matrix(k, n)}, attrs);
    return l;
}

static struct lowering attention(uint64_t t_count, uint64_t head_dim)
{
    struct lowering l;
    struct gm_tensor_desc qkv =
        gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){1, t_count, 2 * head_dim});
    const uint64_t attrs[] = {2, 2, 1, gm_attr_from_f32(0.125f)};
    lower(&l, GM_OP_ATTENTION, 3, (struct gm_tensor_desc[]){qkv, qkv, qkv}, attrs);
    return l;
}

Test(lower_gpu, a_large_product_is_one_launch_of_the_largest_tiles)
{
    struct lowering l = product(4096, 4096, 4096);
    cr_assert_eq(l.lowered.launch_count, 1);
    cr_assert_eq(l.lowered.launches[0].kernel, GM_KERNEL_matmul_128_nn);
    cr_assert_eq(l.lowered.launches[0].count, 32 * 32);
    cr_assert_eq(l.lowered.scratch_bytes, 0);
    gm_program_free(l.program);
}

/* As it is where tensor cores add `native` and the product is for `wanted`. */
static struct gm_lowered product_on_cores(const struct lowering *l, enum gm_profile native,
                                          enum gm_profile wanted)
{
    struct gm_tuning tuning = GPU;
    struct gm_lowered lowered;
    tuning.tensor = gm_profile_tc(native);
    gm_program_profile_set(l->program, wanted);
    gm_lower_tuned(&tuning, &l->program->nodes[0], l->program->values, &lowered);
    return lowered;
}

Test(lower_gpu, tensor_cores_serve_the_profile_that_they_add_by)
{
    struct lowering l = product(4096, 4000, 768);
    struct gm_lowered native = product_on_cores(&l, GM_PROFILE_TENSOR25, GM_PROFILE_TENSOR25);
    cr_assert_eq(native.launch_count, 3);
    cr_assert_eq(native.launches[0].kernel, GM_KERNEL_tensor_operand);
    cr_assert_eq(native.launches[1].kernel, GM_KERNEL_tensor_operand);
    cr_assert_eq(native.launches[2].kernel, GM_KERNEL_tensor_matmul_128);
    cr_assert_eq(native.launches[2].count, 32 * 32);
    struct gm_lowered other = product_on_cores(&l, GM_PROFILE_TENSOR24, GM_PROFILE_TENSOR25);
    cr_assert_eq(other.launch_count, 1);
    cr_assert_eq(other.launches[0].kernel, GM_KERNEL_matmul_tc);
    struct gm_lowered exact = product_on_cores(&l, GM_PROFILE_TENSOR25, GM_PROFILE_EXACT);
    cr_assert_eq(exact.launches[0].kernel, GM_KERNEL_matmul_128_nn);
    gm_program_free(l.program);
}

static enum gm_kernel kernel_on_hopper(uint64_t m, uint64_t n, uint64_t k)
{
    struct lowering l = product(m, n, k);
    struct gm_tuning tuning = GPU;
    tuning.tensor = gm_profile_tc(GM_PROFILE_TENSOR25);
    tuning.architecture = 90;
    gm_program_profile_set(l.program, GM_PROFILE_TENSOR25);
    gm_lower_tuned(&tuning, &l.program->nodes[0], l.program->values, &l.lowered);
    gm_program_free(l.program);
    return l.lowered.launches[2].kernel;
}

Test(lower_gpu, warpgroups_take_a_models_products_and_leave_an_adapters)
{
    cr_assert_eq(kernel_on_hopper(16384, 2304, 768), GM_KERNEL_tensor_matmul_warpgroups);
    cr_assert_eq(kernel_on_hopper(16384, 768, 50257), GM_KERNEL_tensor_matmul_warpgroups);
    cr_assert_eq(kernel_on_hopper(768, 3072, 16384), GM_KERNEL_tensor_matmul_warpgroups);
    cr_assert_eq(kernel_on_hopper(16384, 16, 768), GM_KERNEL_tensor_matmul_64);
}

Test(lower_gpu, a_long_sum_on_tensor_cores_is_split_over_segments)
{
    struct lowering l = product(768, 768, 65536);
    struct gm_lowered native = product_on_cores(&l, GM_PROFILE_TENSOR24, GM_PROFILE_TENSOR24);
    uint64_t segments = 0;
    for (uint32_t i = 2; i < native.launch_count; i += 2) {
        cr_assert_eq(native.launches[i + 1].kernel, GM_KERNEL_matmul_totals);
        cr_assert_eq(native.launches[i].args[12].number, segments);
        segments += native.launches[i].rows;
    }
    cr_assert_eq(segments, 64);
    gm_program_free(l.program);
}

/* The first layer of a ResNet over 256 photographs: what the windows see is a gigabyte. */
Test(lower_gpu, large_convolutions_on_tensor_cores_go_in_rounds)
{
    const struct gm_tensor_desc x =
        gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){256, 3, 224, 224});
    const struct gm_tensor_desc w = gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){64, 3, 7, 7});
    const struct gm_tensor_desc dy =
        gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){256, 64, 112, 112});
    const uint64_t attrs[] = {2, 2, 3, 3, 7, 7};
    struct lowering l[2];
    lower(&l[0], GM_OP_CONV2D, 2, (struct gm_tensor_desc[]){x, w}, attrs);
    lower(&l[1], GM_OP_CONV2D_GRAD_W, 2, (struct gm_tensor_desc[]){x, dy}, attrs);
    for (int i = 0; i < 2; i++) {
        const struct gm_lowered on =
            product_on_cores(&l[i], GM_PROFILE_TENSOR25, GM_PROFILE_TENSOR25);
        uint32_t rounds = 0;
        for (uint32_t j = 0; j < on.launch_count; j++)
            rounds += on.launches[j].kernel == GM_KERNEL_tensor_windows;
        cr_assert_eq(rounds, 4);
        cr_assert_eq(on.launches[on.launch_count - 1].kernel, GM_KERNEL_tensor_conv_again);
        cr_assert_lt(on.scratch_bytes, UINT64_C(1) << 30);
        gm_program_free(l[i].program);
    }
}

Test(lower_gpu, a_small_product_takes_small_tiles)
{
    struct lowering l = product(33, 31, 64);
    cr_assert_eq(l.lowered.launch_count, 1);
    cr_assert_eq(l.lowered.launches[0].kernel, GM_KERNEL_matmul_32_nn);
    cr_assert_eq(l.lowered.launches[0].count, 2);
    gm_program_free(l.program);
}

/* As a weight gradient is: a segment of the 64 goes to a group of its own, round by round. */
Test(lower_gpu, a_long_sum_for_few_results_is_split_over_segments)
{
    struct lowering l = product(768, 768, 65536);
    uint64_t segments = 0;
    cr_assert_eq(l.lowered.launch_count % 2, 0);
    for (uint32_t i = 0; i < l.lowered.launch_count; i += 2) {
        const struct gm_launch *launch = &l.lowered.launches[i];
        cr_assert_eq(l.lowered.launches[i + 1].kernel, GM_KERNEL_matmul_totals);
        cr_assert_eq(launch->args[9].number, segments); /* it goes on where the last one ended */
        segments += launch->rows;
    }
    cr_assert_eq(segments, 64);
    cr_assert_le(l.lowered.scratch_bytes, UINT64_C(256) << 20);
    gm_program_free(l.program);
}

static struct lowering convolution(enum gm_op op, uint64_t batch, uint64_t channels, uint64_t size)
{
    struct lowering l;
    struct gm_tensor_desc images =
        gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){batch, channels, size, size});
    struct gm_tensor_desc weights =
        gm_tensor_desc_make(GM_DTYPE_F32, 4, (uint64_t[]){channels, channels, 3, 3});
    const uint64_t attrs[] = {1, 1, 1, 1, 3, 3};
    lower(&l, op, 2, (struct gm_tensor_desc[]){images, op == GM_OP_CONV2D ? weights : images},
          attrs);
    return l;
}

Test(lower_gpu, a_convolution_with_many_tiles_takes_one_launch)
{
    struct lowering many = convolution(GM_OP_CONV2D, 64, 256, 28);
    cr_assert_eq(many.lowered.launch_count, 1);
    cr_assert_eq(many.lowered.launches[0].kernel, GM_KERNEL_conv_64);
    cr_assert_eq(many.lowered.launches[0].count, 4 * 64 * 28 * 28 / 128);
    gm_program_free(many.program);
}

Test(lower_gpu, the_gradient_of_a_convolutions_weights_is_split_over_segments)
{
    struct lowering l = convolution(GM_OP_CONV2D_GRAD_W, 64, 64, 32);
    cr_assert_eq(l.lowered.launch_count, 2);
    cr_assert_eq(l.lowered.launches[0].rows, 64);
    cr_assert_eq(l.lowered.launches[1].kernel, GM_KERNEL_matmul_totals);
    gm_program_free(l.program);
}

Test(lower_gpu, attention_takes_the_tile_that_fits_the_head)
{
    struct lowering narrow = attention(1024, 64);
    cr_assert_eq(narrow.lowered.launches[0].kernel, GM_KERNEL_attention_tile_max);
    cr_assert_eq(narrow.lowered.launches[1].kernel, GM_KERNEL_attention_tile_64);
    cr_assert_eq(narrow.lowered.launches[1].rows, 2);
    struct lowering wide = attention(1024, 256);
    cr_assert_eq(wide.lowered.launches[1].kernel, GM_KERNEL_attention_tile_128);
    cr_assert_eq(wide.lowered.launches[1].rows, 2 * 2); /* two chunks of dimensions */
    gm_program_free(narrow.program);
    gm_program_free(wide.program);
}

Test(lower_gpu, attention_with_first_keys_runs_in_groups)
{
    const uint64_t dims[] = {1, 1024, 512}, attrs[] = {2, 2, 1, gm_attr_from_f32(0.0625f)};
    const struct gm_tensor_desc qkv = gm_tensor_desc_make(GM_DTYPE_F32, 3, dims);
    const struct gm_tensor_desc first = gm_tensor_desc_make(GM_DTYPE_U32, 2, dims);
    struct lowering l;
    lower(&l, GM_OP_ATTENTION, 4, (struct gm_tensor_desc[]){qkv, qkv, qkv, first}, attrs);
    cr_assert_eq(l.lowered.launches[0].kernel, GM_KERNEL_attention_tile_firsts);
    cr_assert_eq(l.lowered.launches[2].kernel, GM_KERNEL_attention_tile_128);
    gm_program_free(l.program);
}

Test(lower_gpu, a_wide_head_is_cut_as_the_table_says)
{
    struct lowering wide = attention(1024, 256);
    const struct gm_program *program = wide.program;
    struct gm_tuning narrow = GPU;
    narrow.gpu.attention_dims[GM_TUNING_ATTENTION] = 64;
    gm_lower_tuned(&narrow, &program->nodes[0], program->values, &wide.lowered);
    cr_assert_eq(wide.lowered.launches[1].kernel, GM_KERNEL_attention_tile_64);
    cr_assert_eq(wide.lowered.launches[1].rows, 2 * 4);
    gm_program_free(wide.program);
}

Test(lower_gpu, what_no_group_kernel_fits_runs_the_plain_ones)
{
    struct lowering l = attention(16, 63); /* not by fours */
    struct gm_lowered plain;
    gm_lower(&l.program->nodes[0], l.program->values, &plain);
    cr_assert_eq(l.lowered.launch_count, plain.launch_count);
    for (uint32_t i = 0; i < plain.launch_count; i++)
        cr_assert_eq(l.lowered.launches[i].kernel, plain.launches[i].kernel);
    gm_program_free(l.program);
}
