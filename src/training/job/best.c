#include "training/job/best.h"

#include <math.h>

#include "kernels/dialect.h"
#include "training/job/move.h"

bool gm_best_loss_diverged(uint32_t bits)
{
    const uint32_t exponent = 0x7f800000;
    return bits != GM_LOSS_UNKNOWN && (bits & exponent) == exponent;
}

bool gm_best_update_if_lower(struct gm_best *best, uint32_t step, float loss)
{
    if (step == 0 || !isfinite(loss) || (best->step != 0 && loss >= best->loss))
        return false;
    *best = (struct gm_best){step, loss};
    return true;
}

uint32_t gm_best_last_step(const struct gm_recipe *recipe, struct gm_best best)
{
    const uint64_t stop = best.step + (uint64_t)recipe->patience * recipe->evaluate_every;
    return recipe->patience != 0 && stop < recipe->step_count ? (uint32_t)stop : recipe->step_count;
}

uint32_t gm_best_loss_bits(struct gm_bytes curve, uint32_t step)
{
    if (step >= curve.size_bytes / GM_MOVE_POINT_BYTES)
        return GM_LOSS_UNKNOWN;
    return gm_load_u32(curve.data + (size_t)step * GM_MOVE_POINT_BYTES + sizeof(float));
}

float gm_best_loss(struct gm_bytes curve, uint32_t step)
{
    return gm_bits_f32(gm_best_loss_bits(curve, step));
}

struct gm_best gm_best_find(const struct gm_recipe *recipe, struct gm_bytes curve, uint32_t until)
{
    struct gm_best best = {0, NAN};
    for (uint64_t step = 0;
         recipe->evaluate_every != 0 && step < gm_best_last_step(recipe, best);) {
        step += recipe->evaluate_every;
        step = step < recipe->step_count ? step : recipe->step_count;
        if (step > until)
            break;
        (void)gm_best_update_if_lower(&best, (uint32_t)step, gm_best_loss(curve, (uint32_t)step));
    }
    return best;
}

bool gm_recipe_saves(const struct gm_recipe *recipe)
{
    return recipe->save_every != 0 || recipe->patience != 0;
}
