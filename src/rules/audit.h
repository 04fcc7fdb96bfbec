/* How closely a key's segments are audited (docs/internals/segments.md). `trust` is the key's
   verified work, in shards of the job. segment/segment.h draws the audits at these rates. */
#ifndef GM_RULES_AUDIT_H
#define GM_RULES_AUDIT_H

#include "job/recipe.h"
#include "proof/audit/audit_reach.h"

#define GM_AUDIT_SAMPLES_DEFAULT 8 /* the operator's --audit-samples */

enum {
    GM_AUDIT_PROBATION = 4,       /* every step of a new key is audited, until it has this trust */
    GM_AUDIT_NEWCOMERS_PART = 10, /* of a budget may go into replays of new keys' shards */
    GM_AUDIT_UNREACHED_PPM_MAX = 50000, /* of the work may escape audits without further replays */
};

/* The least chance that a step is audited. Each time is 0 where it is unknown. */
uint32_t gm_audit_rate_ppm(double step_ms, double evidence_upload_ms);
/* The most steps of a provider's segment. */
uint64_t gm_audit_steps_max(uint64_t trust);
/* Of a segment's step, counted from 0, among steps of equal cost. */
double gm_audit_chance(uint32_t index, uint32_t rate_ppm);
/* An audit runs its step again from the newest state that the worker has copied to the host. This
   is the number of steps between copies that keeps the device waiting least. */
uint32_t gm_audit_copy_every(double chance, double step_ms, double copy_ms);
/* The expected audits of a segment whose steps cost the same. */
double gm_audit_expected(uint32_t steps, uint32_t rate_ppm);

/* The tiles that an audit of a shard opens, where `samples` is the operator's --audit-samples. */
uint64_t gm_audit_shard_samples(const struct gm_recipe *recipe, uint64_t samples);
/* What an audit in a segment asks about one task. A `sum` is any task but a gradient or an
 * evaluation; The caller adds the nonce. */
struct gm_challenge_token gm_audit_challenge(const struct gm_recipe *recipe, uint64_t samples,
                                             bool sum, bool of_outputs, bool bounded);

/* ---- work that audits cannot reach ---- */

/* Of the job's gradients, or of a fed job's rollout tasks if theirs is larger. That takes up to a
   second or two for each of these programs, and mostly a tenth. */
enum gm_status gm_audit_job_unreached(const struct gm_recipe *recipe,
                                      const struct gm_recipe_programs *programs,
                                      struct gm_audit_unreached *out,
                                      struct gm_error *err) GM_MUST_USE;
/* The share of results that are owed a replay before they are paid. */
uint32_t gm_audit_owed_ppm(uint32_t unreached_ppm);
/* A shallow copy with those replays among its own, for estimates of cost and time. */
struct gm_recipe gm_audit_recipe_owing(const struct gm_recipe *recipe, uint32_t owed_ppm);

#endif
