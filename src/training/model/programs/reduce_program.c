#include <assert.h>
#include <stdio.h>

#include "training/model/programs/train_programs.h"
#include "training/model/programs/tree_sum.h"

/* "loss", "count", then the parameters' gradients. */
struct slot {
    const char *name;
    struct gm_tensor_desc desc;
};

static struct slot slot_at(const struct gm_model *model, uint32_t index)
{
    const uint64_t one = 1;
    if (index == 0)
        return (struct slot){"loss", gm_tensor_desc_make(GM_DTYPE_F32, 1, &one)};
    if (index == 1)
        return (struct slot){"count", gm_tensor_desc_make(GM_DTYPE_U32, 1, &one)};
    return (struct slot){model->params[index - 2].name, model->params[index - 2].desc};
}

enum gm_status gm_train_reduce_program(const struct gm_model *model, uint32_t k,
                                       struct gm_program **out, struct gm_error *err)
{
    assert(k >= 1 && k <= GM_REDUCE_INPUTS_MAX);
    const uint32_t slot_count = 2 + model->param_count;
    struct gm_builder *builder = gm_builder_new();
    if (builder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory to build a program");
    gm_value first = GM_VALUE_NONE;
    for (uint32_t i = 0; i < k; i++) {
        for (uint32_t j = 0; j < slot_count; j++) {
            struct slot slot = slot_at(model, j);
            char name[GM_PROGRAM_NAME_MAX + 1];
            (void)snprintf(name, sizeof name, "%u.%s", i, slot.name);
            gm_value input = gm_builder_input(builder, GM_SOURCE_TENSOR, name, slot.desc);
            first = i == 0 && j == 0 ? input : first;
        }
    }
    for (uint32_t j = 0; j < slot_count && first != GM_VALUE_NONE; j++) {
        gm_value values[GM_REDUCE_INPUTS_MAX];
        for (uint32_t i = 0; i < k; i++)
            values[i] = first + i * slot_count + j; /* inputs are consecutive values */
        gm_builder_output(builder, slot_at(model, j).name, gm_tree_sum(builder, values, k));
    }
    return gm_builder_finish(builder, out, err);
}
