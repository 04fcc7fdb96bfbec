#include "roles/broker/state/records/record.h"

#include <string.h>

#include "roles/broker/state/segment/doubt.h"

/* Byte offsets in a job's record. Only a prefix of the owner's key is stored. */
enum { AT_PRICE = 0, AT_REDO = 8, AT_FLAGS = 16, AT_OWNER = 17, OWNER_BYTES = 15 };
enum { CANCELLED = 1, NO_RECHECK = 2, CONTRADICTED = 4 };

/* The pending writes are searched first, since earlier events of the same batch are not in the
   store yet. */
enum gm_status gm_broker_record_find(const struct gm_broker *broker, struct gm_entry_key key,
                                     struct gm_broker_record *out)
{
    const struct gm_broker_requests *stored = &broker->config.requests;
    uint8_t value[GM_BROKER_REQUEST_BYTES];
    *out = (struct gm_broker_record){.found = false};
    for (size_t i = broker->out->entry_count; i-- > 0;) {
        const struct gm_entry *entry = &broker->out->entries[i];
        if (gm_entry_key_compare(&entry->key, &key) != 0)
            continue;
        out->found = !entry->drop;
        if (out->found)
            memcpy(out->bytes, entry->value.data, sizeof out->bytes);
        return GM_OK;
    }
    if (stored->find != NULL)
        GM_TRY(stored->find(stored->ctx, &key, value, &out->found));
    if (out->found)
        memcpy(out->bytes, value, sizeof out->bytes);
    return GM_OK;
}

static enum gm_status value_put(struct gm_broker *broker, struct gm_entry_key key,
                                const uint8_t bytes[static GM_HASH_SIZE])
{
    uint8_t value[GM_BROKER_REQUEST_BYTES];
    memcpy(value, bytes, GM_HASH_SIZE);
    gm_store_u64(value + GM_HASH_SIZE, broker->ledger.book.next);
    return gm_broker_out_put(broker->out, key, (struct gm_bytes){value, sizeof value});
}

enum gm_status gm_broker_record_put(struct gm_broker *broker, struct gm_entry_key key,
                                    const uint8_t bytes[static GM_HASH_SIZE])
{
    GM_TRY(value_put(broker, key, bytes));
    return gm_broker_ledger_revision_bump(broker);
}

enum gm_status gm_broker_ledger_revision_bump(struct gm_broker *broker)
{
    const struct gm_entry_key key = {.kind = GM_ENTRY_REVISION};
    struct gm_broker_record record;
    GM_TRY(gm_broker_record_find(broker, key, &record));
    gm_store_u64(record.bytes, gm_load_u64(record.bytes) + 1);
    return value_put(broker, key, record.bytes);
}

static struct gm_entry_key job_key(const struct gm_broker_id *job)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_REQUEST, .size_bytes = GM_ID_BYTES};
    memcpy(key.bytes, job->bytes, GM_ID_BYTES);
    return key;
}

/* Returns the flags for the job's record. Cancelling a job that is already done cancels only its
   recheck. */
static uint8_t flags_of(const struct gm_broker_job *job)
{
    const enum gm_job_state shown = gm_broker_job_shown_state(job);
    if (shown == GM_JOB_CANCELLED)
        return CANCELLED | (job->dropped_contradicted ? CONTRADICTED : 0);
    const bool stopped = shown == GM_JOB_DONE && !gm_broker_job_rechecking(job);
    return stopped || job->recheck.choice == GM_RECHECK_KEEP ? NO_RECHECK : 0;
}

enum gm_status gm_broker_job_record(struct gm_broker *broker, const struct gm_broker_job *job)
{
    uint8_t bytes[GM_HASH_SIZE] = {0};
    gm_store_u64(bytes + AT_PRICE, job->budget.price_max);
    gm_store_u64(bytes + AT_REDO, job->budget.redo_ppm);
    bytes[AT_FLAGS] = flags_of(job);
    memcpy(bytes + AT_OWNER, job->owner.bytes, OWNER_BYTES);
    return gm_broker_record_put(broker, job_key(&job->id), bytes);
}

enum gm_status gm_broker_job_record_find(const struct gm_broker *broker,
                                         const struct gm_broker_id *job,
                                         const struct gm_key_public *owner,
                                         struct gm_broker_job_record *out)
{
    struct gm_broker_record record;
    GM_TRY(gm_broker_record_find(broker, job_key(job), &record));
    *out = (struct gm_broker_job_record){
        .found = record.found,
        .owned = record.found && memcmp(record.bytes + AT_OWNER, owner->bytes, OWNER_BYTES) == 0,
        .cancelled = (record.bytes[AT_FLAGS] & CANCELLED) != 0,
        .contradicted = (record.bytes[AT_FLAGS] & CONTRADICTED) != 0,
        .no_recheck = (record.bytes[AT_FLAGS] & NO_RECHECK) != 0,
        .price_max = gm_load_u64(record.bytes + AT_PRICE),
        .redo_ppm = gm_load_u64(record.bytes + AT_REDO),
    };
    return GM_OK;
}

enum gm_status gm_broker_job_record_drop(struct gm_broker *broker, const struct gm_broker_id *job)
{
    return gm_broker_out_drop(broker->out, job_key(job));
}
