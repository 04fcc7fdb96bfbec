/* Scheduling of federated learning: which task belongs to which site, and which sites a round waits
   for. A job may have thousands, so a site finds its own without looking through them. */
#ifndef GM_BROKER_DEVICES_SITES_H
#define GM_BROKER_DEVICES_SITES_H

#include "broker/state/state.h"

/* Once the job's recipe is there. */
enum gm_status gm_broker_sites_sort(struct gm_broker_job *job) GM_MUST_USE;

/* Only a site can do it, and nobody again. */
static inline bool gm_broker_is_sites(const struct gm_broker_job *job, enum gm_task_kind kind)
{
    return job->recipe.site_count > 0 && kind == GM_TASK_GRADIENT;
}
/* The place of the job's first task from `at` on that is no site's; task_count: there is none. */
size_t gm_broker_sites_skip(const struct gm_broker_job *job, size_t at);

/* Whether some of the job's data is where the slot is. */
bool gm_broker_site_named(const struct gm_broker_job *job, const struct gm_broker_parked *request);
/* The same; or it is a trusted worker's, and a site has not come for long: then a trusted worker
 * says that it gave nothing, and the job goes on. */
bool gm_broker_at_site(const struct gm_broker *broker, const struct gm_broker_job *job,
                       const struct gm_broker_parked *request);
/* The first such task that is ready, or NULL. */
struct gm_broker_task *gm_broker_site_pick(const struct gm_broker *broker,
                                           const struct gm_broker_job *job,
                                           const struct gm_broker_parked *request);
/* Whether a site or a trusted worker asks for work with a release that lacks the job's version of
   secure aggregation, or a site that the job does not admit; then `out` says so. */
bool gm_broker_sites_left_out(const struct gm_broker *broker, const struct gm_broker_job *job,
                              char out[static GM_WIRE_TEXT_MAX]);
/* A round begins only when enough sites are there, or it would be lost and cost the others their
   privacy budget. These two note who is. */
void gm_broker_sites_heard(struct gm_broker *broker, const struct gm_broker_parked *request);
void gm_broker_sites_tick(struct gm_broker *broker);
/* Whether the next round waits for that; then `out` names the absent sites. */
bool gm_broker_sites_awaited(const struct gm_broker_job *job, uint64_t mono_ms,
                             char out[static GM_WIRE_TEXT_MAX]);
/* Appends which sites have missed a round, if any has. */
void gm_broker_sites_missed(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX]);
/* The shard's result has come, or a trusted worker's report in its place. */
enum gm_status gm_broker_site_note(const struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_task_id task,
                                   const struct gm_key_public *key) GM_MUST_USE;

#endif
