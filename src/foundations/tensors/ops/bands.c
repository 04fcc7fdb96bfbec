/* The operations of op_plan.def. The code that inserts them sets their shapes, and they are not
   billed. */
#include "foundations/tensors/ops/rules.h"

static uint64_t no_flops(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    (void)call;
    (void)outputs;
    return 0;
}

#define GM_OP(number, NAME, op_name)                                                               \
    const struct gm_op_desc gm_op_desc_##op_name = {.op = GM_OP_##NAME,                            \
                                                    .name = #op_name,                              \
                                                    .output_count = 1,                             \
                                                    .planned = true,                               \
                                                    .flops = no_flops};
#include "foundations/tensors/op_plan.def"
#undef GM_OP
