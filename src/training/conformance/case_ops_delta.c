/* Generates random test cases for the causal convolution and the delta rule. */
#include <math.h>

#include "training/conformance/case_make.h"

/* ---- the convolution ---- */

struct conv {
    uint64_t batch, t_count, n, taps;
};

static struct conv conv_inputs_draw(struct gm_case *c)
{
    struct conv s = {.batch = gm_draw_range(&c->draw, 1, 3)};
    s.t_count = gm_case_dim(c, 20, 513);
    s.n = gm_case_dim(c, 20, 65);
    s.taps = c->seed % 5 == 4 ? 16 : gm_draw_range(&c->draw, 2, 5);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, s.t_count, s.n));
    if (c->op == GM_OP_CAUSAL_CONV_GRAD_W)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, s.t_count, s.n));
    else
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.n, 1, s.taps));
    gm_case_input(c, GM_FILL_SMALL_U32, 3 * s.taps, DIMS(s.batch, s.t_count));
    return s;
}

void gm_case_make_causal_conv(struct gm_case *c)
{
    const struct conv s = conv_inputs_draw(c);
    if (c->op == GM_OP_CAUSAL_CONV_GRAD_W)
        gm_case_attr(c, s.taps);
}

void gm_case_make_causal_conv_past(struct gm_case *c)
{
    const struct conv s = conv_inputs_draw(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, s.taps - 1, s.n));
}

/* ---- the delta rule ---- */

struct delta {
    uint64_t batch, t_count, heads, key_heads, key_dim, value_dim;
};

/* These shapes lie on both sides of the limits where kernels change their path: the chunk of 64
   tokens, the vector width, and the head size of 128, which GPUs treat specially. */
static const struct delta EDGES[] = {
    {1, 1, 1, 1, 1, 1},    {2, 70, 2, 1, 128, 128}, {2, 129, 4, 2, 16, 16}, {3, 65, 3, 1, 7, 33},
    {1, 64, 2, 2, 33, 7},  {1, 63, 1, 1, 256, 3},   {1, 128, 1, 1, 3, 256}, {1, 1, 4, 2, 128, 128},
    {20, 3, 2, 1, 2, 17},  {1, 1030, 1, 1, 1, 16},  {2, 200, 18, 6, 4, 2},  {1, 17, 1, 1, 128, 64},
    {1, 66, 1, 1, 64, 65}, {1, 192, 2, 1, 32, 32},
};

static struct delta delta_shape(struct gm_case *c)
{
    if (gm_case_is_edge(c))
        return EDGES[c->seed % (sizeof EDGES / sizeof *EDGES)];
    struct delta s = {.batch = gm_draw_range(&c->draw, 1, 2)};
    s.t_count = gm_case_dim(c, 140, 300);
    s.key_heads = gm_draw_range(&c->draw, 1, 2);
    s.heads = s.key_heads * gm_draw_range(&c->draw, 1, 2);
    s.key_dim = gm_case_dim(c, 9, 24);
    s.value_dim = gm_case_dim(c, 18, 40);
    return s;
}

/* Adds an input of shape (batch, tokens, n) with the elements shift + factor * x, for random x.
   Returns its data. */
static float *token_input_add(struct gm_case *c, const struct delta *s, enum gm_fill fill,
                              uint64_t n, float factor, float shift)
{
    gm_case_input(c, fill, 0, DIMS(s->batch, s->t_count, n));
    float *data = c->inputs[c->input_count - 1].data;
    for (uint64_t i = 0; data != NULL && i < s->batch * s->t_count * n; i++)
        data[i] = fmaf(factor, data[i], shift);
    return data;
}

static void value_input_add(struct gm_case *c, const struct delta *s)
{
    (void)token_input_add(c, s, GM_FILL_NORMAL, s->heads * s->value_dim, 1.0f, 0.0f);
}

/* Draws the inputs that all delta-rule operations share. Keys have norms below 1 and decays are
   near 1, so that the state neither explodes nor vanishes within a chunk. */
static struct delta delta_inputs_draw(struct gm_case *c)
{
    const struct delta s = delta_shape(c);
    for (int i = 0; i < 2; i++)
        (void)token_input_add(c, &s, GM_FILL_NORMAL, s.key_heads * s.key_dim,
                              0.5f / sqrtf((float)s.key_dim), 0.0f);
    value_input_add(c, &s);
    const bool forward = c->op == GM_OP_DELTA_RULE;
    float *gates =
        token_input_add(c, &s, GM_FILL_POSITIVE, 2 * s.heads, -0x1p-6f, forward ? 0.0f : 1.0f);
    for (uint64_t row = 0; gates != NULL && row < s.batch * s.t_count; row++) {
        const bool begins = gm_draw_u32(&c->draw) % 50 == 0;
        for (uint64_t h = 0; begins && !forward && h < s.heads; h++)
            gates[row * 2 * s.heads + h] = 0.0f;
    }
    if (forward)
        gm_case_input(c, GM_FILL_SMALL_U32, 50, DIMS(s.batch, s.t_count));
    gm_case_attr(c, s.heads);
    gm_case_attr(c, s.key_heads);
    return s;
}

void gm_case_make_delta_rule(struct gm_case *c)
{
    (void)delta_inputs_draw(c);
}

void gm_case_make_delta_rule_state(struct gm_case *c)
{
    const struct delta s = delta_inputs_draw(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, s.heads * s.key_dim, s.value_dim));
}

void gm_case_make_delta_rule_grad(struct gm_case *c)
{
    const struct delta s = delta_inputs_draw(c);
    /* Some cases test a strong decay. Then dv is scaled down equally, or else the betas' gradients
       would dominate the tolerance. */
    const float scale = c->op == GM_OP_DELTA_RULE_GRAD_GATES && c->seed % 3 == 0 ? 0x1p-13f : 1.0f;
    float *factors = c->inputs[3].data;
    for (uint64_t i = 0; factors != NULL && i < s.batch * s.t_count * s.heads; i++)
        factors[i / s.heads * 2 * s.heads + i % s.heads] *= scale;
    value_input_add(c, &s);
    (void)token_input_add(c, &s, GM_FILL_NORMAL, s.heads * s.value_dim, scale, 0.0f);
    for (int i = 0; i < 2; i++)
        gm_case_input(c, GM_FILL_NORMAL, 0,
                      DIMS(s.batch, (s.t_count + 63) / 64, s.heads * s.key_dim, s.value_dim));
}
