/* A job's status as the JSON that the library reports. All functions return NULL if memory runs
   out. */
#ifndef GM_BUYING_JOB_JSON_H
#define GM_BUYING_JOB_JSON_H

#include "features/call/json.h"
#include "roles/client/market.h"

json_t *gm_text_json(const char *text);
json_t *gm_credits_json(uint64_t nano); /* Returns the credits as a decimal string. */
json_t *gm_loss_json(float loss);       /* Returns JSON null unless the loss is finite. */

json_t *gm_job_view_json(const struct gm_job_view *view);
/* Adds the job's budget and cost, if it has them, and returns the object. */
json_t *gm_job_budget_fields_add(json_t *object, const struct gm_job_view *view);
/* Adds `replicas` and `inner_steps` for a DiLoCo job, and returns the object. */
json_t *gm_job_rounds_add(json_t *object, const struct gm_job_view *view);
/* Adds how well the job was verified (client/assurance.h), as numbers and as text, and returns the
   object. */
json_t *gm_job_assurance_add(json_t *object, const struct gm_job_view *view);
/* Adds the share of the work that audits cannot check, and returns the object. On failure it frees
   the object and returns NULL. */
json_t *gm_unreached_json_add(json_t *object, const struct gm_unreached *unreached);

#endif
