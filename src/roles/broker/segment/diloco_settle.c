#include "roles/broker/segment/diloco_settle.h"

#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/segment/deadline.h"
#include "roles/broker/segment/diloco_plan.h"
#include "roles/broker/segment/divergence.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

/* Turns a run that lost the race into a replay of the winner. Its steps were real work, and the
   winner's hash chain shows whether they were right. */
static void loser_demote_to_replay(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_segment *loser,
                                   const struct gm_broker_segment *winner)
{
    loser->demoted = true;
    loser->plan.purpose = GM_SEGMENT_REPLAY;
    loser->checks = winner->lease->id;
    gm_broker_diloco_due_time_renew(broker, job, loser);
    loser->second = GM_BROKER_SECOND_NONE;
    if (loser->lease->state == GM_BROKER_LEASE_LIVE && !loser->finish) {
        loser->finish = true;
        gm_broker_segment_deadline_extend(broker, job, loser);
    }
    gm_broker_segment_mark_changed(job, loser);
}

enum gm_status gm_broker_diloco_result_accept(struct gm_broker *broker, struct gm_broker_job *job,
                                              struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    if (peer != NULL)
        peer->slots[lease->slot].round.undelivered = false;
    for (size_t i = 0; i < job->segments.count; i++) {
        struct gm_broker_segment *other = job->segments.at[i];
        if (other != segment && other->plan.purpose == GM_SEGMENT_TRAIN && !other->adopted &&
            gm_task_id_equal(other->lease->task, lease->task))
            loser_demote_to_replay(broker, job, other, segment);
    }
    if (lease->task.kind == GM_TASK_EVALUATE)
        return GM_OK;
    struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    const struct gm_broker_given given = {.roots = (const struct gm_hash *)segment->roots.data,
                                          .root_count = GM_REPLICA_OUTPUTS};
    GM_TRY(gm_broker_result_take(task, lease, &given));
    task->state = GM_BROKER_ACCEPTED;
    if (gm_broker_run_is_vouched(broker, job, segment))
        task->replica = GM_BROKER_REPLICA_VOUCHED;
    gm_broker_text_fini(&segment->roots);
    return gm_broker_job_follow(job, task);
}

/* Nobody could check an incomplete replica against another run, so it is paid only if the broker
   has ended it. */
enum gm_status gm_broker_diloco_partial_run_close(struct gm_broker *broker,
                                                  struct gm_broker_job *job,
                                                  struct gm_broker_segment *segment)
{
    if (segment->diverged && segment->lease->task.kind == GM_TASK_GRADIENT) {
        GM_TRY(gm_broker_nan_claim_note(broker, job, segment));
        return gm_broker_segment_void(broker, job, segment, "its next step gives NaN or infinity");
    }
    if (segment->finish && !job->recheck.closing &&
        gm_broker_is_house(broker, &segment->lease->key)) {
        job->segments.recalled_mono_ms = broker->event->now.mono_ms;
        return gm_broker_segment_void(broker, job, segment, "another job needs the trusted worker");
    }
    return segment->finish && !segment->diverged
               ? gm_broker_second_run_close(broker, job, segment)
               : gm_broker_segment_void_blamed(broker, segment, "its worker has ended it early");
}
