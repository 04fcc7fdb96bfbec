#include "roles/broker/schedule/expiry.h"

#include <stdlib.h>
#include <string.h>

#include "roles/broker/billing/history.h"
#include "roles/broker/devices/failures.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "roles/broker/verify/straggler.h"

enum gm_status gm_broker_lease_expire(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    uint64_t now = broker->event->now.mono_ms;
    bool silent = !gm_broker_is_recent(broker, lease->heard_mono_ms, now);
    const char *why = silent ? "its worker sends no heartbeat" : "its deadline has passed";
    if (!silent && lease->role == GM_BROKER_RESULT)
        gm_broker_uplink_note(
            broker, lease,
            gm_broker_job_find(broker, &lease->job)->sizes.upload_bytes[lease->task.kind], false);
    if (!silent && lease->segment != NULL && lease->segment->roots.size_bytes != 0)
        gm_broker_uplink_note(broker, lease,
                              gm_broker_job_find(broker, &lease->job)->sizes.delivery_bytes, false);
    GM_TRY(gm_broker_failure_note(broker, lease, GM_BROKER_BLAME_OPEN, why));
    if (lease->segment != NULL)
        return gm_broker_segment_void_blamed(broker, lease->segment, why);
    return gm_broker_challenge_is_open(lease) ? gm_broker_silence(broker, lease, why)
                                              : gm_broker_lease_end(broker, lease, why);
}

/* Whether the lease has ended for good, so that no important request will refer to it any more. */
static bool lease_is_finished(const struct gm_broker_lease *lease)
{
    return lease->state == GM_BROKER_LEASE_OVER ||
           (lease->state == GM_BROKER_LEASE_DONE && lease->verdict != GM_VERDICT_PENDING &&
            lease->segment == NULL);
}

/* Whether the lease's result is still in use. Such a lease is kept, because a ban must be able to
   find it. */
static bool lease_is_still_needed(const struct gm_broker *broker,
                                  const struct gm_broker_lease *lease)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    if (gm_broker_unanswered(lease))
        return true;
    if (job != NULL && job->restore.lost_nano != 0 && gm_broker_lease_survived_restore(lease))
        /* The lease shows that its pay goes to the buyer, not the operator, if it is forfeited. */
        return true;
    if (task == NULL || task->state == GM_BROKER_READY)
        return false;
    return gm_broker_id_equal(&task->lease, &lease->id) ||
           (task->replaying && gm_broker_id_equal(&task->replay_lease, &lease->id)) ||
           (task->doubted && gm_broker_id_equal(&task->doubt, &lease->id)) ||
           (gm_broker_replica_open(task) && gm_broker_id_equal(&task->replica_lease, &lease->id));
}

static int compare_end_times(const void *a, const void *b)
{
    const struct gm_broker_lease *x = *(struct gm_broker_lease *const *)a;
    const struct gm_broker_lease *y = *(struct gm_broker_lease *const *)b;
    if (x->over_mono_ms != y->over_mono_ms)
        return x->over_mono_ms < y->over_mono_ms ? -1 : 1;
    return memcmp(x->id.bytes, y->id.bytes, GM_ID_BYTES);
}

/* If a backup run has overtaken `lease`, removes that backup from `ended`, since the two will still
   be compared. Returns the new count. */
static size_t backup_lease_keep(const struct gm_broker_lease *lease, struct gm_broker_lease **ended,
                                size_t count)
{
    if (lease->role != GM_BROKER_OVERTAKEN || !gm_broker_lease_open(lease))
        return count;
    for (size_t i = 0; i < count; i++) {
        if (gm_broker_id_equal(&ended[i]->id, &lease->doubt)) {
            ended[i] = ended[count - 1];
            return count - 1;
        }
    }
    return count;
}

static enum gm_status oldest_ended_leases_remove(struct gm_broker *broker)
{
    size_t count = 0;
    struct gm_broker_lease **ended =
        gm_broker_out_room(broker->out, broker->lease_count * sizeof(struct gm_broker_lease *));
    if (ended == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < broker->lease_count; i++) {
        if (lease_is_finished(broker->leases[i]) &&
            !lease_is_still_needed(broker, broker->leases[i]))
            ended[count++] = broker->leases[i];
    }
    for (size_t i = 0; i < broker->lease_count; i++)
        count = backup_lease_keep(broker->leases[i], ended, count);
    qsort(ended, count, sizeof(struct gm_broker_lease *), compare_end_times);
    for (size_t i = 0; i + broker->config.leases_kept < count; i++)
        GM_TRY(gm_broker_lease_remove(broker, ended[i]));
    return GM_OK;
}

enum gm_status gm_broker_leases_tick(struct gm_broker *broker)
{
    uint64_t now = broker->event->now.mono_ms;
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (gm_broker_lease_open(lease) && gm_broker_lease_left_ms(broker, lease, now) == 0)
            GM_TRY(gm_broker_lease_expire(broker, lease));
    }
    GM_TRY(gm_broker_stragglers_tick(broker));
    return broker->lease_count > broker->config.leases_kept ? oldest_ended_leases_remove(broker)
                                                            : GM_OK;
}
