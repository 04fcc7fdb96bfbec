#include "roles/broker/jobs/unanswered.h"

#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

bool gm_broker_unanswered_task(const struct gm_broker *broker, const struct gm_hash *task)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        if (gm_broker_unanswered(broker->leases[i]) &&
            gm_hash_equal(&broker->leases[i]->task_name, task))
            return true;
    }
    return false;
}

enum gm_status gm_broker_unanswered_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                          struct gm_broker_lease *lease)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    /* A key with nothing to lose is skipped, or free new keys could keep the trusted workers
       busy. */
    if (worker == NULL || worker->banned ||
        (worker->verified_flops == 0 && gm_broker_escrow_held(&worker->escrow) == 0))
        return GM_OK;
    gm_broker_mark_set(&lease->mark);
    return gm_broker_task_inputs(job, lease->task, &lease->inputs);
}

void gm_broker_unanswered_end(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    gm_broker_text_fini(&lease->inputs);
    lease->counted = false;
    lease->doubted = false;
    gm_broker_mark_set(&lease->mark);
    broker->out->sweep = true;
}

enum gm_status gm_broker_unanswered_drop(struct gm_broker *broker, const struct gm_broker_id *job,
                                         const struct gm_key_public *key)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (lease->inputs.size_bytes == 0 ||
            (job != NULL && !gm_broker_id_equal(&lease->job, job)) ||
            (key != NULL && !gm_key_public_equal(&lease->key, key)))
            continue;
        if (gm_broker_lease_open(lease))
            GM_TRY(gm_broker_lease_end(broker, lease, "it is not wanted any more"));
        else
            gm_broker_unanswered_end(broker, lease);
    }
    return GM_OK;
}
