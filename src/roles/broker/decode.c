#include <string.h>

#include "foundations/trust/token/token_lease.h"
#include "roles/broker/billing/ledger.h"
#include "roles/broker/billing/model_pay.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/members/records.h"
#include "roles/broker/options.h"
#include "roles/broker/restore.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/records/schemas.h"
#include "roles/broker/state/segment/dispute_records.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

static enum gm_status key_size_check(const struct gm_entry_key *key, size_t size_bytes,
                                     struct gm_error *err)
{
    if (key->size_bytes != size_bytes)
        return gm_error_set(err, GM_INVALID, "entry of kind %d: key of %u bytes, not %zu",
                            (int)key->kind, (unsigned)key->size_bytes, size_bytes);
    return GM_OK;
}

static uint32_t key_u32(const struct gm_entry_key *key, size_t at)
{
    const uint8_t *p = key->bytes + at;
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

/* The job that an entry belongs to; entries of jobs come first. */
static enum gm_status owner_find(struct gm_broker *broker, const struct gm_entry_key *key,
                                 struct gm_broker_job **out, struct gm_error *err)
{
    struct gm_broker_id id = gm_broker_id_of(key->bytes);
    *out = gm_broker_job_find(broker, &id);
    if (*out == NULL)
        return gm_error_set(err, GM_INVALID, "entry of kind %d: its job is not stored",
                            (int)key->kind);
    return GM_OK;
}

static enum gm_status job_load(struct gm_broker *broker, const struct gm_entry_key *key,
                               struct gm_cbor_reader *r)
{
    GM_TRY(key_size_check(key, GM_ID_BYTES, r->err));
    struct gm_broker_job *job;
    struct gm_cbor_reader ahead = *r; /* the job's place in the table depends on its number */
    uint64_t number;
    GM_TRY(gm_cbor_map_key(&ahead, 0, "number"));
    GM_TRY(gm_cbor_read_u64(&ahead, "number", &number));
    enum gm_status status = gm_broker_job_add(broker, number, gm_broker_id_of(key->bytes), &job);
    if (status == GM_EXISTS)
        return gm_error_set(r->err, GM_INVALID, "two jobs have one number");
    GM_TRY(status);
    GM_TRY(gm_schema_pairs_read(gm_broker_job_fields, job, r));
    job->dirty = false;
    return gm_broker_buyer_get(broker, &job->owner, &job->buyer);
}

static enum gm_status kept_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 4, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    uint32_t step = key_u32(key, GM_ID_BYTES);
    GM_TRY(gm_broker_kept_add(job, step, NULL, 0));
    struct gm_broker_kept *kept = gm_broker_kept_find(job, step);
    kept->spent_nano = 0;
    return gm_schema_pairs_read(gm_broker_kept_fields, kept, r);
}

static struct gm_task_id key_task(const struct gm_entry_key *key)
{
    return (struct gm_task_id){(enum gm_task_kind)key_u32(key, GM_ID_BYTES + 4),
                               key_u32(key, GM_ID_BYTES), key_u32(key, GM_ID_BYTES + 8),
                               key_u32(key, GM_ID_BYTES + 12)};
}

static enum gm_status task_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_broker_task *task;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 16, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    GM_TRY(gm_broker_task_add(job, key_task(key), &task));
    return gm_schema_pairs_read(gm_broker_task_fields, task, r);
}

static enum gm_status past_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_broker_past *past;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 16, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    GM_TRY(gm_broker_past_add(job, key_task(key), &past));
    return gm_schema_pairs_read(gm_broker_past_fields, past, r);
}

static enum gm_status lease_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                 struct gm_cbor_reader *r)
{
    struct gm_broker_lease *lease, named;
    struct gm_cbor_reader ahead = *r; /* leases are also indexed by their worker's key */
    const struct gm_schema_field names[] = {gm_broker_lease_fields[0], gm_broker_lease_fields[1],
                                            GM_SCHEMA_END};
    GM_TRY(key_size_check(key, GM_ID_BYTES, r->err));
    struct gm_broker_id id = gm_broker_id_of(key->bytes);
    GM_TRY(gm_schema_pairs_read(names, &named, &ahead));
    GM_TRY(gm_broker_lease_add(broker, &id, &named.key, &lease));
    GM_TRY(gm_schema_pairs_read(gm_broker_lease_fields, lease, r));
    struct gm_lease_token token; /* which alone says under what profile a chain runs */
    if (lease->chain.size != 0 &&
        gm_lease_token_open(&token, (struct gm_bytes){lease->token.data, lease->token.size_bytes},
                            NULL) == GM_OK)
        (void)gm_profile_find(token.profile, &lease->chain.profile);
    if (gm_cbor_map_try_key(r, GM_BROKER_LEASE_SEGMENT_KEY))
        GM_TRY(gm_broker_segment_read(broker, lease, r));
    return gm_schema_pairs_read(gm_broker_lease_last_fields, lease, r);
}

static enum gm_status worker_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                  struct gm_cbor_reader *r)
{
    struct gm_broker_worker *worker;
    struct gm_key_public public_key;
    GM_TRY(key_size_check(key, GM_KEY_SIZE, r->err));
    memcpy(public_key.bytes, key->bytes, GM_KEY_SIZE);
    GM_TRY(gm_broker_worker_get(broker, &public_key, &worker));
    return gm_schema_pairs_read(gm_broker_worker_fields, worker, r);
}

static enum gm_status staged_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                  struct gm_cbor_reader *r)
{
    struct gm_broker_staged *staged;
    struct gm_key_public public_key;
    struct gm_hash root;
    GM_TRY(key_size_check(key, GM_KEY_SIZE + GM_HASH_SIZE, r->err));
    memcpy(public_key.bytes, key->bytes, GM_KEY_SIZE);
    memcpy(root.bytes, key->bytes + GM_KEY_SIZE, GM_HASH_SIZE);
    GM_TRY(gm_broker_staged_add(broker, &public_key, &root, &staged));
    staged->awaited = false;
    return gm_schema_pairs_read(gm_broker_staged_fields, staged, r);
}

static enum gm_status curve_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                 struct gm_cbor_reader *r)
{
    struct gm_broker_job *job;
    struct gm_bytes points;
    GM_TRY(key_size_check(key, GM_ID_BYTES + 4, r->err));
    GM_TRY(owner_find(broker, key, &job, r->err));
    GM_TRY(gm_schema_pairs_read(gm_broker_bytes_fields, &points, r));
    return gm_broker_loss_curve_load(job, key_u32(key, GM_ID_BYTES), points);
}

/* ---- the ledger ---- */

static enum gm_status account_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                   struct gm_cbor_reader *r)
{
    struct gm_broker_account *account;
    struct gm_account name;
    if (!gm_account_from_name(&name, (struct gm_bytes){key->bytes, key->size_bytes}))
        return gm_error_set(r->err, GM_INVALID, "an account of %u bytes", key->size_bytes);
    GM_TRY(gm_broker_account_add(broker, &name, &account));
    return gm_schema_pairs_read(gm_broker_account_fields, account, r);
}

static enum gm_status lot_load(struct gm_broker *broker, const struct gm_entry_key *key,
                               struct gm_cbor_reader *r)
{
    enum { AT_JOB = GM_KEY_SIZE + 8, AT_FEES = AT_JOB + GM_ID_BYTES, FEES_BYTES = 24 };
    struct gm_broker_lot *lot, name = {.fees.known = key->size_bytes != AT_FEES};
    GM_TRY(key_size_check(key, AT_FEES + (name.fees.known ? FEES_BYTES : 0), r->err));
    memcpy(name.key.bytes, key->bytes, GM_KEY_SIZE);
    name.day = (uint64_t)key_u32(key, GM_KEY_SIZE) << 32 | key_u32(key, GM_KEY_SIZE + 4);
    name.job = gm_broker_id_of(key->bytes + AT_JOB);
    if (name.fees.known)
        name.fees = (struct gm_broker_fees){.known = true,
                                            .fee_ppm = key_u32(key, AT_FEES),
                                            .burn_ppm = key_u32(key, AT_FEES + 4),
                                            .stake_ppm = key_u32(key, AT_FEES + 8),
                                            .demand_ppm = key_u32(key, AT_FEES + 12),
                                            .base_price = gm_broker_key_number(key, AT_FEES + 16)};
    GM_TRY(gm_broker_lot_add(broker, &name, &lot));
    return gm_schema_pairs_read(gm_broker_lot_fields, lot, r);
}

static enum gm_status partition_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                     struct gm_cbor_reader *r)
{
    GM_TRY(key_size_check(key, 4, r->err));
    const uint32_t number = key_u32(key, 0);
    if (number == 0 || number > GM_BROKER_PARTITIONS_MAX)
        return gm_error_set(r->err, GM_INVALID, "partition %u", (unsigned)number);
    return gm_schema_pairs_read(gm_broker_partition_fields, &broker->partitions.at[number - 1], r);
}

static enum gm_status book_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                struct gm_cbor_reader *r)
{
    GM_TRY(key_size_check(key, 0, r->err));
    GM_TRY(gm_schema_pairs_read(gm_broker_book_fields, &broker->ledger.book, r));
    for (size_t i = 0; i < GM_TERMS_OPERATORS_MAX &&
                       gm_cbor_map_try_key(r, GM_BROKER_BOOK_ASSENT_KEY + (int64_t)i);
         i++) {
        struct gm_bytes token;
        GM_TRY(gm_cbor_read_bytes(r, "signature", &token));
        GM_TRY(gm_broker_text_set(&broker->ledger.book.assents[i], token));
        broker->ledger.book.assent_count++;
    }
    return GM_OK;
}

enum gm_status gm_broker_load(struct gm_broker *broker, const struct gm_entry *entry,
                              struct gm_error *err)
{
    static enum gm_status (*const loads[])(struct gm_broker *, const struct gm_entry_key *,
                                           struct gm_cbor_reader *) = {
        [GM_ENTRY_JOB] = job_load,
        [GM_ENTRY_STATE] = kept_load,
        [GM_ENTRY_TASK] = task_load,
        [GM_ENTRY_LEASE] = lease_load,
        [GM_ENTRY_KEY] = worker_load,
        [GM_ENTRY_STAGE] = staged_load,
        [GM_ENTRY_PAST] = past_load,
        [GM_ENTRY_ACCOUNT] = account_load,
        [GM_ENTRY_LOT] = lot_load,
        [GM_ENTRY_ORDER] = gm_broker_order_load,
        [GM_ENTRY_BOOK] = book_load,
        [GM_ENTRY_CURVE] = curve_load,
        [GM_ENTRY_DEBT] = gm_broker_debt_load,
        [GM_ENTRY_PARTITION] = partition_load,
        [GM_ENTRY_PROVENANCE] = gm_broker_provenance_load,
        [GM_ENTRY_SEGMENT] = gm_broker_segment_block_load,
        [GM_ENTRY_MEMBER] = gm_broker_members_load,
        [GM_ENTRY_INVITATION] = gm_broker_members_load,
        [GM_ENTRY_ACCESS] = gm_broker_members_load,
        [GM_ENTRY_USAGE] = gm_broker_buyer_load,
        [GM_ENTRY_DEVICE] = gm_broker_device_load,
        [GM_ENTRY_FEED] = gm_broker_feed_load,
        [GM_ENTRY_DISPUTE] = gm_broker_dispute_record_load,
        [GM_ENTRY_OPTIONS] = gm_broker_options_load,
        [GM_ENTRY_MODEL_PAY] = gm_broker_model_pay_load,
        [GM_ENTRY_RESTORED] = gm_broker_restored_load,
        [GM_ENTRY_BAN_DUE] = gm_broker_ban_due_load,
    };
    size_t kind = (size_t)entry->key.kind;
    if (kind == GM_ENTRY_MAIL) /* its own partition reads it */
        return GM_OK;
    if (kind >= sizeof loads / sizeof *loads || loads[kind] == NULL)
        return gm_error_set(err, GM_INVALID, "entry of unknown kind %zu", kind);
    struct gm_cbor_reader r;
    gm_cbor_reader_init(&r, entry->value, err);
    GM_TRY(gm_cbor_map_begin(&r, "entry", NULL));
    GM_TRY(loads[kind](broker, &entry->key, &r));
    gm_broker_marks_clear(&broker->marks);
    GM_TRY(gm_cbor_end(&r));
    return gm_cbor_read_done(&r);
}
