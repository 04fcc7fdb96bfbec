#include "roles/broker/heartbeat.h"

#include <string.h>

#include "roles/broker/devices/failures.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/jobs/upload_cap.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "roles/broker/verify/prove.h"

enum { FAILED_REST_MS = 30000 };

static struct gm_broker_lease *senders_lease_find(struct gm_broker *broker,
                                                  const uint8_t bytes[static GM_ID_BYTES])
{
    struct gm_broker_id id = gm_broker_id_of(bytes);
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    if (lease == NULL || !gm_key_public_equal(&lease->key, &broker->event->peer))
        return NULL;
    return lease;
}

enum gm_status gm_broker_heartbeat(struct gm_broker *broker,
                                   const struct gm_msg_heartbeat *heartbeat,
                                   struct gm_broker_peer *peer)
{
    struct gm_message reply = {.type = GM_MESSAGE_HEARTBEAT_OK};
    struct gm_broker_lease *lease = senders_lease_find(broker, heartbeat->lease);
    uint64_t now = broker->event->now.mono_ms;
    if (lease != NULL && gm_broker_lease_open(lease)) {
        if (!gm_broker_was_absent(broker, (int64_t)lease->heard_mono_ms))
            GM_TRY(gm_alarm_heartbeat_check(broker, lease, now - lease->heard_mono_ms));
        peer->slots[lease->slot].heard_mono_ms = now;
        /* Even a late heartbeat counts, since the task has not been given to another worker yet. */
        lease->heard_mono_ms = now;
        reply.heartbeat_ok.deadline_ms = gm_broker_lease_left_ms(broker, lease, now);
        reply.heartbeat_ok.live = reply.heartbeat_ok.deadline_ms > 0;
    }
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

static bool is_failure_reason(uint64_t reason)
{
    return reason == GM_RELEASE_FAILURE || reason == GM_RELEASE_FAULT;
}

/* After a worker's device has failed to run a job, that job is not offered to the device for a
   while, so that others go first. The failure's text is kept with the job. */
static void job_backoff_start(const struct gm_broker *broker, const struct gm_msg_release *release,
                              struct gm_broker_job *job, struct gm_broker_slot *slot)
{
    gm_broker_slot_rest(slot, &job->id, broker->event->now.mono_ms + FAILED_REST_MS);
    size_t size = release->text.size_bytes;
    size = size < sizeof job->failure - 1 ? size : sizeof job->failure - 1;
    if (size != 0)
        memcpy(job->failure, release->text.data, size);
    job->failure[size] = '\0';
}

/* If a worker gives a lease back after it was challenged for an audit, the challenge counts as
   unanswered. */
enum gm_status gm_broker_release(struct gm_broker *broker, const struct gm_msg_release *release,
                                 struct gm_broker_peer *peer)
{
    struct gm_broker_lease *lease = senders_lease_find(broker, release->lease);
    if (lease == NULL || !gm_broker_lease_open(lease))
        return gm_broker_ok(broker);
    if (lease->role == GM_BROKER_PROOF) {
        GM_TRY(gm_broker_prove_silence(broker, lease, "its worker gave it back"));
        return gm_broker_ok(broker);
    }
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const char *why =
        is_failure_reason(release->reason) ? "its worker failed" : "its worker gave it back";
    if (is_failure_reason(release->reason) && job != NULL)
        job_backoff_start(broker, release, job, &peer->slots[lease->slot]);
    if (is_failure_reason(release->reason) && job != NULL && release->declined == 0)
        GM_TRY(gm_broker_failure_note(broker, lease,
                                      release->reason == GM_RELEASE_FAULT ? GM_BROKER_BLAME_DEVICE
                                                                          : GM_BROKER_BLAME_OPEN,
                                      job->failure));
    if (job != NULL && release->declined != 0)
        gm_broker_site_declined(broker, job, lease);
    if (gm_broker_lease_is_declined(broker, lease, release))
        GM_TRY(gm_broker_declined_lease_end(broker, lease));
    else if (lease->segment != NULL)
        GM_TRY(gm_broker_segment_void_blamed(broker, lease->segment, why));
    else if (gm_broker_challenge_is_open(lease))
        GM_TRY(gm_broker_silence(broker, lease, why));
    else
        GM_TRY(gm_broker_lease_end(broker, lease, why));
    return gm_broker_ok(broker);
}
