#include "roles/broker/state/table.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/records/codec.h"

bool gm_broker_id_equal(const struct gm_broker_id *a, const struct gm_broker_id *b)
{
    return memcmp(a->bytes, b->bytes, GM_ID_BYTES) == 0;
}

struct gm_broker_id gm_broker_id_of(const uint8_t bytes[static GM_ID_BYTES])
{
    struct gm_broker_id id;
    memcpy(id.bytes, bytes, GM_ID_BYTES);
    return id;
}

bool gm_broker_is_house(const struct gm_broker *broker, const struct gm_key_public *key)
{
    return gm_key_public_among(key, broker->config.house, broker->config.house_count);
}

enum gm_status gm_broker_text_set(struct gm_broker_text *text, struct gm_bytes bytes)
{
    uint8_t *copy = gm_mem_new(bytes.size_bytes, 1);
    if (copy == NULL)
        return GM_NO_MEMORY;
    if (bytes.size_bytes != 0)
        memcpy(copy, bytes.data, bytes.size_bytes);
    gm_mem_free(text->data);
    *text = (struct gm_broker_text){copy, bytes.size_bytes};
    return GM_OK;
}

void gm_broker_text_fini(struct gm_broker_text *text)
{
    gm_mem_free(text->data);
    *text = (struct gm_broker_text){0};
}

/* ---- leases ---- */

static int compare_lease(const void *key, const void *element)
{
    const struct gm_broker_lease *lease = element;
    return memcmp(key, lease->id.bytes, GM_ID_BYTES);
}

struct gm_broker_lease *gm_broker_lease_find(const struct gm_broker *broker,
                                             const struct gm_broker_id *id)
{
    int found;
    size_t at = gm_list_find((void *const *)broker->leases, broker->lease_count, id->bytes,
                             compare_lease, &found);
    return found ? broker->leases[at] : NULL;
}

/* Finds the first of a key's leases, or the place behind them. */
static int compare_first(const void *key, const void *element)
{
    const struct gm_broker_lease *lease = element;
    return memcmp(key, lease->key.bytes, GM_KEY_SIZE) <= 0 ? -1 : 1;
}

static int compare_behind(const void *key, const void *element)
{
    const struct gm_broker_lease *lease = element;
    return memcmp(key, lease->key.bytes, GM_KEY_SIZE) < 0 ? -1 : 1;
}

struct gm_broker_leases gm_broker_leases_of(const struct gm_broker *broker,
                                            const struct gm_key_public *key)
{
    int found;
    void *const *all = (void *const *)broker->by_key;
    const size_t first = gm_list_find(all, broker->lease_count, key, compare_first, &found);
    const size_t behind = gm_list_find(all, broker->lease_count, key, compare_behind, &found);
    return (struct gm_broker_leases){first < behind ? broker->by_key + first : NULL,
                                     behind - first};
}

static int compare_by_key(const void *key, const void *element)
{
    const struct gm_broker_lease *a = key, *b = element;
    const int order = memcmp(a->key.bytes, b->key.bytes, GM_KEY_SIZE);
    return order != 0 ? order : compare_lease(a->id.bytes, b);
}

static size_t place_by_key(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    int found;
    return gm_list_find((void *const *)broker->by_key, broker->lease_count, lease, compare_by_key,
                        &found);
}

enum gm_status gm_broker_lease_add(struct gm_broker *broker, const struct gm_broker_id *id,
                                   const struct gm_key_public *key, struct gm_broker_lease **out)
{
    int found;
    size_t count = broker->lease_count;
    size_t at =
        gm_list_find((void *const *)broker->leases, count, id->bytes, compare_lease, &found);
    if (found)
        return GM_EXISTS;
    struct gm_broker_lease *lease = gm_mem_new(1, sizeof *lease);
    if (lease == NULL)
        return GM_NO_MEMORY;
    lease->id = *id;
    lease->key = *key;
    gm_broker_mark_init(&lease->mark, &broker->marks, GM_ENTRY_LEASE, lease, NULL);
    *out = lease;
    GM_TRY(gm_list_insert((void ***)&broker->by_key, &count, &broker->by_key_capacity,
                          place_by_key(broker, lease), lease));
    return gm_list_insert((void ***)&broker->leases, &broker->lease_count, &broker->lease_capacity,
                          at, lease);
}

void gm_broker_lease_free(struct gm_broker_lease *lease)
{
    gm_broker_text_fini(&lease->token);
    gm_broker_text_fini(&lease->attestation);
    gm_broker_text_fini(&lease->receipt);
    gm_broker_text_fini(&lease->verdict_token);
    gm_broker_text_fini(&lease->challenge);
    gm_broker_text_fini(&lease->answer);
    gm_broker_text_fini(&lease->answered);
    gm_mem_free(lease->brought);
    gm_broker_segment_free(lease->segment);
    gm_broker_text_fini(&lease->inputs);
    gm_mem_free(lease);
}

enum gm_status gm_broker_lease_remove(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    int found;
    size_t count = broker->lease_count;
    const size_t at =
        gm_list_find((void *const *)broker->leases, count, lease->id.bytes, compare_lease, &found);
    GM_TRY(gm_broker_out_drop(broker->out, gm_broker_lease_key(&lease->id)));
    gm_list_remove((void **)broker->by_key, &count, place_by_key(broker, lease));
    gm_list_remove((void **)broker->leases, &broker->lease_count, at);
    gm_broker_mark_clear(&lease->mark);
    gm_broker_lease_free(lease);
    return GM_OK;
}

/* ---- workers and peers: both begin with their key ---- */

static int compare_key_first(const void *key, const void *element)
{
    return memcmp(key, element, GM_KEY_SIZE);
}

struct gm_broker_worker *gm_broker_worker_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key)
{
    int found;
    size_t at = gm_list_find((void *const *)broker->workers, broker->worker_count, key->bytes,
                             compare_key_first, &found);
    return found ? broker->workers[at] : NULL;
}

enum gm_status gm_broker_worker_get(struct gm_broker *broker, const struct gm_key_public *key,
                                    struct gm_broker_worker **out)
{
    int found;
    size_t at = gm_list_find((void *const *)broker->workers, broker->worker_count, key->bytes,
                             compare_key_first, &found);
    if (found) {
        *out = broker->workers[at];
        return GM_OK;
    }
    struct gm_broker_worker *worker = gm_mem_new(1, sizeof *worker);
    if (worker == NULL)
        return GM_NO_MEMORY;
    worker->key = *key;
    gm_broker_mark_init(&worker->mark, &broker->marks, GM_ENTRY_KEY, worker, NULL);
    *out = worker;
    return gm_list_insert((void ***)&broker->workers, &broker->worker_count,
                          &broker->worker_capacity, at, worker);
}

struct gm_broker_peer *gm_broker_peer_find(const struct gm_broker *broker,
                                           const struct gm_key_public *key)
{
    int found;
    size_t at = gm_list_find((void *const *)broker->peers, broker->peer_count, key->bytes,
                             compare_key_first, &found);
    return found ? broker->peers[at] : NULL;
}

void gm_broker_slot_rest(struct gm_broker_slot *slot, const struct gm_broker_id *job,
                         uint64_t until_mono_ms)
{
    struct gm_broker_rest *oldest = slot->rests;
    for (size_t i = 1; i < sizeof slot->rests / sizeof *slot->rests; i++) {
        if (slot->rests[i].until_mono_ms < oldest->until_mono_ms)
            oldest = &slot->rests[i];
    }
    *oldest = (struct gm_broker_rest){*job, until_mono_ms};
}

bool gm_broker_slot_is_resting(const struct gm_broker_slot *slot, const struct gm_broker_id *job,
                               uint64_t mono_ms)
{
    for (size_t i = 0; i < sizeof slot->rests / sizeof *slot->rests; i++) {
        if (mono_ms < slot->rests[i].until_mono_ms && gm_broker_id_equal(&slot->rests[i].job, job))
            return true;
    }
    return false;
}

enum gm_status gm_broker_peer_get(struct gm_broker *broker, const struct gm_key_public *key,
                                  struct gm_broker_peer **out)
{
    int found;
    size_t at = gm_list_find((void *const *)broker->peers, broker->peer_count, key->bytes,
                             compare_key_first, &found);
    if (found) {
        *out = broker->peers[at];
        return GM_OK;
    }
    struct gm_broker_peer *peer = gm_mem_new(1, sizeof *peer);
    if (peer == NULL)
        return GM_NO_MEMORY;
    peer->key = *key;
    peer->house = gm_broker_is_house(broker, key);
    *out = peer;
    return gm_list_insert((void ***)&broker->peers, &broker->peer_count, &broker->peer_capacity, at,
                          peer);
}

void gm_broker_peer_free(struct gm_broker_peer *peer)
{
    gm_broker_text_fini(&peer->sites);
    gm_mem_free(peer);
}

/* ---- staged blobs: begin with key and root, one after the other ---- */

static void staged_name(uint8_t name[static GM_KEY_SIZE + GM_HASH_SIZE],
                        const struct gm_key_public *key, const struct gm_hash *root)
{
    memcpy(name, key->bytes, GM_KEY_SIZE);
    memcpy(name + GM_KEY_SIZE, root->bytes, GM_HASH_SIZE);
}

static int compare_staged(const void *key, const void *element)
{
    const struct gm_broker_staged *staged = element;
    uint8_t name[GM_KEY_SIZE + GM_HASH_SIZE];
    staged_name(name, &staged->key, &staged->root);
    return memcmp(key, name, sizeof name);
}

struct gm_broker_staged *gm_broker_staged_find(const struct gm_broker *broker,
                                               const struct gm_key_public *key,
                                               const struct gm_hash *root)
{
    uint8_t name[GM_KEY_SIZE + GM_HASH_SIZE];
    int found;
    staged_name(name, key, root);
    size_t at = gm_list_find((void *const *)broker->staged, broker->staged_count, name,
                             compare_staged, &found);
    return found ? broker->staged[at] : NULL;
}

enum gm_status gm_broker_staged_add(struct gm_broker *broker, const struct gm_key_public *key,
                                    const struct gm_hash *root, struct gm_broker_staged **out)
{
    uint8_t name[GM_KEY_SIZE + GM_HASH_SIZE];
    int found;
    staged_name(name, key, root);
    size_t at = gm_list_find((void *const *)broker->staged, broker->staged_count, name,
                             compare_staged, &found);
    if (found)
        return GM_EXISTS;
    struct gm_broker_staged *staged = gm_mem_new(1, sizeof *staged);
    if (staged == NULL)
        return GM_NO_MEMORY;
    staged->key = *key;
    staged->root = *root;
    staged->awaited = true;
    gm_broker_mark_init(&staged->mark, &broker->marks, GM_ENTRY_STAGE, staged, NULL);
    *out = staged;
    return gm_list_insert((void ***)&broker->staged, &broker->staged_count,
                          &broker->staged_capacity, at, staged);
}

enum gm_status gm_broker_staged_remove(struct gm_broker *broker, size_t at)
{
    struct gm_broker_staged *staged = broker->staged[at];
    GM_TRY(gm_broker_out_drop(broker->out, gm_broker_staged_key(staged)));
    gm_list_remove((void **)broker->staged, &broker->staged_count, at);
    gm_broker_mark_clear(&staged->mark);
    gm_mem_free(staged);
    broker->out->sweep = true;
    return GM_OK;
}

void gm_broker_parked_remove(struct gm_broker *broker, size_t at)
{
    memmove(broker->parked + at, broker->parked + at + 1,
            (broker->parked_count - at - 1) * sizeof *broker->parked);
    broker->parked_count--;
}

void gm_broker_parked_gone(struct gm_broker *broker, uint64_t handle)
{
    for (size_t i = broker->parked_count; i-- > 0;) {
        if (broker->parked[i].handle == handle)
            gm_broker_parked_remove(broker, i);
    }
}
