/* The gated delta rule, a linear attention: value head h uses head h / (heads / key_heads) of q and
   k. Its gradient is three operations, which find each token's state again from checkpoints. */
#include "foundations/tensors/ops/rules.h"

#include <assert.h>
#include <inttypes.h>

enum { HEADS, KEY_HEADS };
enum { Q, K, V, GATES, OFFSETS, STATE };        /* inputs of delta_rule */
enum { O, LAST, STATES, E };                    /* outputs of delta_rule */
enum { GRAD_DO = 4, GRAD_STATES = 6 };          /* inputs of grad_qk and grad_gates */
enum { CHUNK_TOKENS = 64, HEAD_DIM_MAX = 256 }; /* as in kernels/num/delta.h */

/* Checks that input `input` has the shape (batch, tokens, heads * D), with the first input's batch
   and tokens. */
static enum gm_status heads_shape_check(const struct gm_op_desc *desc,
                                        const struct gm_op_call *call, uint32_t input,
                                        uint64_t heads, struct gm_error *err)
{
    assert(heads > 0);
    GM_TRY(gm_rule_want_dtype(desc, call, input, GM_DTYPE_F32, err));
    GM_TRY(gm_rule_want_rank(desc, call, input, 3, err));
    uint64_t cols = call->inputs[input].dims[2];
    GM_TRY(gm_rule_want(desc, call, input, cols % heads == 0 && cols / heads <= HEAD_DIM_MAX, err,
                        "%" PRIu64 " heads of at most %d columns", heads, HEAD_DIM_MAX));
    struct gm_tensor_desc expected = gm_rule_with_cols(&call->inputs[0], cols);
    return gm_rule_want_desc(desc, call, input, &expected, err);
}

/* Checks the first four inputs, which the delta rule and its gradients share: q, k, a tensor shaped
   like v, and one shaped like the gates. */
static enum gm_status shared_inputs_check(const struct gm_op_desc *desc,
                                          const struct gm_op_call *call, struct gm_error *err)
{
    uint64_t heads = call->attrs[HEADS], key_heads = call->attrs[KEY_HEADS];
    GM_TRY(gm_rule_want_attr(desc, call, HEADS, heads > 0, err, "at least 1"));
    GM_TRY(gm_rule_want_attr(desc, call, KEY_HEADS, key_heads > 0 && heads % key_heads == 0, err,
                             "a divisor of heads"));
    GM_TRY(heads_shape_check(desc, call, Q, key_heads, err));
    GM_TRY(gm_rule_want_desc(desc, call, K, &call->inputs[Q], err));
    GM_TRY(heads_shape_check(desc, call, V, heads, err));
    struct gm_tensor_desc gates = gm_rule_with_cols(&call->inputs[Q], 2 * heads);
    return gm_rule_want_desc(desc, call, GATES, &gates, err);
}

static uint64_t key_dim_of(const struct gm_op_call *call)
{
    return call->inputs[Q].dims[2] / call->attrs[KEY_HEADS];
}

static struct gm_tensor_desc checkpoints_desc(const struct gm_op_call *call)
{
    const uint64_t *v = call->inputs[V].dims;
    uint64_t dims[] = {v[0], (v[1] + CHUNK_TOKENS - 1) / CHUNK_TOKENS,
                       call->attrs[HEADS] * key_dim_of(call), v[2] / call->attrs[HEADS]};
    return gm_tensor_desc_make(GM_DTYPE_F32, 4, dims);
}

static enum gm_status infer_delta_rule(const struct gm_op_call *call,
                                       struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_delta_rule;
    GM_TRY(shared_inputs_check(desc, call, err));
    struct gm_tensor_desc offsets = gm_tensor_desc_make(GM_DTYPE_U32, 2, call->inputs[Q].dims);
    GM_TRY(gm_rule_want_desc(desc, call, OFFSETS, &offsets, err));
    outputs[O] = outputs[E] = call->inputs[V];
    outputs[STATES] = checkpoints_desc(call);
    const uint64_t *dims = outputs[STATES].dims;
    outputs[LAST] = gm_tensor_desc_make(GM_DTYPE_F32, 3, (uint64_t[]){dims[0], dims[2], dims[3]});
    return call->input_count > STATE ? gm_rule_want_desc(desc, call, STATE, &outputs[LAST], err)
                                     : GM_OK;
}

static enum gm_status infer_grad_v(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    GM_TRY(shared_inputs_check(&gm_op_desc_delta_rule_grad_v, call, err));
    outputs[0] = call->inputs[V];
    outputs[1] = checkpoints_desc(call);
    return GM_OK;
}

/* Checks the shapes of a gradient operation's last four inputs: do, dv, states and dstates. */
static enum gm_status gradient_inputs_check(const struct gm_op_desc *desc,
                                            const struct gm_op_call *call, struct gm_error *err)
{
    struct gm_tensor_desc states = checkpoints_desc(call);
    for (uint32_t i = GRAD_DO; i < call->input_count; i++)
        GM_TRY(gm_rule_want_desc(desc, call, i, i < GRAD_STATES ? &call->inputs[V] : &states, err));
    return GM_OK;
}

static enum gm_status infer_grad_qk(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_delta_rule_grad_qk;
    GM_TRY(shared_inputs_check(desc, call, err));
    outputs[0] = outputs[1] = call->inputs[Q];
    return gradient_inputs_check(desc, call, err);
}

static enum gm_status infer_grad_gates(const struct gm_op_call *call,
                                       struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_delta_rule_grad_gates;
    GM_TRY(shared_inputs_check(desc, call, err));
    /* The output is a single column, so that an audit can check one element at a time. A tile of 16
       heads would need 4 MB of evidence. */
    outputs[0] = call->inputs[GATES];
    outputs[0].dims[outputs[0].rank++] = 1;
    return gradient_inputs_check(desc, call, err);
}

/* Each token costs 7 FLOPs per element of the state: the decay, and three multiply-adds. */
static uint64_t flops_scan(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    (void)outputs;
    return gm_rule_cost(7, gm_tensor_count(&call->inputs[V]), key_dim_of(call), 1);
}

/* This gradient costs two scans: one of the state, and one of the state's gradient. */
static uint64_t flops_grad_qk(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return gm_rule_cost(2, flops_scan(call, outputs), 1, 1);
}

/* Each token costs three products with its chunk's saved state, and four dot products with each
   earlier token of the chunk. */
static uint64_t flops_grad_gates(const struct gm_op_call *call,
                                 const struct gm_tensor_desc *outputs)
{
    const uint64_t *v = call->inputs[V].dims, rest = v[1] % CHUNK_TOKENS;
    const uint64_t heads = call->attrs[HEADS], key_dim = key_dim_of(call), value_dim = v[2] / heads;
    const uint64_t pairs = ((v[1] - rest) * (CHUNK_TOKENS - 1) + rest * rest - rest) / 2;
    (void)outputs;
    return gm_rule_cost(v[0], heads,
                        6 * v[1] * key_dim * value_dim + 4 * pairs * (key_dim + value_dim), 1);
}

/* Converts the gates from logarithms to decays and betas. The decay is +0 at a sample's first
   token. */
static gm_value gate_factors_add(const struct gm_grad *grad)
{
    const gm_value *in = grad->node->inputs;
    uint64_t heads = grad->node->attrs[HEADS];
    gm_value all = gm_rule_node1(grad, GM_OP_EXP, in[GATES], NULL);
    gm_value decays = gm_rule_node1(grad, GM_OP_SLICE_COLS, all, (uint64_t[]){0, heads});
    gm_value betas = gm_rule_node1(grad, GM_OP_SLICE_COLS, all, (uint64_t[]){heads, heads});
    decays = gm_rule_node2(grad, GM_OP_PADDING, decays, in[OFFSETS], (uint64_t[]){0, 1});
    return gm_rule_node2(grad, GM_OP_CONCAT_COLS, decays, betas, NULL);
}

static enum gm_status gradient_nodes_add(struct gm_grad *grad, struct gm_error *err)
{
    const gm_value *in = grad->node->inputs;
    const uint64_t *attrs = grad->node->attrs;
    GM_TRY(gm_rule_first_output_only(grad, err));
    if (grad->node->input_count > STATE)
        return gm_error_set(err, GM_UNSUPPORTED, "delta_rule: it has no gradient with a state");
    gm_value d_o = grad->output_gradients[O], factors = gate_factors_add(grad);
    gm_value dv = gm_builder_node(grad->builder, GM_OP_DELTA_RULE_GRAD_V, 4,
                                  (gm_value[]){in[Q], in[K], d_o, factors}, attrs, 0, NULL);
    if (dv == GM_VALUE_NONE)
        return GM_OK; /* The builder has recorded the error, and reports it later. */
    gm_value e = gm_rule_output(grad, E), states = gm_rule_output(grad, STATES);
    gm_value inputs[] = {in[Q], in[K], e, factors, d_o, dv, states, dv + 1};
    grad->input_gradients[V] = dv;
    if (grad->wanted[Q] || grad->wanted[K]) {
        gm_value dq =
            gm_builder_node(grad->builder, GM_OP_DELTA_RULE_GRAD_QK, 8, inputs, attrs, 0, NULL);
        grad->input_gradients[Q] = dq;
        grad->input_gradients[K] = dq == GM_VALUE_NONE ? dq : dq + 1;
    }
    if (grad->wanted[GATES]) {
        struct gm_tensor_desc gates = gm_rule_input_desc(grad, GATES);
        gm_value column =
            gm_builder_node(grad->builder, GM_OP_DELTA_RULE_GRAD_GATES, 8, inputs, attrs, 0, NULL);
        grad->input_gradients[GATES] = gm_rule_reshape(grad, column, &gates);
    }
    return GM_OK;
}

const struct gm_op_desc gm_op_desc_delta_rule = {
    .op = GM_OP_DELTA_RULE,
    .name = "delta_rule",
    .input_count_min = 5,
    .input_count_max = 6,
    .inputs = {"q", "k", "v", "gates", "offsets", "state"},
    .output_count = 4,
    .attr_count = 2,
    .attrs = {{"heads", GM_ATTR_U64, 1 << 16}, {"key_heads", GM_ATTR_U64, 1 << 16}},
    .heavy = true,
    .infer = infer_delta_rule,
    .flops = flops_scan,
    .grad = gradient_nodes_add,
};

const struct gm_op_desc gm_op_desc_delta_rule_grad_v = {
    .op = GM_OP_DELTA_RULE_GRAD_V,
    .name = "delta_rule_grad_v",
    .input_count_min = 4,
    .input_count_max = 4,
    .inputs = {"q", "k", "do", "factors"},
    .output_count = 2,
    .attr_count = 2,
    .attrs = {{"heads", GM_ATTR_U64, 1 << 16}, {"key_heads", GM_ATTR_U64, 1 << 16}},
    .heavy = true,
    .infer = infer_grad_v,
    .flops = flops_scan,
};

const struct gm_op_desc gm_op_desc_delta_rule_grad_qk = {
    .op = GM_OP_DELTA_RULE_GRAD_QK,
    .name = "delta_rule_grad_qk",
    .input_count_min = 8,
    .input_count_max = 8,
    .inputs = {"q", "k", "e", "factors", "do", "dv", "states", "dstates"},
    .output_count = 2,
    .attr_count = 2,
    .attrs = {{"heads", GM_ATTR_U64, 1 << 16}, {"key_heads", GM_ATTR_U64, 1 << 16}},
    .heavy = true,
    .infer = infer_grad_qk,
    .flops = flops_grad_qk,
};

const struct gm_op_desc gm_op_desc_delta_rule_grad_gates = {
    .op = GM_OP_DELTA_RULE_GRAD_GATES,
    .name = "delta_rule_grad_gates",
    .input_count_min = 8,
    .input_count_max = 8,
    .inputs = {"q", "k", "e", "factors", "do", "dv", "states", "dstates"},
    .output_count = 1,
    .attr_count = 2,
    .attrs = {{"heads", GM_ATTR_U64, 1 << 16}, {"key_heads", GM_ATTR_U64, 1 << 16}},
    .heavy = true,
    .infer = infer_grad_gates,
    .flops = flops_grad_gates,
};
