/* Sets how closely a worker's segments (runs of consecutive training steps) are audited. `trust` is
   the verified work of the worker's key, counted in shards of the job. segment/segment.h picks the
   audited steps at these rates. See docs/internals/segments.md. */
#ifndef GM_RULES_AUDIT_H
#define GM_RULES_AUDIT_H

#include "training/job/recipe.h"
#include "verification/proof/audit/audit_reach.h"

#define GM_AUDIT_SAMPLES_DEFAULT 8 /* the default of the broker's --audit-samples */

enum {
    /* Every step of a new key is audited until it has verified work of this many shards. */
    GM_AUDIT_PROBATION = 4,
    /* Up to a tenth of a job's budget may go into replaying the shards of new keys. */
    GM_AUDIT_NEWCOMERS_PART = 10,
    /* Up to this share of a job's work may be too expensive to audit before extra replays are
       needed. */
    GM_AUDIT_UNREACHED_PPM_MAX = 50000,
};

/* Returns the minimum probability that a step is audited, given the time of a step and that of
   uploading an audit's evidence. Either time is 0 if it is unknown. */
uint32_t gm_audit_rate_ppm(double step_ms, double evidence_upload_ms);
/* Returns the most steps that a provider's worker with this trust gets in one segment. */
uint64_t gm_audit_segment_steps_max(uint64_t trust);
/* Returns the probability that step `index` of a segment, counted from 0, is audited if all steps
   cost the same. */
double gm_audit_chance(uint32_t index, uint32_t rate_ppm);
/* An audit reruns its step from the newest state that the worker has copied to host memory. Returns
   the number of steps between such copies that wastes the least device time. */
uint32_t gm_audit_state_copy_interval(double chance, double step_ms, double copy_ms);
/* Returns the expected number of audits in a segment whose steps all cost the same. */
double gm_audit_expected_count(uint32_t steps, uint32_t rate_ppm);

/* Returns how many tiles an audit of a shard checks. `samples` is the broker's --audit-samples. */
uint64_t gm_audit_shard_samples(const struct gm_recipe *recipe, uint64_t samples);
/* Returns the challenge for one task of an audited step. `sum` is true for any task but a gradient
   or an evaluation. The caller adds the nonce. */
struct gm_challenge_token gm_audit_challenge(const struct gm_recipe *recipe, uint64_t samples,
                                             bool sum, bool of_outputs);

/* ---- work that audits cannot reach ---- */

/* Estimates the share of the job's work that audits cannot check. It is that of the gradient tasks,
   or of a fed job's rollout tasks if theirs is larger. Each program usually takes a tenth of a
   second, and at most a second or two. */
enum gm_status gm_audit_job_unreached(const struct gm_recipe *recipe,
                                      const struct gm_recipe_programs *programs,
                                      struct gm_audit_unreached *out,
                                      struct gm_error *err) GM_MUST_USE;
/* Returns the share of results that must be replayed before they are paid, if audits cannot check
   `unreached_ppm` of the work. */
uint32_t gm_audit_owed_ppm(uint32_t unreached_ppm);
/* Returns a shallow copy of the recipe with `owed_ppm` added to its replay rate, for estimates of
   cost and time. */
struct gm_recipe gm_audit_recipe_owing(const struct gm_recipe *recipe, uint32_t owed_ppm);

#endif
