/* The size of an audit's evidence, by the rules of broker/segment/query.c. */
#include "client/estimate.h"
#include "proof/answer_cost.h"

enum { DRAWS = 8, OUTPUTS_EVERY = 4, SUM_SAMPLES_TIMES = 2 };

static enum gm_status mean_find(const struct gm_program *program, bool sum, uint64_t samples,
                                double *out_bytes, struct gm_error *err)
{
    *out_bytes = 0;
    for (uint32_t i = 0; i < DRAWS; i++) {
        const struct gm_challenge_token token = {
            .kind = GM_CHALLENGE_TILES,
            .samples = sum ? SUM_SAMPLES_TIMES * samples : samples,
            .draw = sum                      ? GM_CHALLENGE_BY_COST
                    : i % OUTPUTS_EVERY == 0 ? GM_CHALLENGE_BY_OUTPUTS
                                             : GM_CHALLENGE_BY_TRAIL,
            .nonce = {(uint8_t)i}};
        struct gm_evidence_cost cost;
        GM_TRY(gm_answer_cost(program, &token, &cost, err));
        *out_bytes += (double)cost.size_bytes / DRAWS;
    }
    return GM_OK;
}

enum gm_status gm_estimate_audit(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs, uint64_t audit_samples,
                                 double *out_bytes, struct gm_error *err)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs own = gm_diloco_inner_programs(programs);
    const uint64_t least = (audit_samples + 1) / 2;
    const uint64_t samples = recipe->audit_samples > least ? recipe->audit_samples : least;
    double update_bytes;
    *out_bytes = 0;
    if (audit_samples == 0)
        return GM_OK;
    GM_TRY(mean_find(own.gradient, false, samples, out_bytes, err));
    GM_TRY(mean_find(own.update, true, samples, &update_bytes, err));
    *out_bytes += update_bytes / gm_segment_sums_every(&inner);
    return GM_OK;
}
