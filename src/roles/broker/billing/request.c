#include "roles/broker/billing/request.h"

#include <string.h>

#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/request_id.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/reply.h"

enum { CLAIM_MINUTES = 30 };

static struct gm_entry_key request_key(const struct gm_key_public *sender,
                                       const uint8_t id[static GM_ID_BYTES])
{
    struct gm_entry_key key = {.kind = GM_ENTRY_REQUEST, .size_bytes = GM_KEY_SIZE + GM_ID_BYTES};
    memcpy(key.bytes, sender->bytes, GM_KEY_SIZE);
    memcpy(key.bytes + GM_KEY_SIZE, id, GM_ID_BYTES);
    return key;
}

static const uint8_t *id_of(const struct gm_message *message)
{
    switch (message->type) {
    case GM_MESSAGE_CREDIT:
        return message->credit.request;
    case GM_MESSAGE_BUDGET:
        return message->budget.request;
    case GM_MESSAGE_BOND:
        return message->bond.request;
    default:
        return message->submit.request;
    }
}

static struct gm_request_id request_id_from_note(const struct gm_msg_credit *credit)
{
    return gm_request_id_of_note(credit->key, credit->nano, credit->out != 0, credit->note);
}

/* ---- the hash of a request's arguments ---- */

/* The hash is stored for ever, so its input has an encoding of its own, which must never change: a
   CBOR map, whose key 0 holds one of these numbers. A new argument needs a new key, which is left
   out while the argument has its default. */
enum { KIND_SUBMIT = 30, KIND_BUDGET = 67, KIND_BOND = 82 };

static void number_put(struct gm_buf *out, uint64_t key, uint64_t number)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_u64(out, number);
}

static void bytes_put(struct gm_buf *out, uint64_t key, const uint8_t *data, size_t size_bytes)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_bytes(out, data, size_bytes);
}

static void submit_encode(const struct gm_msg_submit *submit, struct gm_buf *out)
{
    const bool workers = submit->workers.size_bytes > 0, second = submit->second.size_bytes > 0;
    gm_cbor_put_map(out, 7 + 2 * (size_t)workers + second);
    number_put(out, 0, KIND_SUBMIT);
    bytes_put(out, 1, submit->request, GM_ID_BYTES);
    bytes_put(out, 2, submit->recipe, GM_ROOT_BYTES);
    number_put(out, 3, submit->budget_nano);
    number_put(out, 4, submit->price_max);
    number_put(out, 5, submit->redo_ppm);
    bytes_put(out, 6, submit->payees.data, submit->payees.size_bytes);
    if (workers) {
        number_put(out, 7, submit->priority);
        bytes_put(out, 8, submit->workers.data, submit->workers.size_bytes);
    }
    if (second)
        bytes_put(out, 9, submit->second.data, submit->second.size_bytes);
}

static void budget_encode(const struct gm_msg_budget *budget, struct gm_buf *out)
{
    gm_cbor_put_map(out, 6 + (size_t)(budget->recheck != 0));
    number_put(out, 0, KIND_BUDGET);
    bytes_put(out, 1, budget->request, GM_ID_BYTES);
    bytes_put(out, 2, budget->job, GM_ID_BYTES);
    number_put(out, 3, budget->nano);
    number_put(out, 4, budget->price_max);
    number_put(out, 5, budget->redo_ppm);
    if (budget->recheck != 0)
        number_put(out, 6, budget->recheck);
}

static void bond_encode(const struct gm_msg_bond *bond, struct gm_buf *out)
{
    gm_cbor_put_map(out, 4);
    number_put(out, 0, KIND_BOND);
    bytes_put(out, 1, bond->request, GM_ID_BYTES);
    number_put(out, 2, bond->nano);
    number_put(out, 3, bond->out);
}

enum gm_status gm_broker_request_hash(const struct gm_message *message, struct gm_hash *out)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_WIRE_CONTROL_BYTES_MAX);
    switch (message->type) {
    case GM_MESSAGE_CREDIT:
        /* A credit is hashed as its ledger entry records it, because it is posted again from there
           after a failover. */
        gm_buf_append(&bytes, request_id_from_note(&message->credit).bytes, GM_REQUEST_ID_BYTES);
        break;
    case GM_MESSAGE_BUDGET:
        budget_encode(&message->budget, &bytes);
        break;
    case GM_MESSAGE_BOND:
        bond_encode(&message->bond, &bytes);
        break;
    default:
        submit_encode(&message->submit, &bytes);
        break;
    }
    const enum gm_status status = bytes.status;
    if (status == GM_OK)
        *out = gm_blake3_derive("gradmill 2026-12-26 request 1", bytes.data, bytes.size_bytes);
    gm_buf_fini(&bytes);
    return status;
}

/* ---- the quota ---- */

static struct gm_entry_key quota_key(const struct gm_broker *broker)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_REQUEST, .size_bytes = GM_KEY_SIZE};
    memcpy(key.bytes, broker->event->peer.bytes, GM_KEY_SIZE);
    return key;
}

/* How many ids the sender has used today. Its record holds a day and that day's count. */
static enum gm_status quota_read(const struct gm_broker *broker, uint64_t *count)
{
    struct gm_broker_record record;
    GM_TRY(gm_broker_record_find(broker, quota_key(broker), &record));
    const bool today = gm_load_u64(record.bytes) == broker->event->now.unix_ms / GM_DAY_MS;
    *count = today ? gm_load_u64(record.bytes + 8) : 0;
    return GM_OK;
}

static enum gm_status quota_use(struct gm_broker *broker)
{
    uint8_t bytes[GM_HASH_SIZE] = {0};
    uint64_t count;
    GM_TRY(quota_read(broker, &count));
    gm_store_u64(bytes, broker->event->now.unix_ms / GM_DAY_MS);
    gm_store_u64(bytes + 8, count + 1);
    return gm_broker_record_put(broker, quota_key(broker), bytes);
}

static enum gm_status quota_check(struct gm_broker *broker, bool *refused)
{
    uint64_t count;
    GM_TRY(quota_read(broker, &count));
    *refused = count >= GM_BROKER_REQUESTS_PER_DAY &&
               !gm_key_public_equal(&broker->event->peer, &broker->config.key->public_key);
    if (!*refused)
        return GM_OK;
    return gm_broker_out_error(broker->out, broker->event->handle, GM_LIMIT, 0,
                               "this key has used its %d request ids for today (UTC); nothing was "
                               "booked",
                               GM_BROKER_REQUESTS_PER_DAY);
}

/* ---- ids ---- */

/* In the place of a hash, this says that the request's arguments are not known. */
static const uint8_t unknown_arguments[GM_HASH_SIZE];

enum gm_status gm_broker_request_id_record(struct gm_broker *broker,
                                           const struct gm_key_public *sender,
                                           const uint8_t id[static GM_ID_BYTES], bool *added)
{
    struct gm_broker_record record;
    GM_TRY(gm_broker_record_find(broker, request_key(sender, id), &record));
    *added = !record.found;
    return *added ? gm_broker_record_put(broker, request_key(sender, id), unknown_arguments)
                  : GM_OK;
}

enum gm_status gm_broker_request_replay(struct gm_broker *broker, const struct gm_message *done,
                                        bool *answered)
{
    const struct gm_broker_event *event = broker->event;
    const uint8_t *id = id_of(event->message);
    struct gm_broker_record record;
    struct gm_hash hash;
    GM_TRY(gm_broker_record_find(broker, request_key(&event->peer, id), &record));
    const bool known = memcmp(record.bytes, unknown_arguments, GM_HASH_SIZE) != 0;
    /* The id alone cannot answer a submission, which is recognized by its job. */
    *answered = record.found && (known || event->message->type != GM_MESSAGE_SUBMIT);
    if (known) {
        GM_TRY(gm_broker_request_hash(event->message, &hash));
        if (memcmp(record.bytes, hash.bytes, GM_HASH_SIZE) != 0)
            return gm_broker_refuse(broker, GM_EXISTS,
                                    "this id was already used with other arguments or for another "
                                    "command; nothing was booked now");
    }
    return *answered ? gm_broker_out_reply(broker->out, event->handle, done)
                     : quota_check(broker, answered);
}

enum gm_status gm_broker_request_record(struct gm_broker *broker)
{
    const struct gm_key_public *sender = &broker->event->peer;
    const struct gm_message *message = broker->event->message;
    struct gm_hash hash;
    GM_TRY(gm_broker_request_hash(message, &hash));
    if (message->type == GM_MESSAGE_CREDIT && message->credit.note.size_bytes != 0)
        GM_TRY(gm_broker_record_put(
            broker, request_key(sender, request_id_from_note(&message->credit).bytes), hash.bytes));
    GM_TRY(gm_broker_record_put(broker, request_key(sender, id_of(message)), hash.bytes));
    return quota_use(broker);
}

/* Reserves a request id for one partition, by storing that partition and an expiry time. The
   reservation outlasts any running command; by then the partition has recorded the id or refused
   the request. */
static enum gm_status id_claim(struct gm_broker *broker, const struct gm_msg_request_ask *ask)
{
    const uint64_t now_ms = broker->event->now.unix_ms;
    struct gm_entry_key key = request_key(&broker->event->peer, ask->request);
    struct gm_broker_record claim;
    bool refused;
    key.bytes[key.size_bytes++] = 0;
    GM_TRY(gm_broker_record_find(broker, key, &claim));
    const uint64_t holder = gm_load_u64(claim.bytes);
    if (holder != ask->claim && now_ms < gm_load_u64(claim.bytes + 8))
        return gm_broker_out_error(broker->out, broker->event->handle, GM_EXISTS, 0,
                                   "another command has sent this id to partition %llu: repeat it "
                                   "there, or here after %d minutes",
                                   (unsigned long long)holder, CLAIM_MINUTES);
    GM_TRY(quota_check(broker, &refused));
    if (refused)
        return GM_OK;
    gm_store_u64(claim.bytes, ask->claim);
    gm_store_u64(claim.bytes + 8, now_ms + (uint64_t)CLAIM_MINUTES * 60000);
    GM_TRY(gm_broker_record_put(broker, key, claim.bytes));
    GM_TRY(quota_use(broker));
    return gm_broker_ok(broker);
}

enum gm_status gm_broker_request_ask(struct gm_broker *broker, const struct gm_msg_request_ask *ask)
{
    struct gm_broker_record record;
    if (ask->claim != 0)
        return id_claim(broker, ask);
    GM_TRY(gm_broker_record_find(broker, request_key(&broker->event->peer, ask->request), &record));
    return record.found ? gm_broker_ok(broker)
                        : gm_broker_refuse(broker, GM_NOT_FOUND, "no such request");
}
