/* These rules recompute sampled tokens for an audit. Each token needs its whole row of logits. */
#include "verification/proof/part/part.h"

enum { X, DRAWS, TOKENS_SLOT, COPIES_SLOT };
enum { TOKENS_LAUNCH = 2 };

void gm_part_sample(struct gm_part *part)
{
    const struct gm_region *w = &part->wanted;
    const bool of_tokens = part->output == 0;
    const uint64_t first = of_tokens ? w->col_first : w->row_first;
    const uint64_t count = of_tokens ? w->col_count : w->row_count;
    if (of_tokens && part->known[COPIES_SLOT]) {
        gm_part_shape(part, X, 2, (uint64_t[]){count, 1});
        gm_part_shape(part, DRAWS, 2, (uint64_t[]){count, 2});
        gm_part_operand(part, COPIES_SLOT, gm_part_rows(first, count, 1), 0, 0);
        gm_part_run(part, TOKENS_LAUNCH, 0, count, 0, 1);
        return;
    }
    gm_part_take(part, X, gm_part_rows(first, count, gm_tensor_cols(part->inputs[X])));
    gm_part_take(part, DRAWS, gm_part_rows(first, count, 2));
    part->at_col = of_tokens ? 0 : w->col_first;
}

/* The whole operation is recomputed, since its operands are only a few words for each token. */
void gm_part_answer_rows(struct gm_part *part)
{
    gm_part_whole(part);
}
