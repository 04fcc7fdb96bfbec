#include "roles/broker/members/expel.h"

#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/members/rules.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/table.h"

static enum gm_status waiting_requests_refuse(struct gm_broker *broker)
{
    for (size_t i = broker->parked_count; i-- > 0;) {
        const uint64_t handle = broker->parked[i].handle;
        struct gm_error err;
        if (gm_broker_has_role(broker, &broker->parked[i].key, GM_ROLE_WORKER) ||
            gm_broker_may_send(broker, &broker->parked[i].key, GM_MESSAGE_LEASE_ASK, &err) == GM_OK)
            continue;
        gm_broker_parked_gone(broker, handle);
        GM_TRY(gm_broker_out_error(broker->out, handle, err.status, 0, "%s", err.text));
    }
    return GM_OK;
}

/* Withdraws the devices of all keys that may no longer work here. */
static void peers_forget(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->peer_count; i++) {
        struct gm_broker_peer *peer = broker->peers[i];
        if (gm_broker_has_role(broker, &peer->key, GM_ROLE_WORKER))
            continue;
        for (size_t slot = 0; slot < GM_SLOTS_MAX; slot++)
            peer->slots[slot].there = false;
        broker->offers_serial++;
    }
}

static enum gm_status leases_end(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (!gm_broker_lease_open(lease))
            continue;
        const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
        if (!gm_broker_has_role(broker, &lease->key, GM_ROLE_WORKER) ||
            (job != NULL && !gm_broker_job_admits(broker, job, &lease->key)))
            GM_TRY(gm_broker_lease_end(broker, lease, "its worker is no longer admitted"));
    }
    return GM_OK;
}

static enum gm_status jobs_cancel(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        if (job->state != GM_JOB_RUNNING || job->recheck.closing ||
            !gm_broker_is_expelled(broker, &job->owner))
            continue;
        GM_TRY(gm_broker_job_cancel(broker, job));
        GM_TRY(gm_broker_job_record(broker, job));
    }
    return GM_OK;
}

enum gm_status gm_broker_expel(struct gm_broker *broker)
{
    GM_TRY(waiting_requests_refuse(broker));
    peers_forget(broker);
    GM_TRY(leases_end(broker));
    return jobs_cancel(broker);
}
