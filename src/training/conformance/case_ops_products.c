/* Generates random test cases for matmuls, and for the operations of a mixture of experts. */
#include "foundations/tensors/quant.h"
#include "training/conformance/case_make.h"
#include "training/conformance/edges.h"

static void matmul_operands(struct gm_case *c, const struct gm_edge_matmul *s)
{
    uint64_t a_rows = s->trans_a ? s->k : s->m, a_cols = s->trans_a ? s->m : s->k;
    uint64_t b_rows = s->trans_b ? s->n : s->k, b_cols = s->trans_b ? s->k : s->n;
    if (s->batch > 0) {
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s->batch, 1, a_rows, a_cols));
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s->batch, 1, b_rows, b_cols));
    } else {
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(1, a_rows, a_cols));
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(b_rows, b_cols));
    }
}

static struct gm_edge_matmul matmul_shape(struct gm_case *c)
{
    struct gm_edge_matmul s = {0};
    s.m = gm_case_dim(c, 20, 150);
    s.n = gm_case_dim(c, 40, 150);
    s.k = gm_case_dim(c, 30, 3000);
    if (c->flavour == GM_CASE_LARGE)
        s.k = gm_draw_range(&c->draw, 0, 2) * 1024 + gm_draw_range(&c->draw, 0, 3);
    s.k = s.k == 0 ? 1 : s.k;
    s.trans_a = gm_draw_u32(&c->draw) % 2;
    s.trans_b = gm_draw_u32(&c->draw) % 2;
    bool batched = gm_draw_u32(&c->draw) % 2;
    s.batch = batched ? gm_case_dim(c, 4, 5) : 0;
    return s;
}

/* Draws a matmul that may be small, wide, tall, or deep enough to span several 1,024-term partial
   sums, with or without batches, transposes and a bias. B's row length is a multiple of `block`. */
static void make_matmul(struct gm_case *c, bool may_batch, uint64_t block)
{
    bool edge = gm_case_is_edge(c);
    struct gm_edge_matmul s = edge ? gm_edge_matmul(c->seed) : matmul_shape(c);
    s.batch = may_batch ? s.batch : 0;
    uint64_t *b_cols = s.trans_b ? &s.k : &s.n;
    *b_cols = (*b_cols + block - 1) / block * block;
    matmul_operands(c, &s);
    if (edge ? s.bias : gm_draw_u32(&c->draw) % 2)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.n));
    gm_case_attr(c, s.trans_a);
    gm_case_attr(c, s.trans_b);
    gm_case_attr(c, s.batch > 0);
}

void gm_case_make_matmul(struct gm_case *c)
{
    make_matmul(c, true, 1);
}

void gm_case_make_matmul_bf16(struct gm_case *c)
{
    make_matmul(c, false, 1);
    gm_case_halve(c, 1, GM_DTYPE_BF16);
}

void gm_case_make_matmul_f16(struct gm_case *c)
{
    make_matmul(c, false, 1);
    gm_case_halve(c, 1, GM_DTYPE_F16);
}

void gm_case_make_matmul_nf4(struct gm_case *c)
{
    make_matmul(c, false, gm_quant_block(GM_DTYPE_NF4));
    gm_case_quantize(c, 1, GM_DTYPE_NF4);
}

void gm_case_make_matmul_q8(struct gm_case *c)
{
    make_matmul(c, false, gm_quant_block(GM_DTYPE_Q8));
    gm_case_quantize(c, 1, GM_DTYPE_Q8);
}

/* ---- experts ---- */

static uint64_t experts_per_token_draw(struct gm_case *c)
{
    return gm_draw_range(&c->draw, 1, c->flavour == GM_CASE_PLAIN ? 3 : 8);
}

/* In plain cases the logits are well apart, so that finite differences can check the gradient. The
   other cases have many ties. */
void gm_case_make_route(struct gm_case *c)
{
    const uint64_t k = experts_per_token_draw(c), experts = k - 1 + gm_case_dim(c, 9, 65);
    const bool plain = c->flavour == GM_CASE_PLAIN;
    gm_case_input(c, plain ? GM_FILL_DISTINCT : GM_FILL_NORMAL, 0,
                  DIMS(gm_case_dim(c, 9, 70), experts));
    float *x = c->inputs[0].data;
    for (uint64_t i = 1; x != NULL && !plain && i < gm_tensor_count(&c->inputs[0].desc); i += 3)
        x[i] = x[i / 2 * 2 - (i > 1)];
    gm_case_attr(c, k);
    gm_case_attr(c, gm_draw_u32(&c->draw) % 2);
}

void gm_case_make_route_grad(struct gm_case *c)
{
    gm_case_make_route(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(c->inputs[0].desc.dims[0], c->attrs[0]));
}

/* Draws an expert matmul in which an expert may get no rows, or several tiles of them. One case in
   four is deep enough to span two 1,024-term partial sums. */
static void make_expert_matmul(struct gm_case *c, uint64_t block)
{
    const bool deep = c->flavour != GM_CASE_PLAIN && c->seed % 4 == 1;
    const uint64_t k = experts_per_token_draw(c), experts = gm_draw_range(&c->draw, 1, 7);
    const uint64_t rows = gm_case_dim(c, 7, deep ? 9 : 65), trans = gm_draw_u32(&c->draw) % 2;
    uint64_t sides[2];
    sides[1 - trans] = gm_case_dim(c, 20, deep ? 33 : 129);
    sides[trans] = gm_case_dim(c, 30, 257) + (deep ? 1000 : 0);
    sides[1] = (sides[1] + block - 1) / block * block;
    const uint64_t each = gm_draw_u32(&c->draw) % 2 != 0 ? k : 1;
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows, each, sides[trans]));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(experts * sides[0], sides[1]));
    gm_case_input(c, GM_FILL_INDEX, experts, DIMS(rows, k));
    gm_case_attr(c, experts);
    gm_case_attr(c, trans);
}

void gm_case_make_experts(struct gm_case *c)
{
    make_expert_matmul(c, 1);
}

void gm_case_make_experts_halves(struct gm_case *c)
{
    make_expert_matmul(c, 1);
    gm_case_halve(c, 1, gm_draw_u32(&c->draw) % 3 == 0 ? GM_DTYPE_F16 : GM_DTYPE_BF16);
}

void gm_case_make_experts_quantized(struct gm_case *c)
{
    const enum gm_dtype dtype = gm_draw_u32(&c->draw) % 3 == 0 ? GM_DTYPE_Q8 : GM_DTYPE_NF4;
    make_expert_matmul(c, gm_quant_block(dtype));
    gm_case_quantize(c, 1, dtype);
}

/* Draws a case for weighted_sum or one of its two gradients. Each takes two of x, w and dy. */
void gm_case_make_weighted_sum(struct gm_case *c)
{
    const uint64_t k = experts_per_token_draw(c), rows = gm_case_dim(c, 9, 40),
                   n = gm_case_dim(c, 40, 2100);
    if (c->op != GM_OP_WEIGHTED_SUM_GRAD_X)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows, k, n));
    if (c->op != GM_OP_WEIGHTED_SUM_GRAD_W)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows, k));
    if (c->op != GM_OP_WEIGHTED_SUM)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(rows, n));
}
