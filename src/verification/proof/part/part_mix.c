/* mix: element by element, with a random word that depends on the element's index. */
#include "kernels/num/mix.h"
#include "kernels/num/philox.h"
#include "verification/proof/part/part.h"

static void compute(const struct gm_part *part, void *const *slots, void *out)
{
    const struct gm_region *wanted = &part->wanted;
    const uint32_t *seed = slots[1];
    const float *x = slots[0];
    float *y = out;
    uint64_t cols = gm_tensor_cols(&part->outputs[0]);
    for (uint64_t r = 0; r < wanted->row_count; r++) {
        uint64_t first = (wanted->row_first + r) * cols + wanted->col_first;
        for (uint64_t c = 0; c < wanted->col_count; c++) {
            uint64_t at = r * wanted->col_count + c;
            uint64_t i = first + c;
            struct gm_philox random =
                gm_philox((uint64_t)seed[1] << 32 | seed[0], part->node->attrs[0], i / 4);
            y[at] = gm_mix(x[at], random.word[i % 4]);
        }
    }
}

void gm_part_mix(struct gm_part *part)
{
    gm_part_take(part, 0, part->wanted);
    gm_part_take_whole(part, 1);
    part->flops = 16 * part->wanted.row_count * part->wanted.col_count;
    part->compute = compute;
}
