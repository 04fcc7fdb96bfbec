#include "traffic.h"

#include <stdlib.h>

#include "backend/lower_gpu.h"
#include "backends/cuda/fuse.h"
#include "kernels/num/dot.h"

enum { HASH_BYTES = 32 }; /* of a chunk of 16 by 16 elements */

struct launch {
    const struct gm_program *program;
    const struct gm_node *node;
    const struct gm_step *step;
    const struct gm_step_arg *args;
};

static uint64_t size_of(const struct launch *l, uint32_t arg)
{
    return l->args[arg].kind == GM_STEP_VALUE
               ? gm_cuda_fused_size_bytes(l->program, l->args[arg].number)
               : 0;
}

/* Every tensor among the arguments from `first` on is read or written whole, once. What such
   kernels keep in scratch memory is small beside that. */
static uint64_t whole_bytes(const struct launch *l, uint32_t first)
{
    uint64_t bytes = 0;
    for (uint32_t i = first; i < l->step->arg_count; i++) {
        bool again = false;
        for (uint32_t j = first; j < i; j++)
            again = again ||
                    (l->args[j].kind == GM_STEP_VALUE && l->args[j].number == l->args[i].number);
        bytes += again ? 0 : size_of(l, i);
    }
    return bytes;
}

static uint64_t operand_bytes(uint64_t rows, uint64_t cols)
{
    return 4 * rows * gm_lower_gpu_words(cols);
}

static uint64_t product_bytes(const struct launch *l)
{
    enum { ADDEND = 3, Y, COPY, HASHES };
    enum { TURNED_LEFT = 4, TURNED_RIGHT = 8, PADDING = 16 };
    const struct gm_step_arg *shape = l->args + l->step->arg_count - 6;
    const uint64_t m = shape[0].number, n = shape[1].number, flags = shape[3].number;
    const uint64_t segments = shape[4].number, matrices = segments > 0 ? 1 : l->step->rows;
    uint64_t terms = 2 * shape[2].number - flags / PADDING;
    if (segments > 0) {
        terms -= shape[5].number * GM_DOT_SEGMENT;
        terms = terms < segments * GM_DOT_SEGMENT ? terms : segments * GM_DOT_SEGMENT;
    }
    const bool totals_in_y = segments == 0 && terms > GM_DOT_SEGMENT &&
                             l->step->kernel != GM_KERNEL_tensor_matmul_warpgroups;
    const uint64_t a = flags & TURNED_LEFT ? operand_bytes(terms, m) : operand_bytes(m, terms);
    const uint64_t b = flags & TURNED_RIGHT ? operand_bytes(terms, n) : operand_bytes(n, terms);
    const bool has_y = l->args[Y].kind != GM_STEP_U64;
    return matrices * (a + b) + 4 * l->step->rows * m * n * (has_y + totals_in_y) +
           size_of(l, ADDEND) + size_of(l, COPY) +
           (l->args[HASHES].kind == GM_STEP_U64 ? 0
                                                : HASH_BYTES * ((m + 15) / 16) * ((n + 15) / 16));
}

/* In elements of q and of k; the gradients of k and v are written for each head of q. */
static uint64_t attention_bytes(const struct launch *l, uint64_t per_q, uint64_t per_k,
                                uint64_t per_row)
{
    const struct gm_tensor_desc *q = &l->program->values[l->node->inputs[0]];
    return per_q * gm_tensor_count(q) +
           per_k * gm_tensor_count(&l->program->values[l->node->inputs[1]]) +
           per_row * gm_tensor_rows(q) * l->node->attrs[0];
}

static uint64_t bytes_of(const struct launch *l)
{
    const struct gm_step_arg *a = l->args;
    const uint64_t items = l->step->count * l->step->rows;
    switch (l->step->kernel) {
    case GM_KERNEL_tensor_operand:
        return l->step->rows *
               (4 * a[2].number * a[6].number + operand_bytes(a[2].number, a[6].number));
    case GM_KERNEL_tensor_weights:
        return size_of(l, 0) + operand_bytes(a[2].number, a[3].number);
    case GM_KERNEL_tensor_map: /* which may read and write some columns only */
    case GM_KERNEL_tensor_map_sums:
        return 4 * a[7].number * a[8].number + whole_bytes(l, 1) * a[8].number / a[11].number;
    case GM_KERNEL_tensor_matmul_128:
    case GM_KERNEL_tensor_matmul_64:
    case GM_KERNEL_tensor_matmul_warpgroups:
        return product_bytes(l);
    case GM_KERNEL_tensor_chunks_tree:
        return HASH_BYTES * a[3].number;
    case GM_KERNEL_matmul_totals:
        return 4 * a[3].number * (a[5].number + 2 - a[6].number % 2);
    case GM_KERNEL_widen:
        return 4 * items +
               items * size_of(l, 0) / gm_tensor_count(&l->program->values[a[0].number]);
    case GM_KERNEL_copy_cols:
    case GM_KERNEL_copy_words:
    case GM_KERNEL_embedding:
        return 8 * items;
    case GM_KERNEL_tensor_attention:
    case GM_KERNEL_tensor_attention_128:
    case GM_KERNEL_tensor_attention_256:
        return attention_bytes(l, 2, 4, 8) + size_of(l, 5) + size_of(l, 6);
    case GM_KERNEL_tensor_attention_grad_q:
    case GM_KERNEL_tensor_attention_grad_q_128:
    case GM_KERNEL_tensor_attention_grad_q_256:
        return attention_bytes(l, 8, 4, 12);
    case GM_KERNEL_tensor_attention_grad_kv:
    case GM_KERNEL_tensor_attention_grad_kv_128:
    case GM_KERNEL_tensor_attention_grad_kv_256:
        return attention_bytes(l, 12, 4, 12);
    case GM_KERNEL_attention_tile_heads:
        return attention_bytes(l, 4, 4, 0);
    default:
        return whole_bytes(l, 0);
    }
}

struct traffic traffic_of(const struct gm_plan *plan, const struct gm_tuning *tuning)
{
    struct gm_steps steps;
    struct gm_cuda_fused fused;
    if (gm_steps_init(&steps, plan, tuning, false, NULL) != GM_OK ||
        gm_cuda_fuse(&steps, &fused, NULL) != GM_OK)
        abort();
    struct traffic traffic = {.launches = steps.count,
                              .memory_bytes =
                                  steps.scratch_bytes +
                                  (fused.offsets != NULL ? fused.arena_bytes : plan->arena_bytes)};
    for (const struct gm_step *step = steps.steps; step < steps.steps + steps.count; step++)
        traffic.bytes += bytes_of(&(struct launch){plan->program, &plan->program->nodes[step->node],
                                                   step, &steps.args[step->arg_first]});
    for (uint32_t j = 0; j < plan->task->output_count; j++) { /* each is searched for NaN */
        const struct gm_tensor_desc *desc = &plan->task->values[plan->task->outputs[j].value];
        traffic.launches += desc->dtype == GM_DTYPE_F32;
        traffic.bytes += desc->dtype == GM_DTYPE_F32 ? gm_tensor_size_bytes(desc) : 0;
    }
    gm_cuda_fused_fini(&fused);
    gm_steps_fini(&steps);
    return traffic;
}
