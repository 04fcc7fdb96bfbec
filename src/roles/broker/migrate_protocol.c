/* The first start under another protocol number. Its workers are refused until their owners have
   upgraded, which may take days, and that silence must cost them nothing. */
#include "networking/message/protocol.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/migrate_step.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

/* Ends every lease whose worker still owes a result, an upload or an answer. Delivered work stays,
   and is checked and paid as usual. */
static enum gm_status leases_withdraw(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        if (gm_broker_lease_open(broker->leases[i]))
            GM_TRY(gm_broker_lease_withdraw(broker, broker->leases[i],
                                            "the broker's protocol has changed"));
    }
    return GM_OK;
}

/* Gives the current stage of every dispute its whole time again. */
static enum gm_status disputes_restart(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_segment *run = broker->leases[i]->segment;
        if (run == NULL || !gm_broker_is_challenger(run))
            continue;
        run->dispute.asked_unix_ms = broker->event->now.unix_ms;
        gm_broker_segment_mark_changed(gm_broker_job_find(broker, &run->lease->job), run);
    }
    for (size_t i = 0; i < broker->dispute_count; i++) {
        struct gm_broker_dispute_record *record = &broker->disputes[i];
        if (record->phase == GM_BROKER_RECORD_LOST)
            GM_TRY(gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_LOST));
    }
    return GM_OK;
}

/* A key's weight decays on days without work. Dating it ahead suspends that for as long as a stage
   of a dispute lasts, or until the key's next result. */
static void weights_hold(struct gm_broker *broker)
{
    const uint64_t now_ms = broker->event->now.unix_ms;
    for (size_t i = 0; i < broker->worker_count; i++) {
        const double weight = gm_broker_weight(broker->workers[i], now_ms);
        if (weight > 0)
            gm_broker_weight_set(broker->workers[i], weight, now_ms + broker->config.dispute_ms);
    }
}

enum gm_status gm_broker_protocol_change(struct gm_broker *broker)
{
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO,
                              "this is the first start under protocol %u: open leases end without "
                              "fault, and open disputes get their whole time again",
                              gm_protocol));
    GM_TRY(leases_withdraw(broker));
    weights_hold(broker);
    return disputes_restart(broker);
}
