/* Schedules the rounds of federated learning.

   A site is a worker with a private dataset, and only that site can compute the dataset's shard. A
   job may have thousands of sites, so a site finds its tasks by binary search on the dataset's
   hash.

   A round begins only with a quorum: the threshold of secure aggregation, or else one site. Without
   a quorum the round would be lost, and still cost the sites their privacy budget. Once a round has
   begun, a trusted worker reports an empty contribution for a site that is 30 seconds late, or
   sooner if the site also missed its last task, so that the job goes on. */
#ifndef GM_BROKER_DEVICES_SITES_H
#define GM_BROKER_DEVICES_SITES_H

#include "roles/broker/state/state.h"

/* Builds the index of the job's datasets. The job's recipe must be loaded. */
enum gm_status gm_broker_sites_sort(struct gm_broker_job *job) GM_MUST_USE;

/* Whether tasks of this kind read a site's private data, so that nobody else can repeat them. */
static inline bool gm_broker_is_sites(const struct gm_broker_job *job, enum gm_task_kind kind)
{
    return job->recipe.site_count > 0 && kind == GM_TASK_GRADIENT;
}
/* Returns the index of the first task from `at` on that belongs to no site, or task_count. */
size_t gm_broker_sites_skip(const struct gm_broker_job *job, size_t at);

/* Whether the requesting slot has one of the job's datasets. */
bool gm_broker_slot_has_job_dataset(const struct gm_broker_job *job,
                                    const struct gm_broker_parked *request);
/* Whether the slot has one of the job's datasets, or is trusted and may report for a late site. */
bool gm_broker_slot_serves_site(const struct gm_broker *broker, const struct gm_broker_job *job,
                                const struct gm_broker_parked *request);
/* Returns a ready task for one of the slot's datasets or, to a trusted worker, the task of a late
   site. Returns NULL if there is none, or if the round awaits its quorum and the site has not
   declined. */
struct gm_broker_task *gm_broker_site_pick(const struct gm_broker *broker,
                                           const struct gm_broker_job *job,
                                           const struct gm_broker_parked *request);
/* Whether a waiting site is not admitted to the job, or such a site or every trusted worker lacks
   the job's version of secure aggregation. If so, `out` explains which. */
bool gm_broker_sites_left_out(const struct gm_broker *broker, const struct gm_broker_job *job,
                              char out[static GM_WIRE_TEXT_MAX]);
/* Marks the request's datasets as present, which may complete a quorum. */
void gm_broker_sites_heard(struct gm_broker *broker, const struct gm_broker_parked *request);
/* Counts the site that declined this lease as absent, so that the job waits and loses no rounds. */
void gm_broker_site_declined(const struct gm_broker *broker, struct gm_broker_job *job,
                             const struct gm_broker_lease *lease);
/* Marks the datasets of all waiting requests as present, and reviews each job's quorum. */
void gm_broker_sites_tick(struct gm_broker *broker);
/* Whether the next round awaits its quorum. If so, `out` names the absent sites. */
bool gm_broker_sites_awaited(const struct gm_broker_job *job, uint64_t mono_ms,
                             char out[static GM_WIRE_TEXT_MAX]);
/* Appends which sites decline the running job, and which have missed a round. */
void gm_broker_sites_missed(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX]);
/* Records that `key` has delivered a site's task. If the key is a trusted worker's, the site has
   missed the round. */
enum gm_status gm_broker_site_note(const struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_task_id task,
                                   const struct gm_key_public *key) GM_MUST_USE;

#endif
