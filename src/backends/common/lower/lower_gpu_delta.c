/* The delta rule on GPUs, for heads of 128 by 128 (kernels/groups/delta.cl). */
#include "backends/common/lower/lower_delta.h"
#include "backends/common/lower/lower_gpu.h"

enum { HEAD_DIM = 128 };

bool gm_lower_gpu_delta_rule(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const struct gm_delta z = gm_delta_dims_get(l->node, l->inputs);
    const uint64_t batch = l->inputs[0]->dims[0];
    (void)tuning;
    if (z.key_dim != HEAD_DIM || z.value_dim != HEAD_DIM)
        return false;
    if (l->node->op == GM_OP_DELTA_RULE)
        gm_lower_launch(l, GM_KERNEL_delta_rule_128, z.heads, batch);
    else if (l->node->op == GM_OP_DELTA_RULE_GRAD_V)
        gm_lower_launch(l, GM_KERNEL_delta_rule_grad_v_128, z.heads, batch);
    else
        gm_lower_launch(l, GM_KERNEL_delta_rule_grad_qk_128, z.key_heads,
                        batch * gm_delta_chunk_count(z));
    gm_lower_delta_args(l);
    return true;
}
