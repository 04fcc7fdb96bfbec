/* Migrates the stores of versions 3 to 18. Their number does not tell which forms of entry they
   hold, because each version left those of its predecessors in place. */
#include <string.h>

#include "roles/broker/billing/history.h"
#include "roles/broker/billing/request.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/migrate_step.h"
#include "roles/broker/restore.h"
#include "roles/broker/segment/settle.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"
#include "training/job/secagg.h"

enum {
    JOB_UNREACHED_KEY = 44,
    LEASE_BOUNDED_KEY = GM_BROKER_LEASE_SEGMENT_KEY + 11,
    WORKER_HELD_KEY = 8,
    WORKER_FIRST_FIELDS = 12, /* The first form of a worker's record has only so many. */
    DISPUTE_UNSTAGED = 1,     /* This phase marks a dispute from before there were stages. */
};

typedef unsigned _BitInt(128) wide;

/* ---- jobs and segments ---- */

/* Finds a pair in an entry's map. `pair` receives its key and value, or stays empty. */
static enum gm_status pair_find(const struct gm_entry *entry, uint64_t wanted,
                                struct gm_bytes *pair, struct gm_error *err)
{
    struct gm_cbor_reader r;
    *pair = (struct gm_bytes){NULL, 0};
    gm_cbor_reader_init(&r, entry->value, err);
    GM_TRY(gm_cbor_map_begin(&r, "entry", NULL));
    while (gm_cbor_items_left(&r) > 0 && pair->size_bytes == 0) {
        const size_t at_bytes = r.at_bytes;
        struct gm_bytes value;
        uint64_t key;
        GM_TRY(gm_cbor_read_u64(&r, "key", &key));
        GM_TRY(gm_cbor_skip(&r, "value", &value));
        if (key == wanted)
            *pair = (struct gm_bytes){entry->value.data + at_bytes, r.at_bytes - at_bytes};
    }
    return GM_OK;
}

/* Puts `fresh` in the place of a pair that pair_find has found, or removes it if that is empty. */
static enum gm_status pair_replace(struct gm_broker *broker, struct gm_entry *entry,
                                   struct gm_bytes pair, struct gm_bytes fresh)
{
    const uint8_t *after = pair.data + pair.size_bytes;
    struct gm_cbor_reader r;
    struct gm_buf value;
    uint64_t count;
    gm_cbor_reader_init(&r, entry->value, NULL);
    GM_TRY(gm_cbor_map_begin(&r, "entry", &count));
    const uint8_t *first = entry->value.data + r.at_bytes;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_cbor_put_map(&value, count - (fresh.size_bytes == 0));
    gm_buf_append(&value, first, (size_t)(pair.data - first));
    gm_buf_append(&value, fresh.data, fresh.size_bytes);
    gm_buf_append(&value, after, (size_t)(entry->value.data + entry->value.size_bytes - after));
    const enum gm_status status = gm_broker_migration_replace(broker, entry, &value);
    gm_buf_fini(&value);
    return status;
}

/* An older job record has two shares of work that audits cannot reach, and only the first applies
   to today's audits. */
static enum gm_status job_rewrite(struct gm_broker *broker, struct gm_entry *entry,
                                  struct gm_error *err)
{
    struct gm_cbor_reader r;
    struct gm_bytes pair, key;
    struct gm_buf fresh;
    uint64_t ppm;
    GM_TRY(pair_find(entry, JOB_UNREACHED_KEY, &pair, err));
    if (pair.size_bytes == 0)
        return GM_OK;
    gm_cbor_reader_init(&r, pair, err);
    GM_TRY(gm_cbor_skip(&r, "key", &key));
    gm_cbor_reader_init(
        &r, (struct gm_bytes){pair.data + key.size_bytes, pair.size_bytes - key.size_bytes}, err);
    GM_TRY(gm_cbor_array_begin(&r, "unreached", NULL));
    GM_TRY(gm_cbor_read_u64(&r, "unreached", &ppm));
    gm_buf_init(&fresh, GM_ENTRY_VALUE_MAX);
    gm_cbor_put_u64(&fresh, JOB_UNREACHED_KEY);
    gm_cbor_put_array(&fresh, 1);
    gm_cbor_put_u64(&fresh, ppm);
    const enum gm_status status = fresh.status != GM_OK
                                      ? fresh.status
                                      : pair_replace(broker, entry, pair, gm_buf_view(&fresh));
    gm_buf_fini(&fresh);
    return status;
}

/* Removes the flag that said which draw a segment's audits use. No stored segment is asked another
   question, since the change of the protocol ends all open ones, and the challenges that await
   their check name their own draw. */
static enum gm_status lease_rewrite(struct gm_broker *broker, struct gm_entry *entry,
                                    struct gm_error *err)
{
    struct gm_broker_migration *migration = broker->migration;
    struct gm_bytes segment, bounded;
    GM_TRY(pair_find(entry, GM_BROKER_LEASE_SEGMENT_KEY, &segment, err));
    GM_TRY(pair_find(entry, LEASE_BOUNDED_KEY, &bounded, err));
    if (bounded.size_bytes != 0)
        return pair_replace(broker, entry, bounded, (struct gm_bytes){NULL, 0});
    if (segment.size_bytes == 0)
        return GM_OK;
    GM_TRY(GM_LIST_ROOM(migration->unbounded, migration->unbounded_count,
                        migration->unbounded_capacity));
    migration->unbounded[migration->unbounded_count++] = gm_broker_id_of(entry->key.bytes);
    return GM_OK;
}

/* The audits of a segment without that flag skipped large sums, which the job's share of replays
   does not allow for. So it is replayed, unless it has had its draw already. */
static void unbounded_segments_replay(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->migration->unbounded_count; i++) {
        struct gm_broker_segment *run =
            gm_broker_segment_find(broker, &broker->migration->unbounded[i]);
        if (run == NULL || run->plan.purpose != GM_SEGMENT_TRAIN || run->adopted ||
            run->second != GM_BROKER_SECOND_NONE || gm_broker_is_house(broker, &run->lease->key))
            continue;
        run->second = GM_BROKER_SECOND_DRAWN;
        gm_broker_segment_mark_changed(gm_broker_job_find(broker, &run->lease->job), run);
    }
}

/* Discards what is left of disputes from before there were stages. Comparing their two runs then
   opens them again. */
static enum gm_status unstaged_disputes_discard(struct gm_broker *broker, struct gm_broker_job *job)
{
    static const struct gm_broker_id none;
    for (size_t i = 0; i < job->segments.count; i++) {
        if ((int)job->segments.at[i]->dispute.phase == DISPUTE_UNSTAGED)
            GM_TRY(gm_broker_dispute_end(broker, job, job->segments.at[i], GM_BROKER_NEITHER));
    }
    for (size_t i = job->segments.count; i-- > 0;) {
        struct gm_broker_segment *run = job->segments.at[i];
        if (run->plan.purpose == GM_SEGMENT_DISPUTE && !gm_broker_id_equal(&run->answers, &none) &&
            gm_broker_dispute_of_rerun(job, run) == NULL)
            GM_TRY(gm_broker_segment_void(broker, job, run, "its dispute starts over"));
    }
    return job->broken ? GM_OK : gm_broker_segments_settle(broker, job);
}

/* The hash of a job covers its version of secure aggregation, so the job cannot be converted. */
static enum gm_status secagg_1_job_end(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (!job->loaded || gm_secagg_version_check(&job->recipe, NULL) == GM_OK)
        return GM_OK;
    return gm_broker_job_end(broker, job, GM_JOB_FAILED,
                             "failed: it uses version 1 of secure aggregation, which let a broker "
                             "unmask a site and was removed; fetch its weights, and submit a new "
                             "job");
}

/* ---- provenance ---- */

/* Converts an entry that names only a worker's first unverified step, so all later steps count as
   unverified too. The results of the job's current step are still among its tasks. */
static enum gm_status trusted_convert(struct gm_broker *broker, struct gm_entry *entry,
                                      struct gm_error *err)
{
    const struct gm_broker_id id = gm_broker_id_of(entry->key.bytes);
    struct gm_broker_job *job = gm_broker_job_find(broker, &id);
    struct gm_key_public worker;
    struct gm_cbor_reader r;
    uint64_t first;
    if (job == NULL || entry->key.size_bytes != GM_ID_BYTES + GM_KEY_SIZE)
        return gm_error_set(err, GM_INVALID, "entry of kind %d: its job is not stored",
                            GM_ENTRY_TRUSTED);
    memcpy(worker.bytes, entry->key.bytes + GM_ID_BYTES, GM_KEY_SIZE);
    gm_cbor_reader_init(&r, entry->value, err);
    GM_TRY(gm_cbor_map_begin(&r, "entry", NULL));
    GM_TRY(gm_cbor_map_key(&r, 0, "step"));
    GM_TRY(gm_cbor_read_u64_max(&r, "step", job->step, &first));
    for (uint32_t step = (uint32_t)first; step < job->step; step++) {
        GM_TRY(gm_broker_provenance_author_add(broker, job, step, &worker, false));
        GM_TRY(gm_broker_provenance_unconfirmed_mark(job, step));
    }
    return gm_broker_migration_drop(broker, entry);
}

static void converted_provenance_store(struct gm_broker *broker)
{
    const struct gm_broker_out *rewritten = &broker->migration->rewritten;
    for (size_t i = 0; i < rewritten->entry_count; i++) {
        if (rewritten->entries[i].key.kind != GM_ENTRY_TRUSTED)
            continue;
        const struct gm_broker_id id = gm_broker_id_of(rewritten->entries[i].key.bytes);
        const struct gm_broker_job *job = gm_broker_job_find(broker, &id);
        for (size_t j = 0; j < job->provenance_count; j++)
            gm_broker_mark_set(&job->provenance[j]->mark);
    }
}

/* ---- workers ---- */

/* Reads an escrow that lists the work of single tasks, without their days. */
static enum gm_status held_tasks_read(const struct gm_schema_field *field, void *record,
                                      struct gm_cbor_reader *r)
{
    struct gm_broker_worker *worker = record;
    GM_TRY(gm_cbor_array_begin(r, field->name, NULL));
    for (int i = 0; i < GM_BROKER_HELD_TASKS && gm_cbor_items_left(r) > 0; i++) {
        uint64_t flops;
        GM_TRY(gm_cbor_read_u64(r, field->name, &flops));
        gm_broker_escrow_hold(&worker->escrow, flops, 0);
    }
    return gm_cbor_end(r);
}

static enum gm_status worker_read(const struct gm_entry *entry, struct gm_broker_worker *worker,
                                  struct gm_error *err)
{
    static const struct gm_schema_type held_tasks = {.read = held_tasks_read};
    struct gm_schema_field first_form[WORKER_FIRST_FIELDS + 1] = {GM_SCHEMA_END};
    struct gm_cbor_reader r;
    uint64_t count;
    memcpy(first_form, gm_broker_worker_fields, WORKER_FIRST_FIELDS * sizeof *first_form);
    first_form[WORKER_HELD_KEY].type = &held_tasks;
    gm_cbor_reader_init(&r, entry->value, err);
    GM_TRY(gm_cbor_map_begin(&r, "entry", &count));
    GM_TRY(gm_schema_pairs_read(count > WORKER_FIRST_FIELDS ? gm_broker_worker_fields : first_form,
                                worker, &r));
    GM_TRY(gm_cbor_end(&r));
    return gm_cbor_read_done(&r);
}

static enum gm_status worker_rewrite(struct gm_broker *broker, struct gm_entry *entry,
                                     struct gm_error *err)
{
    struct gm_broker_worker worker = {.banned = false};
    struct gm_buf value;
    GM_TRY(worker_read(entry, &worker, err));
    /* Work that was accepted after its key's ban went into escrow. */
    if (worker.banned && gm_broker_escrow_held(&worker.escrow) > 0)
        gm_broker_escrow_void(&worker.escrow);
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(gm_broker_worker_fields, &worker, &value);
    const enum gm_status status = gm_broker_migration_replace(broker, entry, &value);
    gm_buf_fini(&value);
    return status;
}

/* Pay that was released before fees were added up counts at today's rate. */
static void fees_add_up(const struct gm_broker *broker, struct gm_broker_worker *worker)
{
    struct gm_broker_pay *pay = &worker->pay;
    if (pay->escrow.released <= pay->income.released_nano)
        return;
    const uint64_t uncounted = pay->escrow.released - pay->income.released_nano;
    pay->income.fee_nano += (uint64_t)((wide)uncounted * broker->config.fee_ppm / GM_PPM);
    pay->income.released_nano = pay->escrow.released;
    gm_broker_mark_set(&worker->mark);
}

/* ---- requests ---- */

struct giver {
    uint64_t number;
    struct gm_key_public key;
};

static enum gm_status giver_visit(void *ctx, const struct gm_posting_token *posting)
{
    struct giver *giver = ctx;
    const struct gm_bytes owner = gm_account_owner_id(&posting->moves[0].from);
    if (posting->number == giver->number && owner.size_bytes == GM_KEY_SIZE)
        memcpy(giver->key.bytes, owner.data, GM_KEY_SIZE);
    return GM_CANCELLED;
}

/* Records a request that left only an order, so that a retry is not booked again. The order does
   not name its sender, who is the operator or the key whose credits its posting has moved. */
static enum gm_status order_record(struct gm_broker *broker, const struct gm_broker_order *order)
{
    const struct gm_key_public *own = &broker->config.key->public_key;
    struct giver giver = {order->number, *own};
    bool added;
    GM_TRY(gm_broker_request_id_record(broker, own, order->request.bytes, &added));
    if (!added)
        return GM_OK;
    GM_TRY(
        gm_broker_postings_read(broker, GM_BROKER_PARTY_ALL, order->number, giver_visit, &giver));
    return gm_broker_request_id_record(broker, &giver.key, order->request.bytes, &added);
}

/* ---- the step ---- */

static enum gm_status entry_rewrite(struct gm_broker *broker, struct gm_entry *entry,
                                    struct gm_error *err)
{
    switch (entry->key.kind) {
    case GM_ENTRY_JOB:
        return job_rewrite(broker, entry, err);
    case GM_ENTRY_TRUSTED:
        return trusted_convert(broker, entry, err);
    case GM_ENTRY_LEASE:
        return lease_rewrite(broker, entry, err);
    case GM_ENTRY_KEY:
        return worker_rewrite(broker, entry, err);
    default:
        return GM_OK;
    }
}

static enum gm_status broker_repair(struct gm_broker *broker)
{
    converted_provenance_store(broker);
    unbounded_segments_replay(broker);
    for (size_t i = 0; i < broker->worker_count; i++)
        fees_add_up(broker, broker->workers[i]);
    for (size_t i = 0; i < broker->ledger.order_count; i++)
        GM_TRY(order_record(broker, broker->ledger.orders[i]));
    /* A restore left the budgets of the jobs that it had lost in their accounts. */
    GM_TRY(gm_broker_restore_budgets_refund(broker));
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        /* The jobs of a closed broker stay with its members if it is opened. */
        if (broker->roster.access.closed) {
            job->members_only = true;
            gm_broker_job_visit(job);
        }
        if (job->state == GM_JOB_RUNNING && job->segments.count > 0)
            GM_TRY(unstaged_disputes_discard(broker, job));
        if (job->state == GM_JOB_RUNNING)
            GM_TRY(secagg_1_job_end(broker, job));
    }
    return GM_OK;
}

const struct gm_broker_migration_step gm_broker_migration_19 = {19, entry_rewrite, broker_repair,
                                                                NULL};
