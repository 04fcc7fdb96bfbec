/* A job's status as the library reports it. All of these give NULL without memory. */
#ifndef GM_BUYER_JOB_JSON_H
#define GM_BUYER_JOB_JSON_H

#include "call/json.h"
#include "client/market.h"

json_t *gm_text_json(const char *text);
json_t *gm_credits_json(uint64_t nano); /* a decimal string */
json_t *gm_loss_json(float loss);       /* null unless it is finite */

json_t *gm_job_view_json(const struct gm_job_view *view);
/* Adds the job's budget and cost, as far as it has them, and returns the object. */
json_t *gm_job_money_add(json_t *object, const struct gm_job_view *view);
/* The same with `replicas` and `inner_steps`, which only a DiLoCo job has. */
json_t *gm_job_rounds_add(json_t *object, const struct gm_job_view *view);
/* The same with what client/assurance.h says, as figures and as text. */
json_t *gm_job_assurance_add(json_t *object, const struct gm_job_view *view);
/* Adds the share of the work that audits cannot reach. It takes the object, and frees it on
 * failure. */
json_t *gm_unreached_add(json_t *object, const struct gm_unreached *unreached);

#endif
