#include "roles/broker/state/records/codec.h"

#include <assert.h>
#include <string.h>

int gm_entry_key_compare(const struct gm_entry_key *a, const struct gm_entry_key *b)
{
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    size_t shorter = a->size_bytes < b->size_bytes ? a->size_bytes : b->size_bytes;
    int order = memcmp(a->bytes, b->bytes, shorter);
    if (order != 0 || a->size_bytes == b->size_bytes)
        return order;
    return a->size_bytes < b->size_bytes ? -1 : 1;
}

/* ---- keys: numbers are big-endian, so that the store's order is theirs ---- */

static void key_add(struct gm_entry_key *key, const void *bytes, size_t size_bytes)
{
    assert(size_bytes <= GM_ENTRY_KEY_MAX - key->size_bytes);
    memcpy(key->bytes + key->size_bytes, bytes, size_bytes);
    key->size_bytes += (uint32_t)size_bytes;
}

static void key_add_u32(struct gm_entry_key *key, uint32_t value)
{
    uint8_t bytes[4] = {(uint8_t)(value >> 24), (uint8_t)(value >> 16), (uint8_t)(value >> 8),
                        (uint8_t)value};
    key_add(key, bytes, sizeof bytes);
}

struct gm_entry_key gm_broker_job_key(const struct gm_broker_id *id)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_JOB};
    key_add(&key, id->bytes, GM_ID_BYTES);
    return key;
}

struct gm_entry_key gm_broker_kept_key(const struct gm_broker_id *job, uint32_t step)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_STATE};
    key_add(&key, job->bytes, GM_ID_BYTES);
    key_add_u32(&key, step);
    return key;
}

static void key_add_task(struct gm_entry_key *key, const struct gm_broker_id *job,
                         struct gm_task_id task)
{
    key_add(key, job->bytes, GM_ID_BYTES);
    key_add_u32(key, task.step);
    key_add_u32(key, (uint32_t)task.kind);
    key_add_u32(key, task.level);
    key_add_u32(key, task.index);
}

struct gm_entry_key gm_broker_task_key(const struct gm_broker_id *job, struct gm_task_id task)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_TASK};
    key_add_task(&key, job, task);
    return key;
}

struct gm_entry_key gm_broker_past_key(const struct gm_broker_id *job, struct gm_task_id task)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_PAST};
    key_add_task(&key, job, task);
    return key;
}

struct gm_entry_key gm_broker_lease_key(const struct gm_broker_id *id)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_LEASE};
    key_add(&key, id->bytes, GM_ID_BYTES);
    return key;
}

struct gm_entry_key gm_broker_worker_key(const struct gm_key_public *worker)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_KEY};
    key_add(&key, worker->bytes, GM_KEY_SIZE);
    return key;
}

struct gm_entry_key gm_broker_staged_key(const struct gm_broker_staged *staged)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_STAGE};
    key_add(&key, staged->key.bytes, GM_KEY_SIZE);
    key_add(&key, staged->root.bytes, GM_HASH_SIZE);
    return key;
}

static void key_add_u64(struct gm_entry_key *key, uint64_t value)
{
    key_add_u32(key, (uint32_t)(value >> 32));
    key_add_u32(key, (uint32_t)value);
}

struct gm_entry_key gm_broker_account_key(const struct gm_account *name)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_ACCOUNT};
    const struct gm_bytes bytes = gm_account_name(name);
    key_add(&key, bytes.data, bytes.size_bytes);
    return key;
}

struct gm_entry_key gm_broker_lot_key(const struct gm_broker_lot *lot)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_LOT};
    key_add(&key, lot->key.bytes, GM_KEY_SIZE);
    key_add_u64(&key, lot->day);
    key_add(&key, lot->job.bytes, GM_ID_BYTES);
    if (!lot->fees.known)
        return key;
    key_add_u32(&key, lot->fees.fee_ppm);
    key_add_u32(&key, lot->fees.burn_ppm);
    key_add_u32(&key, lot->fees.stake_ppm);
    key_add_u32(&key, lot->fees.demand_ppm);
    key_add_u64(&key, lot->fees.base_price);
    return key;
}

struct gm_entry_key gm_broker_loss_curve_key(const struct gm_broker_id *job, uint32_t block)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_CURVE};
    key_add(&key, job->bytes, GM_ID_BYTES);
    key_add_u32(&key, block);
    return key;
}

struct gm_entry_key gm_broker_segment_key(const struct gm_broker_id *lease, uint32_t block)
{
    struct gm_entry_key key = gm_broker_loss_curve_key(lease, block);
    key.kind = GM_ENTRY_SEGMENT;
    return key;
}

struct gm_entry_key gm_broker_debt_key(const struct gm_broker_debt *debt)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_DEBT};
    key_add(&key, debt->key.bytes, GM_KEY_SIZE);
    key_add(&key, debt->job.bytes, GM_ID_BYTES);
    return key;
}

struct gm_entry_key gm_broker_order_key(uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_ORDER};
    key_add_u64(&key, number);
    return key;
}

struct gm_entry_key gm_broker_partition_key(uint32_t partition)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_PARTITION};
    key_add_u32(&key, partition);
    return key;
}

struct gm_entry_key gm_broker_mail_key(uint32_t partition, uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_MAIL};
    key_add_u32(&key, partition);
    key_add_u64(&key, number);
    return key;
}

uint64_t gm_broker_key_number(const struct gm_entry_key *key, uint32_t at)
{
    uint64_t number = 0;
    for (uint32_t i = at; i < key->size_bytes; i++)
        number = number << 8 | key->bytes[i];
    return number;
}

struct gm_entry_key gm_broker_book_key(void)
{
    return (struct gm_entry_key){.kind = GM_ENTRY_BOOK};
}

struct gm_entry_key gm_broker_log_key(uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_LOG};
    key_add_u64(&key, number);
    return key;
}

struct gm_entry_key gm_broker_mention_key(struct gm_bytes party, uint64_t number)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_MENTION};
    key_add(&key, party.data, party.size_bytes);
    key_add_u64(&key, number);
    return key;
}
