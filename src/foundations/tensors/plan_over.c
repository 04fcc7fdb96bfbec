/* An optimizer's state is most of what a training step takes: written where it was read, it is
   there once instead of twice. */
#include "foundations/base/mem.h"
#include "foundations/tensors/plan.h"

/* Per value of the program. */
struct uses {
    uint32_t *reads; /* by operations and as outputs */
    /* 1 + the first output that names it, which is the one that is written; 0: none does. */
    uint32_t *named;
};

static void uses_count(const struct gm_program *program, struct uses *uses)
{
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t i = 0; i < node->input_count; i++)
            uses->reads[node->inputs[i]]++;
    }
    for (uint32_t j = program->output_count; j-- > 0;) {
        uses->reads[program->outputs[j].value]++;
        uses->named[program->outputs[j].value] = j + 1;
    }
}

/* The program's input whose place output j of an operation may take. */
static uint32_t input_under(const struct gm_program *program, const struct uses *uses,
                            const struct gm_node *node, uint32_t j)
{
    const struct gm_tensor_desc *descs = program->values;
    const uint32_t which = gm_op_find(node->op)->inplace[j];
    if (which == 0 || which > node->input_count)
        return GM_PLAN_NO_INPUT;
    const gm_value under = node->inputs[which - 1];
    const bool may =
        under < program->input_count && uses->reads[under] == 1 &&
        gm_tensor_size_bytes(&descs[under]) == gm_tensor_size_bytes(&descs[node->output_first + j]);
    return may ? under : GM_PLAN_NO_INPUT;
}

static void overwrites_find(const struct gm_program *program, const struct uses *uses,
                            uint32_t *over)
{
    for (uint32_t j = 0; j < program->output_count; j++)
        over[j] = GM_PLAN_NO_INPUT;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        for (uint32_t j = 0; j < gm_op_find(node->op)->output_count; j++) {
            uint32_t named = uses->named[node->output_first + j];
            if (named > 0)
                over[named - 1] = input_under(program, uses, node, j);
        }
    }
}

enum gm_status gm_plan_overwrites(const struct gm_program *program, uint32_t *over)
{
    struct uses uses = {gm_mem_new(program->value_count, sizeof(uint32_t)),
                        gm_mem_new(program->value_count, sizeof(uint32_t))};
    const bool there = uses.reads != NULL && uses.named != NULL;
    if (there) {
        uses_count(program, &uses);
        overwrites_find(program, &uses, over);
    }
    gm_mem_free(uses.reads);
    gm_mem_free(uses.named);
    return there ? GM_OK : GM_NO_MEMORY;
}
