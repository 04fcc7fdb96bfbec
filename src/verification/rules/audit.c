#include "verification/rules/audit.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "training/job/feed.h"
#include "verification/segment/segment.h"

enum {
    RATE_PPM = 5000, /* the usual minimum probability that a step is audited */
    /* The minimum drops as far as this if the audits' evidence would overload the uplink. */
    RATE_PPM_MIN = 2000,
    EVIDENCE_PART = 3, /* Evidence should take at most a third of the uplink. */
    /* A key may get this many steps per segment for each shard of its verified work. */
    TRUSTED_STEPS = 256,
    /* Updates and reductions get this many times the usual samples, since their tiles are cheap to
       check and one task stands for the whole training state. */
    SUM_SAMPLES_TIMES = 2,
    /* The state is copied at least this often, in steps, because the next commit waits while an
       audit reruns steps. */
    COPY_EVERY_MAX = 4,
};

uint32_t gm_audit_rate_ppm(double step_ms, double evidence_upload_ms)
{
    if (step_ms == 0 || evidence_upload_ms == 0)
        return RATE_PPM;
    return (uint32_t)fmin(
        fmax(GM_PPM * step_ms / (EVIDENCE_PART * evidence_upload_ms), RATE_PPM_MIN), RATE_PPM);
}

uint64_t gm_audit_segment_steps_max(uint64_t trust)
{
    return trust < GM_AUDIT_PROBATION ? GM_AUDIT_PROBATION - trust
                                      : gm_u64_min(trust, GM_SEGMENT_STEPS_MAX) * TRUSTED_STEPS;
}

/* With a copy every k steps, a step costs copy / k + chance * step * (k - 1) / 2 on average. */
uint32_t gm_audit_state_copy_interval(double chance, double step_ms, double copy_ms)
{
    return step_ms <= 0
               ? 1
               : (uint32_t)fmin(fmax(sqrt(2 * copy_ms / (chance * step_ms)), 1), COPY_EVERY_MAX);
}

double gm_audit_chance(uint32_t index, uint32_t rate_ppm)
{
    return fmin(1, fmax((double)GM_SEGMENT_STAKE_PPM / (index + 1), rate_ppm) / GM_PPM);
}

double gm_audit_expected_count(uint32_t steps, uint32_t rate_ppm)
{
    double sum_ppm = 0;
    uint32_t step = 1;
    for (; step <= steps && GM_SEGMENT_STAKE_PPM / step > rate_ppm; step++)
        sum_ppm += fmin(GM_PPM, (double)GM_SEGMENT_STAKE_PPM / step);
    return (sum_ppm + (double)(steps + 1 - step) * rate_ppm) / GM_PPM;
}

/* A new key gets no more samples than others, because each of its results is recomputed in full
   before it is accepted, which finds whatever more tiles could. */
uint64_t gm_audit_shard_samples(const struct gm_recipe *recipe, uint64_t samples)
{
    return gm_u64_min(gm_u64_max(recipe->audit_samples, samples), GM_AUDIT_SAMPLES_MAX);
}

struct gm_challenge_token gm_audit_challenge(const struct gm_recipe *recipe, uint64_t samples,
                                             bool sum, bool of_outputs)
{
    /* A segment's audit takes half the samples of a shard's, since each tile stops the device for a
       long time, and one is enough to make skipping work unprofitable. */
    const uint64_t tiles = gm_u64_max(recipe->audit_samples, (samples + 1) / 2);
    const enum gm_challenge_draw draw = sum          ? GM_CHALLENGE_BY_COST
                                        : of_outputs ? GM_CHALLENGE_BY_OUTPUTS
                                                     : GM_CHALLENGE_BY_TRAIL;
    return (struct gm_challenge_token){.kind = GM_CHALLENGE_TILES,
                                       .samples = sum ? SUM_SAMPLES_TIMES * tiles : tiles,
                                       .draw = gm_challenge_draw_make(draw, true)};
}

/* Only a fed job's evaluation program is examined, since it generates rollouts. In other jobs, an
   evaluation just repeats the forward pass of the gradient program. */
enum gm_status gm_audit_job_unreached(const struct gm_recipe *recipe,
                                      const struct gm_recipe_programs *programs,
                                      struct gm_audit_unreached *out, struct gm_error *err)
{
    enum { PAID = 3 };
    const struct gm_program *const paid[PAID] = {programs->gradient, programs->second,
                                                 recipe->fed ? programs->evaluate : NULL};
    *out = (struct gm_audit_unreached){0};
    for (size_t i = 0; i < PAID; i++) {
        struct gm_audit_unreached own;
        if (paid[i] == NULL)
            continue;
        GM_TRY(gm_audit_unreached_share_estimate(paid[i], &own, err));
        out->ppm = (uint32_t)gm_u64_max(out->ppm, own.ppm);
    }
    return GM_OK;
}

/* Cheating on work that audits cannot check saves at most that share of a result's pay, and a
   replay that finds it forfeits all of the pay. Generating text with a cheaper model has the same
   trade-off, so the replay rate against that is reused. */
uint32_t gm_audit_owed_ppm(uint32_t unreached_ppm)
{
    return unreached_ppm > GM_AUDIT_UNREACHED_PPM_MAX ? gm_feed_replay_ppm(unreached_ppm, GM_PPM)
                                                      : 0;
}

struct gm_recipe gm_audit_recipe_owing(const struct gm_recipe *recipe, uint32_t owed_ppm)
{
    struct gm_recipe owing = *recipe;
    owing.replay_ppm = (uint32_t)gm_u64_min(recipe->replay_ppm + owed_ppm, GM_PPM);
    return owing;
}
