#include "roles/broker/jobs/lost_disputes.h"

#include "roles/broker/billing/pay.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

/* ---- after a restore ---- */

static enum gm_status disputed_run_void(struct gm_broker *broker, struct gm_broker_segment *run)
{
    struct gm_broker_job *job = gm_broker_job_find(broker, &run->lease->job);
    const uint32_t step = gm_broker_segment_step(run);
    if (run->adopted)
        GM_TRY(gm_broker_segment_mark_doubtful(broker, job, run));
    /* A job that is not loaded may use DiLoCo, so the run's whole round is marked as doubtful. */
    if (run->adopted && !job->loaded && step < job->step)
        GM_TRY(gm_broker_provenance_doubt(job, step, false));
    return gm_broker_segment_void(broker, job, run, "a restore has lost its dispute");
}

/* Returns a run that the backup has in its state from before this dispute, or NULL. A challenger
   whose pay the record does not hold is left for its job to settle. */
static struct gm_broker_segment *outdated_run(const struct gm_broker *broker,
                                              const struct gm_broker_dispute_record *record)
{
    const struct gm_broker_disputant *challenger = &record->parties[GM_BROKER_CHALLENGER];
    struct gm_broker_segment *run =
        gm_broker_segment_find(broker, &record->parties[GM_BROKER_DEFENDER].lease);
    if (record->phase == GM_BROKER_RECORD_OPEN)
        return NULL;
    return run != NULL || challenger->price == 0
               ? run
               : gm_broker_segment_find(broker, &challenger->lease);
}

enum gm_status gm_broker_disputes_reconcile(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_segment *run = broker->leases[i]->segment;
        if (run != NULL && run->dispute.phase >= GM_BROKER_DISPUTE_TRACE)
            GM_TRY(gm_broker_dispute_record_open(
                broker, gm_broker_job_find(broker, &run->lease->job), run));
    }
    for (size_t i = 0; i < broker->dispute_count; i++) {
        struct gm_broker_dispute_record *record = &broker->disputes[i];
        if (record->phase != GM_BROKER_RECORD_OPEN ||
            gm_broker_dispute_record_challenger(broker, record) != NULL)
            continue;
        GM_TRY(gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_LOST));
        GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN,
                                  "the commits of a dispute about step %u are lost: a recheck "
                                  "decides it, and the operator's account pays the winner",
                                  record->step));
    }
    for (size_t i = 0; i < broker->dispute_count;) {
        struct gm_broker_segment *run = outdated_run(broker, &broker->disputes[i]);
        /* Voiding a run may drop another record, so the scan starts again. */
        i = run == NULL ? i + 1 : 0;
        if (run != NULL)
            GM_TRY(disputed_run_void(broker, run));
    }
    return GM_OK;
}

/* ---- the decision ---- */

static bool segment_decides_dispute(const struct gm_broker_segment *segment,
                                    const struct gm_broker_dispute_record *record)
{
    if (record->phase != GM_BROKER_RECORD_LOST ||
        !gm_broker_id_equal(&record->job, &segment->lease->job) ||
        record->step < segment->plan.first || record->step >= gm_broker_segment_end(segment))
        return false;
    const struct gm_hash input = gm_broker_step_input_hash(segment, record->step);
    return gm_hash_equal(&input, &record->input);
}

bool gm_broker_decides_lost_dispute(const struct gm_broker *broker,
                                    const struct gm_broker_segment *segment)
{
    for (size_t i = 0; i < broker->dispute_count; i++) {
        if (segment_decides_dispute(segment, &broker->disputes[i]))
            return true;
    }
    return false;
}

enum gm_status gm_broker_lost_disputes_judge(struct gm_broker *broker,
                                             const struct gm_broker_segment *segment)
{
    for (size_t i = 0; i < broker->dispute_count; i++) {
        struct gm_broker_dispute_record *record = &broker->disputes[i];
        if (!segment_decides_dispute(segment, record))
            continue;
        const struct gm_hash output = gm_broker_step_output_hash(segment, record->step);
        const bool upheld = gm_hash_equal(&output, &record->output);
        record->parties[upheld ? GM_BROKER_CHALLENGER : GM_BROKER_DEFENDER].price = 0;
        GM_TRY(gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_ENDED));
    }
    return GM_OK;
}

/* Whether the job already has the first worker's result for the disputed step, verified. A backup
   from another history may have it, and then no recheck will come. */
static bool is_result_verified_by_job(const struct gm_broker *broker,
                                      const struct gm_broker_dispute_record *record)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &record->job);
    const uint32_t step = record->step;
    if (job == NULL || step >= job->step || gm_broker_job_doubtful(job) ||
        (job->task_count > 0 && job->tasks[0]->id.step <= step) ||
        gm_broker_provenance_is(job, GM_BROKER_STEPS_SINGLE, step))
        return false;
    const struct gm_hash output =
        gm_broker_recorded_output_hash(job, step, gm_broker_loss_curve_at(job, step));
    return gm_hash_equal(&output, &record->output);
}

static bool is_banned(const struct gm_broker *broker, const struct gm_broker_disputant *party)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &party->key);
    return worker != NULL && worker->banned;
}

/* Whether a lost dispute ends undecided, because a side is banned or time is up. Both sides are
   then paid, except for a banned key. */
static bool is_dispute_abandoned(const struct gm_broker *broker,
                                 const struct gm_broker_dispute_record *record)
{
    if (is_banned(broker, &record->parties[GM_BROKER_DEFENDER]) ||
        is_banned(broker, &record->parties[GM_BROKER_CHALLENGER]))
        return true;
    return broker->event->now.unix_ms > record->since_unix_ms + broker->config.dispute_ms;
}

static enum gm_status dispute_record_tick(struct gm_broker *broker,
                                          struct gm_broker_dispute_record *record)
{
    bool owes = false;
    if (record->phase == GM_BROKER_RECORD_LOST && is_result_verified_by_job(broker, record)) {
        record->parties[GM_BROKER_CHALLENGER].price = 0;
        GM_TRY(gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_ENDED));
    }
    if (record->phase == GM_BROKER_RECORD_LOST && is_dispute_abandoned(broker, record))
        GM_TRY(gm_broker_dispute_record_phase_set(broker, record, GM_BROKER_RECORD_ENDED));
    if (record->phase != GM_BROKER_RECORD_ENDED)
        return GM_OK;
    for (const struct gm_broker_disputant *party = record->parties; party < record->parties + 2;
         party++) {
        bool settled = true;
        if (party->price == 0)
            continue;
        if (!is_banned(broker, party) && !gm_broker_is_house(broker, &party->key))
            GM_TRY(gm_broker_lost_work_pay(broker, &record->job, party, &settled));
        if (settled)
            GM_TRY(gm_broker_dispute_lease_price_clear(broker, party->lease));
        owes |= !settled;
    }
    /* The record is kept while its job exists, and for a while longer, since another restore may
       bring back a job that this one has lost. */
    if (owes || gm_broker_job_find(broker, &record->job) != NULL ||
        broker->event->now.unix_ms <= record->since_unix_ms + broker->config.job_kept_ms)
        return GM_OK;
    return gm_broker_dispute_record_drop(broker, record);
}

enum gm_status gm_broker_lost_disputes_tick(struct gm_broker *broker)
{
    for (size_t i = broker->dispute_count; i-- > 0;)
        GM_TRY(dispute_record_tick(broker, &broker->disputes[i]));
    return GM_OK;
}
