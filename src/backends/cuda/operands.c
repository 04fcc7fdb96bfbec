/* Products among the work of a program, and the copies in bf16 that they read. */
#include "backends/cuda/prepared.h"

unsigned long long gm_cuda_copy_at(const struct gm_cuda_prepared *p, gm_value value)
{
    return p->memory + p->values.values[value].copy_offset_bytes;
}

/* Rows of whole eights follow one another: they go as a single one. */
static void copy_add(struct gm_cuda_prepared *p, gm_value value)
{
    const struct gm_cuda_device *device = gm_cuda_prepared_device(p);
    const struct gm_tensor_desc *desc = &p->plan->program->values[value];
    uint64_t rows = gm_tensor_rows(desc);
    uint64_t cols = gm_tensor_cols(desc);
    uint64_t count = gm_cuda_eights(cols) / 8;
    uint64_t launch_rows = gm_cuda_eights(rows);
    if (cols % 8 == 0) {
        count *= launch_rows;
        launch_rows = 1;
        cols *= rows;
        rows = 1;
    }
    struct gm_cuda_launch *launch = gm_cuda_launch_begin(p);
    gm_cuda_launch_special(device, GM_CUDA_SPECIAL_to_bf16, count, launch_rows, launch);
    launch->params = &p->param_pointers[p->param_count];
    gm_cuda_param_add(p, (union gm_cuda_param){.u64 = count});
    gm_cuda_param_value(p, value);
    gm_cuda_param_add(p, (union gm_cuda_param){.address = gm_cuda_copy_at(p, value)});
    gm_cuda_param_add(p, (union gm_cuda_param){.u64 = rows});
    gm_cuda_param_add(p, (union gm_cuda_param){.u64 = cols});
    gm_cuda_launch_end(p, launch);
}

/* The value as it is in bf16. */
static void operand_add(struct gm_cuda_prepared *p, gm_value value)
{
    if (p->values.values[value].half)
        gm_cuda_param_value(p, value);
    else
        gm_cuda_param_add(p, (union gm_cuda_param){.address = gm_cuda_copy_at(p, value)});
}

void gm_cuda_product_add(struct gm_cuda_prepared *p, uint32_t node_index, uint32_t index)
{
    const struct gm_node *node = &p->plan->program->nodes[node_index];
    const bool half = p->values.values[node->output_first].half;
    for (uint32_t i = 0; i < node->input_count; i++) {
        const struct gm_cuda_value *value = &p->values.values[node->inputs[i]];
        bool again = i > 0 && node->inputs[i] == node->inputs[i - 1];
        if (value->copied && value->copy_node == node_index && !again && (i < 2 || half))
            copy_add(p, node->inputs[i]);
    }
    struct gm_cuda_work *work = &p->work[p->work_count++];
    *work = (struct gm_cuda_work){.library = true,
                                  .product = index,
                                  .operands = p->param_count,
                                  .bias = gm_cuda_product_has_bias(p->products, index)};
    operand_add(p, node->inputs[0]);
    operand_add(p, node->inputs[1]);
    gm_cuda_param_value(p, node->output_first);
    if (work->bias && half)
        operand_add(p, node->inputs[2]);
    else if (work->bias)
        gm_cuda_param_value(p, node->inputs[2]);
}
