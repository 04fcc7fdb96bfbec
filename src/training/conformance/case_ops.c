/* How to draw a case of every operation. */
#include "kernels/num/prompt_row.h"
#include "training/conformance/case_make.h"
#include "training/conformance/reference/reference.h"

/* One case in six has more rows than a block of the Sum rule, or a table of more. */
static bool is_tall(const struct gm_case *c)
{
    return gm_case_is_edge(c) && c->seed % 6 == 5;
}

static uint64_t columns(struct gm_case *c)
{
    return gm_case_dim(c, 70, is_tall(c) ? 33 : 5000);
}

static uint64_t rows(struct gm_case *c)
{
    return is_tall(c) ? 4095 + c->seed % 5 : gm_case_dim(c, 9, 40);
}

static void set_dims(struct gm_case *c)
{
    c->dim_count = 2;
    c->dims[0] = gm_case_dim(c, 5, 90);
    c->dims[1] = gm_case_dim(c, 33, 500);
}

static void make_fill(struct gm_case *c)
{
    gm_case_attr_f32(c, -1.25f);
    set_dims(c);
}

static void make_iota(struct gm_case *c)
{
    gm_case_attr(c, gm_draw_range(&c->draw, 1, 50));
    set_dims(c);
}

static void make_random(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_SMALL_U32, UINT32_MAX, DIMS(2));
    gm_case_attr(c, gm_draw_range(&c->draw, 0, 9));
    gm_case_attr_f32(c, -0.5f);
    gm_case_attr_f32(c, 1.5f);
    set_dims(c);
}

static void make_mix(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows(c), columns(c)));
    gm_case_input(c, GM_FILL_SMALL_U32, UINT32_MAX, DIMS(2));
    gm_case_attr(c, gm_draw_range(&c->draw, 0, 9));
}

static void make_unary(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows(c), columns(c)));
}

static void make_reshape(struct gm_case *c)
{
    make_unary(c);
    c->dim_count = 1;
    c->dims[0] = gm_tensor_count(&c->inputs[0].desc);
}

static void make_slice(struct gm_case *c)
{
    uint64_t n = gm_case_dim(c, 70, 600);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(gm_case_dim(c, 3, 20), 2, n));
    uint64_t start = gm_draw_range(&c->draw, 0, n - 1);
    gm_case_attr(c, start);
    gm_case_attr(c, gm_draw_range(&c->draw, 1, n - start));
}

static void make_concat(struct gm_case *c)
{
    uint64_t r = rows(c);
    uint64_t count = gm_draw_range(&c->draw, 1, 4);
    for (uint64_t i = 0; i < count; i++)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, gm_case_dim(c, 40, 300)));
}

static void make_binary(struct gm_case *c)
{
    uint64_t r = rows(c);
    uint64_t n = columns(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, n));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r, n));
}

static void make_scale(struct gm_case *c)
{
    make_unary(c);
    gm_case_attr_f32(c, 0.3f);
}

static void make_scale_by(struct gm_case *c)
{
    make_unary(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(1));
}

static void make_add_row(struct gm_case *c)
{
    make_unary(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(c->inputs[0].desc.dims[1]));
}

static void make_image(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0,
                  DIMS(gm_case_dim(c, 3, 9), gm_case_dim(c, 5, 20), gm_case_dim(c, 9, 30), 7));
}

static void make_add_channel(struct gm_case *c)
{
    make_image(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(c->inputs[0].desc.dims[1]));
}

static void make_tall(struct gm_case *c)
{
    if (is_tall(c))
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows(c), gm_case_dim(c, 40, 17)));
    else
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(gm_case_dim(c, 30, 2600), gm_case_dim(c, 40, 90)));
}

static void make_channels(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0,
                  DIMS(gm_case_dim(c, 4, 9), gm_case_dim(c, 5, 20), gm_case_dim(c, 9, 300)));
}

static void make_long(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(gm_case_dim(c, 3, 5), gm_case_dim(c, 99, 9000)));
}

static void make_distinct(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_DISTINCT, 0, DIMS(gm_case_dim(c, 9, 20), gm_case_dim(c, 40, 600)));
}

/* One column in four does not count. */
static void make_middle(struct gm_case *c)
{
    const uint64_t n = gm_case_dim(c, 12, 40);
    gm_case_input(c, GM_FILL_DISTINCT, 0, DIMS(gm_case_dim(c, 40, 3000), n));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(n));
    float *w = c->inputs[1].data;
    for (uint64_t i = 0; i < n && w != NULL; i++)
        w[i] = gm_draw_range(&c->draw, 0, 3) == 0 ? 0 : w[i];
    gm_case_attr(c, gm_draw_range(&c->draw, 0, 50));
}

static void make_embedding(struct gm_case *c)
{
    uint64_t vocab = is_tall(c) ? 4099 : gm_case_dim(c, 20, 300);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(vocab, columns(c)));
    gm_case_input(c, GM_FILL_INDEX, vocab, DIMS(gm_case_dim(c, 3, 4), gm_case_dim(c, 5, 9)));
}

static void make_embedding_bf16(struct gm_case *c)
{
    make_embedding(c);
    gm_case_halve(c, 0, GM_DTYPE_BF16);
}

static void make_embedding_f16(struct gm_case *c)
{
    make_embedding(c);
    gm_case_halve(c, 0, GM_DTYPE_F16);
}

static void make_embedding_grad(struct gm_case *c)
{
    uint64_t vocab = is_tall(c) ? 4099 : gm_case_dim(c, 20, 300);
    uint64_t samples = gm_case_dim(c, 40, 3000);
    gm_case_input(c, GM_FILL_INDEX, gm_draw_range(&c->draw, 1, vocab), DIMS(samples));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(samples, gm_case_dim(c, 70, 200)));
    gm_case_attr(c, vocab);
}

/* A gradient of its own making, which is none of its values: so half of the cases are one. */
static void make_padding(struct gm_case *c)
{
    uint64_t vocab = gm_draw_range(&c->draw, 1, 9);
    uint64_t samples = rows(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(samples, 2, columns(c)));
    gm_case_input(c, GM_FILL_INDEX, vocab, DIMS(samples, 2));
    gm_case_attr(c, gm_draw_range(&c->draw, 0, vocab - 1));
    gm_case_attr(c, gm_draw_u32(&c->draw) % 2);
}

/* The top bit is set in one token of five. */
static void make_unpack(struct gm_case *c)
{
    const uint64_t samples = gm_case_dim(c, 3, 20);
    gm_case_input(c, GM_FILL_TARGET, 1000, DIMS(samples, gm_case_dim(c, 50, 700)));
}

static void make_first_keys(struct gm_case *c)
{
    const uint64_t samples = gm_case_dim(c, 3, 20);
    gm_case_input(c, GM_FILL_TARGET, 60, DIMS(samples, gm_case_dim(c, 50, 700)));
    gm_case_attr(c, c->seed % 3 * gm_draw_range(&c->draw, 1, 20));
}

/* Lengths, ends and tokens come from one range, so that all of a row's rules apply somewhere. */
static void make_answer_rows(struct gm_case *c)
{
    const uint64_t samples = gm_case_dim(c, 6, 20), seq = gm_case_dim(c, 50, 300);
    gm_case_input(c, GM_FILL_TARGET, 70, DIMS(samples, GM_PROMPT_HEAD + seq + 1));
    gm_case_input(c, GM_FILL_TARGET, 70, DIMS(samples * seq));
    gm_case_attr(c, gm_draw_range(&c->draw, 50, 70));
    gm_case_attr(c, gm_draw_range(&c->draw, 0, 70));
}

static void make_sample(struct gm_case *c)
{
    const uint64_t count = gm_case_dim(c, 20, 40);
    gm_case_input(c, GM_FILL_DISTINCT, 0, DIMS(count, gm_case_dim(c, 60, 1500)));
    gm_case_input(c, GM_FILL_TARGET, 1000, DIMS(count, 2));
    gm_case_attr(c, (uint64_t)gm_draw_u32(&c->draw) << 32 | gm_draw_u32(&c->draw));
    gm_case_attr_f32(c, (float)(c->seed % 3) * 0.7F);
}

static void make_norm(struct gm_case *c)
{
    uint64_t n = columns(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows(c), n));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(n));
}

static void make_layernorm(struct gm_case *c)
{
    make_norm(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, c->inputs[1].desc.rank, c->inputs[1].desc.dims);
    gm_case_attr_f32(c, 1e-5f);
}

static void make_rmsnorm(struct gm_case *c)
{
    make_norm(c);
    gm_case_attr_f32(c, 1e-6f);
}

static void make_layernorm_grad_x(struct gm_case *c)
{
    make_norm(c);
    uint64_t r = c->inputs[0].desc.dims[0];
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, c->inputs[0].desc.dims[1]));
}

static void make_layernorm_grad_w(struct gm_case *c)
{
    make_tall(c);
    uint64_t r = c->inputs[0].desc.dims[0];
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, c->inputs[0].desc.dims[1]));
}

static void make_rmsnorm_grad_x(struct gm_case *c)
{
    make_norm(c);
    uint64_t r = c->inputs[0].desc.dims[0];
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, c->inputs[0].desc.dims[1]));
}

static void make_rmsnorm_grad_w(struct gm_case *c)
{
    make_tall(c);
    uint64_t r = c->inputs[0].desc.dims[0];
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, c->inputs[0].desc.dims[1]));
}

static void make_rope_table(struct gm_case *c)
{
    gm_case_attr(c, gm_case_dim(c, 20, 200));
    gm_case_attr(c, 2 * gm_case_dim(c, 9, 64));
    gm_case_attr_f32(c, 10000.0f);
}

/* Half of them scaled, with waves of all three kinds. */
static void make_rope_angles(struct gm_case *c)
{
    bool scaled = gm_draw_u32(&c->draw) % 2 != 0;
    gm_case_input(c, GM_FILL_SMALL_U32, 200, DIMS(gm_case_dim(c, 20, 200)));
    gm_case_attr(c, 2 * gm_case_dim(c, 9, 64));
    gm_case_attr_f32(c, 500000.0f);
    gm_case_attr_f32(c, scaled ? 32.0f : 1.0f);
    gm_case_attr_f32(c, 1.0f);
    gm_case_attr_f32(c, 4.0f);
    gm_case_attr_f32(c, 8192.0f);
}

static void make_rope(struct gm_case *c)
{
    uint64_t t = gm_case_dim(c, 9, 60);
    uint64_t half = gm_case_dim(c, 9, 40);
    gm_case_input(c, GM_FILL_NORMAL, 0,
                  DIMS(gm_case_dim(c, 3, 3), t, gm_case_dim(c, 3, 6) * 2 * half));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(t, half));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(t, half));
    gm_case_attr(c, 2 * half);
    gm_case_attr(c, gm_draw_u32(&c->draw) % 2);
}

static void make_cross_entropy(struct gm_case *c)
{
    uint64_t v = gm_case_dim(c, 50, is_tall(c) ? 17 : 5000);
    uint64_t r = is_tall(c) ? rows(c) : gm_case_dim(c, 9, 60);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, v));
    gm_case_input(c, GM_FILL_TARGET, v, DIMS(r));
}

static void loss_grad_make(struct gm_case *c, bool by_rows)
{
    make_cross_entropy(c);
    uint64_t r = c->inputs[0].desc.dims[0];
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(by_rows ? r : 1));
}

static void make_cross_entropy_grad(struct gm_case *c)
{
    loss_grad_make(c, false);
}

static void make_token_losses_grad(struct gm_case *c)
{
    loss_grad_make(c, true);
}

static void make_mse(struct gm_case *c)
{
    uint64_t r = gm_case_dim(c, 5, 5);
    uint64_t n = gm_case_dim(c, 50, 9000);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, n));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, n));
}

static void make_mse_grad(struct gm_case *c)
{
    make_mse(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(1));
}

static void make_learning_rate(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_SMALL_U32, 120, DIMS(1));
    gm_case_attr(c, gm_draw_range(&c->draw, 0, 2));
    gm_case_attr_f32(c, 3e-4f);
    gm_case_attr_f32(c, 3e-5f);
    gm_case_attr(c, gm_draw_range(&c->draw, 0, 30));
    gm_case_attr(c, gm_draw_range(&c->draw, 31, 110));
}

static void make_clip_factor(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(1));
    gm_case_attr_f32(c, 1.0f);
}

static void make_reciprocal_count(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_SMALL_U32, 5, DIMS(1));
}

static void make_adamw(struct gm_case *c)
{
    uint64_t r = rows(c);
    uint64_t n = columns(c);
    for (int i = 0; i < 3; i++)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, n));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(r, n));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(1));
    gm_case_input(c, GM_FILL_SMALL_U32, 1000, DIMS(1));
    if (gm_draw_u32(&c->draw) % 2)
        gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(1));
    gm_case_attr_f32(c, 0.9f);
    gm_case_attr_f32(c, 0.95f);
    gm_case_attr_f32(c, 1e-8f);
    gm_case_attr_f32(c, 0.1f);
}

static void make_sgd(struct gm_case *c)
{
    uint64_t r = rows(c);
    uint64_t n = columns(c);
    for (int i = 0; i < 3; i++)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(r, n));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(1));
    gm_case_input(c, GM_FILL_SMALL_U32, 1000, DIMS(1));
    gm_case_attr_f32(c, 0.9f);
    gm_case_attr_f32(c, 0.01f);
    gm_case_attr(c, gm_draw_u32(&c->draw) % 2);
}

/* Products go through bf16 (a unit in its last place is 2^-8 of a value), which attention does
   twice and its gradient again; all else stays near the exact profile. */
double gm_case_fast_tolerance(const struct gm_case_op *op)
{
    switch (op->op) {
    case GM_OP_MATMUL:
    case GM_OP_EXPERT_MATMUL:
    case GM_OP_CONV2D:
    case GM_OP_CONV2D_GRAD_X:
    case GM_OP_CONV2D_GRAD_W:
    case GM_OP_CONV:
    case GM_OP_CONV_GRAD_X:
    case GM_OP_CONV_GRAD_W:
        return 0x1p-6;
    case GM_OP_ATTENTION:
    case GM_OP_ATTENTION_GRAD:
        return 0x1p-4;
    default:
        return op->tolerance > 0x1p-16 ? op->tolerance : 0x1p-16;
    }
}

/* Tolerances are shares of the output's greatest magnitude; 2^-23 is one unit in its last place. */
#define ULPS(n) ((n)*0x1p-23)

const struct gm_case_op gm_case_ops[] = {
    {GM_OP_FILL, make_fill, 0, false, gm_reference_fill, NULL},
    {GM_OP_IOTA, make_iota, 0, false, gm_reference_iota, NULL},
    {GM_OP_RANDOM_UNIFORM, make_random, ULPS(1), false, gm_reference_random_uniform, NULL},
    {GM_OP_RANDOM_NORMAL, make_random, ULPS(4), false, gm_reference_random_normal, NULL},
    {GM_OP_MIX, make_mix, ULPS(0), false, gm_reference_mix, NULL},
    {GM_OP_COPY, make_unary, 0, true, gm_reference_copy, NULL},
    {GM_OP_RESHAPE, make_reshape, 0, true, gm_reference_copy, NULL},
    {GM_OP_SLICE_COLS, make_slice, 0, true, gm_reference_slice_cols, NULL},
    {GM_OP_CONCAT_COLS, make_concat, 0, true, gm_reference_concat_cols, NULL},
    {GM_OP_ADD, make_binary, 0, true, gm_reference_add, NULL},
    {GM_OP_SUB, make_binary, 0, true, gm_reference_sub, NULL},
    {GM_OP_MUL, make_binary, 0, true, gm_reference_mul, NULL},
    {GM_OP_DIV, make_binary, 0, true, gm_reference_div, NULL},
    {GM_OP_SCALE, make_scale, 0, true, gm_reference_scale, NULL},
    {GM_OP_SCALE_BY, make_scale_by, 0, true, gm_reference_scale_by, NULL},
    {GM_OP_ADD_ROW, make_add_row, 0, true, gm_reference_add_row, NULL},
    {GM_OP_ADD_CHANNEL, make_add_channel, 0, true, gm_reference_add_channel, NULL},
    {GM_OP_RELU, make_unary, 0, true, gm_reference_relu, NULL},
    {GM_OP_GELU, make_unary, ULPS(1), true, gm_reference_gelu, NULL},
    {GM_OP_GELU_TANH, make_unary, ULPS(2), true, gm_reference_gelu_tanh, NULL},
    {GM_OP_SILU, make_unary, ULPS(1), true, gm_reference_silu, NULL},
    {GM_OP_RELU_GRAD, make_binary, 0, false, gm_reference_relu_grad, NULL},
    {GM_OP_GELU_GRAD, make_binary, ULPS(2), false, gm_reference_gelu_grad, NULL},
    {GM_OP_GELU_TANH_GRAD, make_binary, ULPS(2), false, gm_reference_gelu_tanh_grad, NULL},
    {GM_OP_SILU_GRAD, make_binary, ULPS(2), false, gm_reference_silu_grad, NULL},
    {GM_OP_MATMUL, gm_case_make_matmul, ULPS(16), true, gm_reference_matmul, NULL},
    {GM_OP_SUM, make_long, ULPS(16), true, gm_reference_sum, NULL},
    {GM_OP_SUM_SQUARES, make_long, ULPS(8), true, gm_reference_sum_squares, NULL},
    {GM_OP_SUM_ROWS, make_tall, ULPS(16), true, gm_reference_sum_rows, NULL},
    {GM_OP_SUM_CHANNELS, make_channels, ULPS(16), true, gm_reference_sum_channels, NULL},
    {GM_OP_ARGMAX, make_distinct, 0, false, gm_reference_argmax, NULL},
    {GM_OP_MIDDLE, make_middle, ULPS(8), false, gm_reference_middle, NULL},
    {GM_OP_EMBEDDING, make_embedding, 0, true, gm_reference_embedding, NULL},
    {GM_OP_EMBEDDING_GRAD, make_embedding_grad, ULPS(8), false, gm_reference_embedding_grad, NULL},
    {GM_OP_PADDING, make_padding, 0, false, gm_reference_padding, NULL},
    {GM_OP_LAYERNORM, make_layernorm, ULPS(16), true, gm_reference_layernorm, NULL},
    {GM_OP_LAYERNORM_GRAD_X, make_layernorm_grad_x, ULPS(8), false, gm_reference_layernorm_grad_x,
     NULL},
    {GM_OP_LAYERNORM_GRAD_W, make_layernorm_grad_w, ULPS(16), false, gm_reference_layernorm_grad_w,
     NULL},
    {GM_OP_RMSNORM, make_rmsnorm, ULPS(8), true, gm_reference_rmsnorm, NULL},
    {GM_OP_RMSNORM_GRAD_X, make_rmsnorm_grad_x, ULPS(8), false, gm_reference_rmsnorm_grad_x, NULL},
    {GM_OP_RMSNORM_GRAD_W, make_rmsnorm_grad_w, ULPS(16), false, gm_reference_rmsnorm_grad_w, NULL},
    {GM_OP_ROPE_TABLE, make_rope_table, 2e-5, false, gm_reference_rope_table, NULL},
    {GM_OP_ROPE, make_rope, ULPS(2), true, gm_reference_rope, NULL},
    {GM_OP_ROPE_ANGLES, make_rope_angles, 2e-5, false, gm_reference_rope_angles, NULL},
    {GM_OP_ATTENTION_NEXT, gm_case_make_attention_next, ULPS(16), false,
     gm_reference_attention_next, NULL},
    {GM_OP_ATTENTION, gm_case_make_attention, ULPS(16), true, gm_reference_attention, NULL},
    {GM_OP_ATTENTION_GRAD, gm_case_make_attention_grad, ULPS(32), false,
     gm_reference_attention_grad, NULL},
    {GM_OP_CROSS_ENTROPY, make_cross_entropy, ULPS(8), true, gm_reference_cross_entropy, NULL},
    {GM_OP_CROSS_ENTROPY_GRAD, make_cross_entropy_grad, ULPS(4), false,
     gm_reference_cross_entropy_grad, NULL},
    {GM_OP_MSE, make_mse, ULPS(8), true, gm_reference_mse, NULL},
    {GM_OP_MSE_GRAD, make_mse_grad, ULPS(4), false, gm_reference_mse_grad, NULL},
    {GM_OP_CONV2D, gm_case_make_conv2d, ULPS(8), true, gm_reference_conv2d, NULL},
    {GM_OP_CONV2D_GRAD_X, gm_case_make_conv2d_grad_x, ULPS(8), false, gm_reference_conv2d_grad_x,
     NULL},
    {GM_OP_CONV2D_GRAD_W, gm_case_make_conv2d_grad_w, ULPS(8), false, gm_reference_conv2d_grad_w,
     NULL},
    {GM_OP_MAX_POOL2D, gm_case_make_max_pool2d, 0, true, gm_reference_max_pool2d, NULL},
    {GM_OP_MAX_POOL2D_GRAD, gm_case_make_max_pool2d_grad, ULPS(2), false,
     gm_reference_max_pool2d_grad, NULL},
    {GM_OP_LEARNING_RATE, make_learning_rate, ULPS(4), false, gm_reference_learning_rate, NULL},
    {GM_OP_CLIP_FACTOR, make_clip_factor, ULPS(2), false, gm_reference_clip_factor, NULL},
    {GM_OP_RECIPROCAL_COUNT, make_reciprocal_count, 0, false, gm_reference_reciprocal_count, NULL},
    {GM_OP_ADAMW, make_adamw, ULPS(8), false, gm_reference_adamw, NULL},
    {GM_OP_SGD, make_sgd, ULPS(4), false, gm_reference_sgd, NULL},
    {GM_OP_MATMUL, gm_case_make_matmul_bf16, ULPS(16), false, gm_reference_matmul, "matmul_bf16"},
    {GM_OP_MATMUL, gm_case_make_matmul_f16, ULPS(16), false, gm_reference_matmul, "matmul_f16"},
    {GM_OP_EMBEDDING, make_embedding_bf16, 0, false, gm_reference_embedding, "embedding_bf16"},
    {GM_OP_EMBEDDING, make_embedding_f16, 0, false, gm_reference_embedding, "embedding_f16"},
    {GM_OP_MATMUL, gm_case_make_matmul_nf4, ULPS(16), false, gm_reference_matmul, "matmul_nf4"},
    {GM_OP_MATMUL, gm_case_make_matmul_q8, ULPS(16), false, gm_reference_matmul, "matmul_q8"},
    {GM_OP_TOKEN_LOSSES, make_cross_entropy, ULPS(8), true, gm_reference_token_losses, NULL},
    {GM_OP_TOKEN_LOSSES_GRAD, make_token_losses_grad, ULPS(4), false,
     gm_reference_token_losses_grad, NULL},
    {GM_OP_UNPACK, make_unpack, 0, false, gm_reference_unpack, NULL},
    {GM_OP_FIRST_KEYS, make_first_keys, 0, false, gm_reference_first_keys, NULL},
    {GM_OP_ANSWER_ROWS, make_answer_rows, 0, false, gm_reference_answer_rows, NULL},
    {GM_OP_SAMPLE, make_sample, 0, false, gm_reference_sample, NULL},
    {GM_OP_ATTENTION, gm_case_make_attention_first, ULPS(16), true, gm_reference_attention,
     "attention_first"},
    {GM_OP_ATTENTION_GRAD, gm_case_make_attention_grad_first, ULPS(32), false,
     gm_reference_attention_grad, "attention_grad_first"},
    {GM_OP_ATTENTION_NEXT, gm_case_make_attention_next_first, ULPS(16), false,
     gm_reference_attention_next, "attention_next_first"},
    {GM_OP_SIGMOID, make_unary, ULPS(2), true, gm_reference_sigmoid, NULL},
    {GM_OP_SIGMOID_GRAD, make_binary, ULPS(3), false, gm_reference_sigmoid_grad, NULL},
    {GM_OP_SOFTPLUS, make_unary, ULPS(2), true, gm_reference_softplus, NULL},
    {GM_OP_EXP, make_unary, ULPS(2), true, gm_reference_exp, NULL},
    {GM_OP_CAUSAL_CONV, gm_case_make_causal_conv, ULPS(4), true, gm_reference_causal_conv, NULL},
    {GM_OP_CAUSAL_CONV, gm_case_make_causal_conv_past, ULPS(4), false, gm_reference_causal_conv,
     "causal_conv_past"},
    {GM_OP_CAUSAL_CONV_GRAD_X, gm_case_make_causal_conv, ULPS(4), false,
     gm_reference_causal_conv_grad_x, NULL},
    {GM_OP_CAUSAL_CONV_GRAD_W, gm_case_make_causal_conv, ULPS(16), false,
     gm_reference_causal_conv_grad_w, NULL},
    {GM_OP_DELTA_RULE, gm_case_make_delta_rule, ULPS(16), true, gm_reference_delta_rule, NULL},
    {GM_OP_DELTA_RULE, gm_case_make_delta_rule_state, ULPS(16), false, gm_reference_delta_rule,
     "delta_rule_state"},
    {GM_OP_DELTA_RULE_GRAD_V, gm_case_make_delta_rule, ULPS(16), false,
     gm_reference_delta_rule_grad_v, NULL},
    {GM_OP_DELTA_RULE_GRAD_QK, gm_case_make_delta_rule_grad, ULPS(16), false,
     gm_reference_delta_rule_grad_qk, NULL},
    {GM_OP_DELTA_RULE_GRAD_GATES, gm_case_make_delta_rule_grad, ULPS(16), false,
     gm_reference_delta_rule_grad_gates, NULL},
    {GM_OP_PACK_INT4, gm_case_make_pack_int4, 0, false, gm_reference_pack_int4, NULL},
    {GM_OP_UNPACK_INT4, gm_case_make_unpack_int4, 0, false, gm_reference_unpack_int4, NULL},
    {GM_OP_CONCAT_COLS, gm_case_make_concat_u32, 0, false, gm_reference_concat_cols, "concat_u32"},
    {GM_OP_TANH, make_unary, ULPS(2), true, gm_reference_tanh, NULL},
    {GM_OP_TANH_GRAD, make_binary, ULPS(3), false, gm_reference_tanh_grad, NULL},
    {GM_OP_ROUTE, gm_case_make_route, ULPS(8), true, gm_reference_route, NULL},
    {GM_OP_ROUTE_GRAD, gm_case_make_route_grad, ULPS(16), false, gm_reference_route_grad, NULL},
    {GM_OP_EXPERT_MATMUL, gm_case_make_experts, ULPS(16), false, gm_reference_expert_matmul, NULL},
    {GM_OP_EXPERT_MATMUL, gm_case_make_experts_halves, ULPS(16), false, gm_reference_expert_matmul,
     "expert_matmul_halves"},
    {GM_OP_EXPERT_MATMUL, gm_case_make_experts_quantized, ULPS(16), false,
     gm_reference_expert_matmul, "expert_matmul_quantized"},
    {GM_OP_WEIGHTED_SUM, gm_case_make_weighted_sum, ULPS(4), true, gm_reference_weighted_sum, NULL},
    {GM_OP_WEIGHTED_SUM_GRAD_X, gm_case_make_weighted_sum, 0, false,
     gm_reference_weighted_sum_grad_x, NULL},
    {GM_OP_WEIGHTED_SUM_GRAD_W, gm_case_make_weighted_sum, ULPS(16), false,
     gm_reference_weighted_sum_grad_w, NULL},
    {GM_OP_PERMUTE, gm_case_make_permute, 0, true, gm_reference_permute, NULL},
    {GM_OP_SOFTMAX, gm_case_make_softmax, ULPS(8), true, gm_reference_softmax, NULL},
    {GM_OP_SOFTMAX, gm_case_make_log_softmax, ULPS(8), true, gm_reference_softmax, "log_softmax"},
    {GM_OP_SOFTMAX_GRAD, gm_case_make_softmax, ULPS(16), false, gm_reference_softmax_grad, NULL},
    {GM_OP_SOFTMAX_GRAD, gm_case_make_log_softmax, ULPS(16), false, gm_reference_softmax_grad,
     "log_softmax_grad"},
    {GM_OP_LOG, gm_case_make_log, ULPS(2), true, gm_reference_log, NULL},
    {GM_OP_POWER, gm_case_make_power, ULPS(2), true, gm_reference_power, NULL},
    {GM_OP_FLOOR, make_unary, 0, false, gm_reference_floor, NULL},
    {GM_OP_SINE, gm_case_make_sine, ULPS(2), true, gm_reference_sine, NULL},
    {GM_OP_CONVERT, gm_case_make_convert, 0, false, gm_reference_convert, NULL},
    {GM_OP_REPEAT, gm_case_make_repeat, 0, true, gm_reference_repeat, NULL},
    {GM_OP_COMBINE, gm_case_make_combine, 0, true, gm_reference_combine, NULL},
    {GM_OP_COMBINE, gm_case_make_keep, 0, false, gm_reference_combine, "keep"},
    {GM_OP_COMPARE, gm_case_make_compare, 0, false, gm_reference_compare, NULL},
    {GM_OP_SUM_AXIS, gm_case_make_sum_axis, ULPS(16), true, gm_reference_sum_axis, NULL},
    {GM_OP_SUM_COLS, gm_case_make_sum_cols, ULPS(16), true, gm_reference_sum_cols, NULL},
    {GM_OP_RESAMPLE, gm_case_make_resample, ULPS(64), false, gm_reference_resample, NULL},
    {GM_OP_CONV, gm_case_make_conv, ULPS(16), true, gm_reference_conv, NULL},
    {GM_OP_CONV_GRAD_X, gm_case_make_conv_grad_x, ULPS(16), true, gm_reference_conv_grad_x, NULL},
    {GM_OP_CONV_GRAD_W, gm_case_make_conv_grad_w, ULPS(16), false, gm_reference_conv_grad_w, NULL},
    {GM_OP_MAX_POOL, gm_case_make_max_pool, 0, true, gm_reference_max_pool, NULL},
    {GM_OP_MAX_POOL_GRAD, gm_case_make_max_pool_grad, ULPS(2), false, gm_reference_max_pool_grad,
     NULL},
    {GM_OP_ATTENTION, gm_case_make_attention_both_ways, ULPS(16), true, gm_reference_attention,
     "attention_both_ways"},
    {GM_OP_ATTENTION_GRAD, gm_case_make_attention_grad_both_ways, ULPS(32), false,
     gm_reference_attention_grad, "attention_grad_both_ways"},
};

const uint32_t gm_case_op_count = sizeof gm_case_ops / sizeof *gm_case_ops;
