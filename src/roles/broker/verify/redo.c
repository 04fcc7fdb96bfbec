#include "roles/broker/verify/redo.h"

#include "roles/broker/billing/settle.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/compare.h"

static enum gm_status unanswered_audit_resolve(struct gm_broker *broker, struct gm_broker_job *job,
                                               struct gm_broker_lease *lease, bool right)
{
    struct gm_broker_worker *worker;
    char hex[GM_KEY_HEX_SIZE];
    GM_TRY(gm_broker_worker_get(broker, &lease->key, &worker));
    if (right)
        job->tally.found.audits -= lease->counted;
    else
        GM_TRY(gm_broker_distrust(broker, worker));
    job->dirty = true;
    gm_broker_unanswered_end(broker, lease);
    return gm_broker_out_line(
        broker->out, right ? GM_LOG_INFO : GM_LOG_WARN,
        "job %s: step %u %s %u: the result whose challenge key %s left unanswered was %s",
        job->recipe.name, lease->task.step, gm_task_kind_name(lease->task.kind), lease->task.index,
        gm_key_public_hex(hex, &lease->key), right ? "right" : "wrong");
}

/* Decides whether an unaudited result was right. As in replays, one trusted device's differing
   result convicts nobody, since the device may be faulty. A trusted worker's CPU must repeat the
   task, and agree with one of the two. */
static enum gm_status unanswered_result_judge(struct gm_broker *broker, struct gm_broker_job *job,
                                              struct gm_broker_lease *lease,
                                              const struct gm_broker_lease *trusted)
{
    const struct gm_broker_lease *before =
        lease->doubted ? gm_broker_lease_find(broker, &lease->doubt) : NULL;
    bool agrees;
    bool repeated;
    GM_TRY(gm_broker_leases_agree(lease, trusted, &agrees));
    GM_TRY(gm_broker_leases_agree(trusted, before, &repeated));
    if (trusted->by_processor && before != NULL && !repeated)
        GM_TRY(gm_broker_sick_note(broker, job, before));
    if (agrees || (trusted->by_processor && repeated))
        return unanswered_audit_resolve(broker, job, lease, agrees);
    lease->doubted = true;
    lease->doubt = trusted->id;
    gm_broker_mark_set(&lease->mark);
    return GM_OK;
}

enum gm_status gm_broker_unanswered_compare(struct gm_broker *broker,
                                            struct gm_broker_lease *trusted)
{
    struct gm_broker_job *job = gm_broker_job_find(broker, &trusted->job);
    if (trusted->role == GM_BROKER_REDO) {
        trusted->state = GM_BROKER_LEASE_DONE;
        gm_broker_unanswered_end(broker, trusted);
        GM_TRY(gm_broker_lease_settle(broker, trusted, GM_SETTLE_VOID));
    }
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (gm_broker_unanswered(lease) && gm_hash_equal(&lease->task_name, &trusted->task_name))
            GM_TRY(unanswered_result_judge(broker, job, lease, trusted));
    }
    return GM_OK;
}
