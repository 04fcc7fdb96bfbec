/* Which operations have group kernels. */
#include <assert.h>

#include "backends/common/lower/lower_gpu.h"
#include "backends/common/lower/lower_int8.h"
#include "backends/common/lower/lower_rules.h"
#include "backends/common/lower/lower_vector.h"

typedef bool tuned_rule(const struct gm_tuning *tuning, struct gm_lowering *l);

/* A rule returns false where its kernels do not fit the shapes at hand: the plain ones run then. */
static tuned_rule *const VECTOR_RULES[GM_OP_LIMIT] = {
    [GM_OP_ADD] = gm_lower_vector_map,
    [GM_OP_MUL] = gm_lower_vector_map,
    [GM_OP_SCALE_BY] = gm_lower_vector_map,
    [GM_OP_RELU] = gm_lower_vector_map,
    [GM_OP_RELU_GRAD] = gm_lower_vector_map,
    [GM_OP_GELU] = gm_lower_vector_map,
    [GM_OP_GELU_GRAD] = gm_lower_vector_map,
    [GM_OP_GELU_TANH] = gm_lower_vector_map,
    [GM_OP_GELU_TANH_GRAD] = gm_lower_vector_map,
    [GM_OP_SILU] = gm_lower_vector_map,
    [GM_OP_SILU_GRAD] = gm_lower_vector_map,
    [GM_OP_ADAMW] = gm_lower_vector_adamw,
    [GM_OP_MATMUL] = gm_lower_vector_matmul,
    [GM_OP_ATTENTION] = gm_lower_vector_attention,
    [GM_OP_ATTENTION_GRAD] = gm_lower_vector_attention_grad,
    [GM_OP_SUM_ROWS] = gm_lower_vector_sum_rows,
    [GM_OP_LAYERNORM_GRAD_W] = gm_lower_vector_layernorm_grad_w,
};

static tuned_rule *rule_of(const struct gm_tuning *tuning, enum gm_op op)
{
    switch (tuning->kind) {
    case GM_TUNING_GPU:
        return gm_lower_gpu; /* which asks for the operation itself */
    case GM_TUNING_VECTOR:
        return VECTOR_RULES[op];
    case GM_TUNING_PLAIN:
        break;
    }
    return NULL;
}

static bool rule_apply(const struct gm_tuning *tuning, const struct gm_node *node,
                       const struct gm_tensor_desc *values, struct gm_lowered *out)
{
    const bool plain = node->tc != 0 && node->tc != tuning->tensor;
    tuned_rule *rule = plain ? NULL : rule_of(tuning, node->op);
    if (node->int8 && node->op != GM_OP_EXPERT_MATMUL)
        rule = gm_lower_int8;
    else if (gm_lower_is_matvec(tuning, node, values))
        rule = gm_lower_matvec;
    else if (gm_lower_is_few_rows(tuning, node, values))
        rule = gm_lower_few_rows;
    else if (tuning->library && node->op == GM_OP_MATMUL && node->tc == 0)
        rule = gm_lower_library_matmul;
    struct gm_lowering l;
    gm_lowering_init(&l, node, values, out);
    bool fits = rule != NULL && rule(tuning, &l);
    for (const struct gm_launch *at = out->launches; at < out->launches + out->launch_count; at++)
        fits = fits && (!gm_kernel_is_tensor(at->kernel) || gm_kernel_is_for(at->kernel, tuning));
    return fits;
}

/* An operation for which the tensor cores have no kernel, or only one that has failed, does without
   them: int8 takes dot products, fast/1 takes f32, and a tensor profile is emulated. */
void gm_lower_tuned(const struct gm_tuning *tuning, const struct gm_node *node,
                    const struct gm_tensor_desc *values, struct gm_lowered *out)
{
    if (rule_apply(tuning, node, values, out))
        return;
    if (tuning->tensor == 0 && tuning->int8 != GM_INT8_MMA) {
        gm_lower(node, values, out);
        return;
    }
    struct gm_node same = *node;
    same.tc = tuning->rounds != 0 ? 0 : node->tc;
    gm_lower_tuned(&(struct gm_tuning){.kind = tuning->kind,
                                       .compute_units = tuning->compute_units,
                                       .int8 = GM_INT8_DOTS,
                                       .scratch_bytes = tuning->scratch_bytes,
                                       .gpu = tuning->gpu},
                   &same, values, out);
}

void gm_lower_fast_apply(struct gm_tuning *tuning, struct gm_node *node,
                         const struct gm_tensor_desc *values)
{
    if (tuning->rounds == 0)
        return;
    assert(node->tc == 0 && !node->int8);
    tuning->tensor = tuning->rounds;
    node->tc = gm_node_rounds(node, values) ? (uint8_t)tuning->rounds : 0;
}
