#include "broker/state/vouch.h"

#include "broker/state/members.h"
#include "broker/state/segment/second_runs.h"
#include "broker/state/table.h"

/* A buyer who names a second key wants that key's word on each step, and not the operator's. */
bool gm_broker_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    if (gm_broker_is_house(broker, key))
        return true;
    const struct gm_broker_member *member = gm_broker_member_find(broker, key);
    const bool vouched = job->segments.second.choice == GM_SECOND_NAMED
                             ? gm_broker_is_named_second(job, key)
                             : member != NULL && member->vouched && !member->banned;
    const struct gm_broker_worker *worker = vouched ? gm_broker_worker_find(broker, key) : NULL;
    return vouched && (worker == NULL || !worker->banned);
}

bool gm_broker_needs_twin(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key)
{
    return gm_recipe_has_twins(&job->recipe) && gm_profile_is_exact(job->recipe.profile) &&
           !gm_broker_is_vouched(broker, job, key);
}

bool gm_broker_run_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_broker_segment *segment)
{
    return segment->second != GM_BROKER_SECOND_REQUIRED &&
           gm_broker_is_vouched(broker, job, &segment->lease->key);
}
