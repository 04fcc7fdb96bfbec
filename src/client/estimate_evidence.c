/* What an audit of a segment's step costs its worker. */
#include "client/estimate_plan.h"

enum { DRAWS = 8 };

static enum gm_status draws_add(const struct gm_recipe *recipe, const struct gm_program *program,
                                bool sum, uint64_t samples, struct gm_estimate_audit *audit,
                                struct gm_error *err)
{
    const double weight = 1.0 / DRAWS / (sum ? gm_segment_sums_every(recipe) : 1);
    for (uint32_t i = 0; i < DRAWS; i++) {
        struct gm_challenge_token token =
            gm_audit_challenge(recipe, samples, sum, i % GM_SEGMENT_OUTPUTS_EVERY == 0);
        struct gm_evidence_cost cost;
        token.nonce[0] = (uint8_t)i;
        GM_TRY(gm_answer_cost(program, &token, &cost, err));
        audit->bytes += weight * (double)cost.size_bytes;
        audit->ms += weight * gm_speed_answer_ms(&cost);
    }
    return GM_OK;
}

enum gm_status gm_estimate_audit(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs, uint64_t samples,
                                 struct gm_estimate_audit *out, struct gm_error *err)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs own = gm_diloco_inner_programs(programs);
    *out = (struct gm_estimate_audit){0, 0};
    if (samples == 0 || !gm_segment_suits(&inner))
        return GM_OK;
    GM_TRY(draws_add(&inner, own.gradient, false, samples, out, err));
    return draws_add(&inner, own.update, true, samples, out, err);
}
