/* The cases have the shapes of a step of Llama 8B on 2 x 2,048 tokens, with an adapter of rank 16.
 */
#include "step_8b.h"

enum { TOKENS = 4096, WIDTH = 4096, KV_WIDTH = 1024, INNER = 14336, RANK = 16, HEAD = 128 };

/* A forward pass is NT, the gradient of its input NN, and that of an adapter's weights TN. */
static const struct matmul {
    const char *name;
    uint64_t m, n, k;
    bool trans_a, trans_b, adapter;
} MATMULS[] = {
    {"k", TOKENS, KV_WIDTH, WIDTH, false, true, false},
    {"q", TOKENS, WIDTH, WIDTH, false, true, false},
    {"up", TOKENS, INNER, WIDTH, false, true, false},
    {"down", TOKENS, WIDTH, INNER, false, true, false},
    {"up, backward", TOKENS, WIDTH, INNER, false, false, false},
    {"adapter's A", TOKENS, RANK, WIDTH, false, true, true},
    {"adapter's B", TOKENS, INNER, RANK, false, true, true},
    {"gradient of B", INNER, RANK, TOKENS, true, false, true},
};

enum { CASE_ATTENTION = sizeof MATMULS / sizeof *MATMULS, CASE_BLOCK, CASE_COUNT };

uint64_t step_8b_divisor = 1;

static gm_value input_add(struct gm_trial *t, enum gm_dtype dtype, uint64_t rows, uint64_t cols)
{
    const uint64_t dims[2] = {rows > RANK ? rows / step_8b_divisor : rows,
                              cols > RANK ? cols / step_8b_divisor : cols};
    return gm_trial_typed_input(t, gm_tensor_desc_make(dtype, 2, dims), 0, GM_TRIAL_MODERATE);
}

static gm_value node_add(struct gm_trial *t, enum gm_op op, uint32_t count, const gm_value *in,
                         const uint64_t *attrs)
{
    return gm_builder_node(t->builder, op, count, in, attrs, 0, NULL);
}

static void matmul_add(struct gm_trial *t, const struct matmul *p)
{
    gm_value in[2];
    in[0] = input_add(t, GM_DTYPE_F32, p->trans_a ? p->k : p->m, p->trans_a ? p->m : p->k);
    in[1] = input_add(t, p->adapter ? GM_DTYPE_F32 : GM_DTYPE_BF16, p->trans_b ? p->n : p->k,
                      p->trans_b ? p->k : p->n);
    /* The int8 profiles leave weights in f32 that are computed, as they do an adapter's. */
    if (p->adapter)
        in[1] = gm_trial_binary_op(t, GM_OP_ADD, in[1], in[1]);
    gm_trial_outputs_add(
        t, node_add(t, GM_OP_MATMUL, 2, in, (uint64_t[]){p->trans_a, p->trans_b, 0}), 1);
}

static void attention_add(struct gm_trial *t)
{
    const uint64_t kv_heads = step_8b_divisor == 1 ? KV_WIDTH / HEAD : 1,
                   heads = WIDTH / KV_WIDTH * kv_heads;
    const uint64_t attrs[4] = {heads, kv_heads, 1, gm_attr_from_f32(0.088f)};
    gm_value in[7]; /* q, k, v, o, m, l and the gradient of o */
    for (uint32_t i = 0; i < 4; i++) {
        const uint64_t dims[3] = {2, TOKENS / 2 / step_8b_divisor,
                                  HEAD * (i % 3 == 0 ? heads : kv_heads)};
        in[i < 3 ? i : 6] = gm_trial_input_add(t, 3, dims, 0, GM_TRIAL_MODERATE);
    }
    in[3] = node_add(t, GM_OP_ATTENTION, 3, in, attrs);
    in[4] = in[3] + 1;
    in[5] = in[3] + 2;
    gm_trial_outputs_add(t, in[3], 1);
    gm_trial_outputs_add(t, node_add(t, GM_OP_ATTENTION_GRAD, 7, in, attrs), 3);
}

/* Adds a traced feed-forward block in NF4 between a norm and its gradient, for the fused kernels.
 */
static void block_add(struct gm_trial *t)
{
    const uint64_t width = WIDTH / step_8b_divisor, eps = gm_attr_from_f32(1e-5f),
                   nt[3] = {0, 1, 0};
    const gm_value x = input_add(t, GM_DTYPE_F32, TOKENS, WIDTH);
    const gm_value w = gm_trial_input_add(t, 1, &width, 0, GM_TRIAL_MODERATE);
    const gm_value weights = input_add(t, GM_DTYPE_NF4, INNER, WIDTH);
    const gm_value y = node_add(t, GM_OP_RMSNORM, 2, (gm_value[]){x, w}, &eps);
    const gm_value up = node_add(t, GM_OP_MATMUL, 2, (gm_value[]){y, weights}, nt);
    const gm_value gated =
        gm_trial_binary_op(t, GM_OP_MUL, node_add(t, GM_OP_SILU, 1, &up, NULL), up);
    const gm_value down = gm_trial_binary_op(t, GM_OP_MATMUL, gated, weights);
    const gm_value dx = node_add(t, GM_OP_RMSNORM_GRAD_X, 4, (gm_value[]){x, w, y + 1, down}, NULL);
    const gm_value back = node_add(t, GM_OP_MATMUL, 2, (gm_value[]){dx, weights}, nt);
    gm_trial_outputs_add(t, node_add(t, GM_OP_SUM_ROWS, 1, &back, NULL), 1);
}

static void case_add(struct gm_trial *t, uint32_t index, uint64_t units)
{
    (void)units;
    if (index < CASE_ATTENTION)
        matmul_add(t, &MATMULS[index]);
    else if (index == CASE_ATTENTION)
        attention_add(t);
    else
        block_add(t);
}

const struct gm_trial_cases step_8b_cases = {CASE_COUNT, GM_TRIAL_INPUTS_MAX, case_add, NULL};

const char *step_8b_name(uint32_t index)
{
    return index < CASE_ATTENTION    ? MATMULS[index].name
           : index == CASE_ATTENTION ? "attention"
                                     : "traced block";
}

bool step_8b_is_matmul(uint32_t index)
{
    return index < CASE_ATTENTION;
}
