/* Optimizers: element by element, from scalars that all elements share. */
#include "verification/proof/part/part.h"

/* The first `tensors` inputs have the shape of the parameter; scalars follow. */
static void part_update(struct gm_part *part, uint32_t tensors)
{
    for (uint32_t slot = 0; slot < tensors; slot++)
        gm_part_take(part, slot, part->wanted);
    for (uint32_t slot = tensors; slot < part->node->input_count; slot++)
        gm_part_take_whole(part, slot);
}

void gm_part_adamw(struct gm_part *part)
{
    part_update(part, 4);
}

void gm_part_sgd(struct gm_part *part)
{
    part_update(part, 3);
}

void gm_part_learning_rate(struct gm_part *part)
{
    gm_part_whole(part);
}

void gm_part_clip_factor(struct gm_part *part)
{
    gm_part_whole(part);
}

void gm_part_reciprocal_count(struct gm_part *part)
{
    gm_part_whole(part);
}
