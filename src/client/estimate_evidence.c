/* The size of an audit's evidence. */
#include "client/estimate.h"
#include "proof/answer_cost.h"
#include "rules/audit.h"

enum { DRAWS = 8 };

static enum gm_status mean_find(const struct gm_recipe *recipe, const struct gm_program *program,
                                bool sum, uint64_t samples, double *out_bytes, struct gm_error *err)
{
    *out_bytes = 0;
    for (uint32_t i = 0; i < DRAWS; i++) {
        struct gm_challenge_token token =
            gm_audit_challenge(recipe, samples, sum, i % GM_SEGMENT_OUTPUTS_EVERY == 0);
        token.nonce[0] = (uint8_t)i;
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
    double update_bytes;
    *out_bytes = 0;
    if (audit_samples == 0)
        return GM_OK;
    GM_TRY(mean_find(recipe, own.gradient, false, audit_samples, out_bytes, err));
    GM_TRY(mean_find(recipe, own.update, true, audit_samples, &update_bytes, err));
    *out_bytes += update_bytes / gm_segment_sums_every(&inner);
    return GM_OK;
}
