/* Estimates the bytes and time that answering an audit costs a worker, by sampling random
   challenges. */
#include "roles/client/estimate_plan.h"
#include "verification/proof/audit/audit.h"

/* The number of challenges sampled. A shard's audit opens more tiles and varies less, so it needs
   fewer. */
enum { DRAWS = 8, SHARD_DRAWS = 2 };

/* Records GM_LIMIT in `audit` and turns it into GM_OK. An audit that exceeds the limits is not an
   error, but simply has no answer to count. */
static enum gm_status audit_limit_record(enum gm_status status, struct gm_estimate_audit *audit)
{
    audit->limited |= status == GM_LIMIT;
    return status == GM_LIMIT ? GM_OK : status;
}

static enum gm_status segment_audit_cost_add(const struct gm_recipe *recipe,
                                             const struct gm_program *program, bool sum,
                                             uint64_t samples, struct gm_estimate_audit *audit,
                                             struct gm_error *err)
{
    const double weight = 1.0 / DRAWS / (sum ? gm_segment_update_audit_interval(recipe) : 1);
    for (uint32_t i = 0; i < DRAWS; i++) {
        struct gm_challenge_token token =
            gm_audit_challenge(recipe, samples, sum, i % GM_SEGMENT_OUTPUTS_EVERY == 0);
        struct gm_evidence_cost cost;
        token.nonce[0] = (uint8_t)i;
        GM_TRY(audit_limit_record(gm_answer_cost(program, &token, &cost, err), audit));
        audit->bytes += weight * (double)cost.size_bytes;
        audit->ms += weight * gm_speed_audit_answer_ms(&cost);
    }
    return GM_OK;
}

static enum gm_status shard_audit_cost_add(const struct gm_recipe *recipe,
                                           const struct gm_program *program, uint64_t samples,
                                           struct gm_estimate_audit *audit, struct gm_error *err)
{
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    struct gm_challenge_token token = {.kind = GM_CHALLENGE_TILES,
                                       .samples = gm_audit_shard_samples(recipe, samples),
                                       .draw = GM_CHALLENGE_NEWEST};
    const struct gm_audit_case asked = {
        .program = program, .task = &task, .attestation = &attestation, .challenge = &token};
    for (; token.nonce[0] < SHARD_DRAWS; token.nonce[0]++) {
        uint64_t size_bytes = 0;
        GM_TRY(audit_limit_record(gm_audit_answer_size(&asked, &size_bytes, err), audit));
        audit->shard_bytes += (double)size_bytes / SHARD_DRAWS;
    }
    return GM_OK;
}

enum gm_status gm_estimate_audit_costs(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs, uint64_t samples,
                                       struct gm_estimate_audit *out, struct gm_error *err)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs own = gm_diloco_inner_programs(programs);
    *out = (struct gm_estimate_audit){0};
    if (samples != 0 && gm_profile_is_exact(recipe->profile))
        GM_TRY(gm_audit_job_unreached(recipe, programs, &out->unreached, err));
    if (samples == 0 || !gm_segment_suits(&inner))
        return GM_OK;
    if (!gm_diloco_is_outer(recipe))
        GM_TRY(shard_audit_cost_add(recipe, programs->gradient, samples, out, err));
    GM_TRY(segment_audit_cost_add(&inner, own.gradient, false, samples, out, err));
    return segment_audit_cost_add(&inner, own.update, true, samples, out, err);
}
