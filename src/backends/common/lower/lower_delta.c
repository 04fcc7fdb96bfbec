/* Lowers the operations of a linear attention layer: gates, causal convolution and delta rule. */
#include "backends/common/lower/lower_delta.h"

void gm_lower_sigmoid(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_sigmoid, 1);
}

void gm_lower_sigmoid_grad(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_sigmoid_grad, 2);
}

void gm_lower_softplus(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_softplus, 1);
}

void gm_lower_exp(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_exp, 1);
}

void gm_lower_tanh(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_tanh, 1);
}

void gm_lower_tanh_grad(struct gm_lowering *l)
{
    gm_lower_elementwise(l, GM_KERNEL_tanh_grad, 2);
}

static void all_inputs_append(struct gm_lowering *l)
{
    for (uint32_t i = 0; i < l->node->input_count; i++)
        gm_lower_in(l, i);
}

/* ---- the convolution ---- */

static void conv_sizes_append(struct gm_lowering *l, uint64_t taps)
{
    gm_lower_u64(l, l->inputs[0]->dims[1]);
    gm_lower_u64(l, l->inputs[0]->dims[2]);
    gm_lower_u64(l, taps);
}

void gm_lower_causal_conv(struct gm_lowering *l)
{
    const uint64_t n = l->inputs[0]->dims[2], taps = gm_tensor_cols(l->inputs[1]);
    /* Input 3 holds earlier tokens. Without it, input 0 is passed as a placeholder that is not
       read. */
    const uint32_t past = l->node->input_count > 3 ? 3 : 0;
    gm_lower_launch(l, GM_KERNEL_causal_conv, n, gm_tensor_rows(&l->outputs[0]));
    for (uint32_t i = 0; i < 3; i++)
        gm_lower_in(l, i);
    gm_lower_in(l, past);
    gm_lower_out(l, 0);
    conv_sizes_append(l, taps);
    gm_lower_u64(l, past != 0 ? taps - 1 : 0);
    gm_lower_launch(l, GM_KERNEL_causal_conv_next, n, gm_tensor_rows(&l->outputs[1]));
    gm_lower_in(l, 0);
    gm_lower_in(l, past);
    gm_lower_out(l, 1);
    conv_sizes_append(l, taps);
    gm_lower_u64(l, past != 0 ? taps - 1 : 0);
}

void gm_lower_causal_conv_grad_x(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_causal_conv_grad_x, l->inputs[0]->dims[2],
                    gm_tensor_rows(l->inputs[0]));
    all_inputs_append(l);
    gm_lower_out(l, 0);
    conv_sizes_append(l, gm_tensor_cols(l->inputs[1]));
}

void gm_lower_causal_conv_grad_w(struct gm_lowering *l)
{
    const uint64_t rows = gm_tensor_rows(l->inputs[0]), count = gm_tensor_count(&l->outputs[0]);
    const uint64_t segments = gm_lower_segments(rows);
    const uint64_t chains = gm_lower_scratch_new(l, segments * count);
    gm_lower_launch(l, GM_KERNEL_causal_conv_grad_w_segments, count, segments);
    all_inputs_append(l);
    gm_lower_scratch(l, chains);
    conv_sizes_append(l, l->node->attrs[0]);
    gm_lower_u64(l, rows);
    gm_lower_totals(l, chains, segments, count, 0);
}

/* ---- the delta rule ---- */

struct gm_delta gm_delta_dims_get(const struct gm_node *node,
                                  const struct gm_tensor_desc *const *inputs)
{
    const uint64_t heads = node->attrs[0], key_heads = node->attrs[1];
    return (struct gm_delta){inputs[0]->dims[1], heads, key_heads, inputs[0]->dims[2] / key_heads,
                             inputs[2]->dims[2] / heads};
}

static void delta_sizes_append(struct gm_lowering *l)
{
    const struct gm_delta z = gm_delta_dims_get(l->node, l->inputs);
    gm_lower_u64(l, z.t_count);
    gm_lower_u64(l, z.heads);
    gm_lower_u64(l, z.key_heads);
    gm_lower_u64(l, z.key_dim);
    gm_lower_u64(l, z.value_dim);
}

void gm_lower_delta_args(struct gm_lowering *l)
{
    const bool forward = l->node->op == GM_OP_DELTA_RULE, has_state = l->node->input_count > 5;
    all_inputs_append(l);
    if (forward && !has_state)
        gm_lower_in(l, 0); /* an unread placeholder for the initial state */
    for (uint32_t j = 0; j < gm_op_find(l->node->op)->output_count; j++)
        gm_lower_out(l, j);
    delta_sizes_append(l);
    if (forward)
        gm_lower_u32(l, has_state);
}

void gm_lower_delta_rule(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_delta_rule, l->inputs[2]->dims[2], l->inputs[2]->dims[0]);
    gm_lower_delta_args(l);
}

void gm_lower_delta_rule_grad_v(struct gm_lowering *l)
{
    gm_lower_launch(l, GM_KERNEL_delta_rule_grad_v, l->inputs[2]->dims[2], l->inputs[2]->dims[0]);
    gm_lower_delta_args(l);
}

void gm_lower_delta_rule_grad_qk(struct gm_lowering *l)
{
    const uint64_t *states = l->inputs[6]->dims;
    gm_lower_launch(l, GM_KERNEL_delta_rule_grad_qk, l->inputs[0]->dims[2], states[0] * states[1]);
    gm_lower_delta_args(l);
}

void gm_lower_delta_rule_grad_gates(struct gm_lowering *l)
{
    enum { E = 2, FACTORS, DV = 5, STATES, DSTATES };
    const uint64_t heads = l->node->attrs[0];
    const uint64_t chunks = l->inputs[STATES]->dims[0] * l->inputs[STATES]->dims[1];
    const uint64_t terms =
        gm_lower_scratch_new(l, gm_tensor_rows(l->inputs[E]) * heads * GM_DELTA_TERMS);
    gm_lower_launch(l, GM_KERNEL_delta_rule_grad_terms, heads * GM_DELTA_CHUNK, chunks);
    all_inputs_append(l);
    gm_lower_scratch(l, terms);
    delta_sizes_append(l);
    gm_lower_launch(l, GM_KERNEL_delta_rule_grad_gates, chunks * heads, 1);
    gm_lower_in(l, E);
    gm_lower_in(l, FACTORS);
    gm_lower_in(l, DV);
    gm_lower_in(l, STATES);
    gm_lower_in(l, DSTATES);
    gm_lower_scratch(l, terms);
    gm_lower_out(l, 0);
    delta_sizes_append(l);
}
