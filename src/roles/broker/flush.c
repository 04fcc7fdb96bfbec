#include <assert.h>

#include "roles/broker/billing/model_pay.h"
#include "roles/broker/flush.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/members/records.h"
#include "roles/broker/options.h"
#include "roles/broker/state/checks/invariant.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

struct flush {
    const struct gm_broker *broker;
    struct gm_buf value; /* empty between two entries */
    struct gm_broker_out *out;
    bool all; /* a snapshot */
};

/* The entry whose value has just been encoded. `broken` is the rule that its object breaks, or
   NULL. */
static enum gm_status put(struct flush *f, struct gm_entry_key key, const char *broken)
{
    GM_TRY(gm_broker_hold(f->out, &key, broken));
    GM_TRY(f->value.status);
    GM_TRY(gm_broker_out_put(f->out, key, gm_buf_view(&f->value)));
    f->value.size_bytes = 0;
    return GM_OK;
}

static enum gm_status part_put(struct flush *f, const struct gm_broker_mark *mark)
{
    const struct gm_broker_job *job = mark->job;
    const struct gm_broker_kept *kept = mark->object;
    const struct gm_broker_task *task = mark->object;
    const struct gm_broker_past *past = mark->object;
    const struct gm_broker_feed *feed = mark->object;
    switch (mark->kind) {
    case GM_ENTRY_STATE:
        gm_schema_put(gm_broker_kept_fields, kept, &f->value);
        return put(f, gm_broker_kept_key(&job->id, kept->step), NULL);
    case GM_ENTRY_TASK:
        if (!gm_broker_task_stored(task))
            return GM_OK;
        gm_schema_put(gm_broker_task_fields, task, &f->value);
        return put(f, gm_broker_task_key(&job->id, task->id),
                   gm_broker_task_broken(f->broker, job, task));
    case GM_ENTRY_PROVENANCE:
        gm_broker_provenance_encode(mark->object, &f->value);
        return put(f, gm_broker_provenance_key(job, mark->object),
                   gm_broker_provenance_broken(f->broker, mark->object));
    case GM_ENTRY_FEED:
        gm_schema_put(gm_broker_feed_fields, feed, &f->value);
        return put(f, gm_broker_feed_key(job, feed->step), NULL);
    default:
        assert(mark->kind == GM_ENTRY_PAST);
        gm_schema_put(gm_broker_past_fields, past, &f->value);
        return put(f, gm_broker_past_key(&job->id, past->id), NULL);
    }
}

static enum gm_status object_put(struct flush *f, const struct gm_broker_mark *mark)
{
    const struct gm_broker_lease *lease = mark->object;
    const struct gm_broker_worker *worker = mark->object;
    const struct gm_broker_account *account = mark->object;
    const struct gm_broker_order *order = mark->object;
    switch (mark->kind) {
    case GM_ENTRY_LEASE:
        if (lease->segment != NULL && !f->all)
            gm_broker_run_phase_store(gm_broker_job_find(f->broker, &lease->job), lease->segment);
        if (lease->segment != NULL)
            GM_TRY(gm_broker_segment_blocks_put(lease->segment, f->all, f->out));
        gm_broker_lease_encode(lease, &f->value);
        return put(f, gm_broker_lease_key(&lease->id), gm_broker_lease_broken(f->broker, lease));
    case GM_ENTRY_KEY:
        gm_schema_put(gm_broker_worker_fields, worker, &f->value);
        return put(f, gm_broker_worker_key(&worker->key),
                   gm_broker_worker_broken(f->broker, worker));
    case GM_ENTRY_USAGE:
        gm_broker_buyer_encode(mark->object, &f->value);
        return put(f, gm_broker_buyer_key(mark->object), NULL);
    case GM_ENTRY_STAGE:
        gm_schema_put(gm_broker_staged_fields, mark->object, &f->value);
        return put(f, gm_broker_staged_key(mark->object), NULL);
    case GM_ENTRY_ACCOUNT:
        gm_schema_put(gm_broker_account_fields, account, &f->value);
        return put(f, gm_broker_account_key(&account->row.account),
                   gm_broker_account_broken(account));
    case GM_ENTRY_LOT:
        gm_schema_put(gm_broker_lot_fields, mark->object, &f->value);
        return put(f, gm_broker_lot_key(mark->object), NULL);
    case GM_ENTRY_DEBT:
        gm_schema_put(gm_broker_debt_fields, mark->object, &f->value);
        return put(f, gm_broker_debt_key(mark->object), NULL);
    case GM_ENTRY_ORDER:
        gm_schema_put(gm_broker_order_fields, order, &f->value);
        return put(f, gm_broker_order_key(order->number), NULL);
    default:
        return part_put(f, mark);
    }
}

/* ---- what there are few of, and says itself whether it has changed ---- */

static enum gm_status job_put(struct flush *f, const struct gm_broker_job *job, bool all)
{
    if (all || job->dirty) {
        gm_schema_put(gm_broker_job_fields, job, &f->value);
        GM_TRY(put(f, gm_broker_job_key(&job->id), gm_broker_job_broken(job)));
    }
    for (uint32_t i = all ? 0 : job->losses.curve_fresh; i < gm_broker_loss_curve_blocks(job);
         i++) {
        const struct gm_bytes block = gm_broker_loss_curve_block(job, i);
        gm_schema_put(gm_broker_bytes_fields, &block, &f->value);
        GM_TRY(put(f, gm_broker_loss_curve_key(&job->id, i), NULL));
    }
    return GM_OK;
}

static enum gm_status jobs_put(struct flush *f, bool all)
{
    const struct gm_broker_job_index *index = &f->broker->index;
    struct gm_broker_job *const *jobs = all ? f->broker->jobs : index->active;
    for (size_t i = 0; i < (all ? f->broker->job_count : index->active_count); i++)
        GM_TRY(job_put(f, jobs[i], all));
    for (const struct gm_broker_job *job = index->visited; !all && job != NULL;
         job = job->listing.visited_next)
        GM_TRY(job_put(f, job, false));
    return GM_OK;
}

static enum gm_status few_put(struct flush *f, bool all)
{
    const struct gm_broker *broker = f->broker;
    GM_TRY(jobs_put(f, all));
    for (uint32_t i = 0; i < broker->config.partition_count; i++) {
        const struct gm_broker_partition *partition = &broker->partitions.at[i];
        if (!partition->dirty && (!all || partition->sent + partition->seen == 0))
            continue;
        gm_schema_put(gm_broker_partition_fields, partition, &f->value);
        GM_TRY(put(f, gm_broker_partition_key(i + 1), NULL));
    }
    if (!broker->ledger.book.dirty && (!all || broker->ledger.book.next == 0))
        return GM_OK;
    gm_broker_book_encode(&broker->ledger.book, &f->value);
    return put(f, gm_broker_book_key(), NULL);
}

static void few_clean(struct gm_broker *broker)
{
    gm_broker_index_settle(&broker->index);
    for (uint32_t i = 0; i < broker->config.partition_count; i++)
        broker->partitions.at[i].dirty = false;
    broker->ledger.book.dirty = false;
}

/* ---- what has changed, or all ---- */

/* Parts of jobs first: a lease's rules take in its task's, and the one that breaks is named. */
static enum gm_status changed_put(struct flush *f)
{
    const struct gm_broker_mark *first = f->broker->marks.first;
    GM_TRY(few_put(f, false));
    for (const struct gm_broker_mark *mark = first; mark != NULL; mark = mark->next)
        GM_TRY(mark->job != NULL ? object_put(f, mark) : GM_OK);
    for (const struct gm_broker_mark *mark = first; mark != NULL; mark = mark->next)
        GM_TRY(mark->job == NULL ? object_put(f, mark) : GM_OK);
    return GM_OK;
}

enum gm_status gm_broker_flush(struct gm_broker *broker)
{
    struct flush f = {.broker = broker, .out = broker->out};
    gm_buf_init(&f.value, GM_ENTRY_VALUE_MAX);
    const enum gm_status status = changed_put(&f);
    gm_buf_fini(&f.value);
    GM_TRY(status);
    few_clean(broker);
    gm_broker_marks_clear(&broker->marks);
    return GM_OK;
}

#define TABLE_PUT(f, table, count)                                                                 \
    for (size_t at = 0; at < (count); at++)                                                        \
    GM_TRY(object_put(f, &(table)[at]->mark))

static enum gm_status all_put(struct flush *f)
{
    const struct gm_broker *broker = f->broker;
    GM_TRY(few_put(f, true));
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        TABLE_PUT(f, job->kept, job->kept_count);
        TABLE_PUT(f, job->tasks, job->task_count);
        TABLE_PUT(f, job->provenance, job->provenance_count);
        TABLE_PUT(f, job->past, job->past_count);
        TABLE_PUT(f, job->feeds, job->feed_count);
    }
    TABLE_PUT(f, broker->leases, broker->lease_count);
    TABLE_PUT(f, broker->workers, broker->worker_count);
    for (size_t i = 0; i < broker->buyers.count; i++) {
        if (broker->buyers.at[i]->charged.unix_ms != 0)
            GM_TRY(object_put(f, &broker->buyers.at[i]->mark));
    }
    GM_TRY(gm_broker_devices_snapshot(broker, f->out));
    TABLE_PUT(f, broker->staged, broker->staged_count);
    TABLE_PUT(f, broker->ledger.accounts, broker->ledger.account_count);
    TABLE_PUT(f, broker->ledger.lots, broker->ledger.lot_count);
    TABLE_PUT(f, broker->ledger.debts, broker->ledger.debt_count);
    TABLE_PUT(f, broker->ledger.orders, broker->ledger.order_count);
    GM_TRY(gm_broker_dispute_records_snapshot(broker, f->out));
    GM_TRY(gm_broker_model_pay_snapshot(broker, f->out));
    GM_TRY(gm_broker_options_snapshot(broker, f->out));
    return gm_broker_members_snapshot(broker, f->out);
}

enum gm_status gm_broker_snapshot(const struct gm_broker *broker, struct gm_broker_out *out)
{
    struct flush f = {.broker = broker, .out = out, .all = true};
    gm_buf_init(&f.value, GM_ENTRY_VALUE_MAX);
    const enum gm_status status = all_put(&f);
    gm_buf_fini(&f.value);
    return status;
}
