#include "roles/broker/state/buyers.h"

#include <math.h>
#include <stddef.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/cbor/schema.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/state.h"

static int compare_key(const void *key, const void *element)
{
    return memcmp(key, ((const struct gm_broker_buyer *)element)->key.bytes, GM_KEY_SIZE);
}

size_t gm_broker_buyer_index(const struct gm_broker *broker, const struct gm_key_public *key)
{
    int found;
    return gm_list_find((void *const *)broker->buyers.at, broker->buyers.count, key->bytes,
                        compare_key, &found);
}

enum gm_status gm_broker_buyer_get(struct gm_broker *broker, const struct gm_key_public *key,
                                   struct gm_broker_buyer **out)
{
    struct gm_broker_buyers *all = &broker->buyers;
    const size_t at = gm_broker_buyer_index(broker, key);
    if (at < all->count && gm_key_public_equal(&all->at[at]->key, key)) {
        *out = all->at[at];
        return GM_OK;
    }
    GM_TRY(gm_list_room((void **)&all->at, all->count, &all->capacity,
                        sizeof(struct gm_broker_buyer *)));
    struct gm_broker_buyer *buyer = gm_mem_new(1, sizeof *buyer);
    if (buyer == NULL)
        return GM_NO_MEMORY;
    *buyer = (struct gm_broker_buyer){
        .key = *key, .usage.unix_ms = all->unix_ms, .weight = 1, .factor = 1};
    gm_broker_mark_init(&buyer->mark, &broker->marks, GM_ENTRY_USAGE, buyer, NULL);
    /* A new buyer has nothing to store until it is first charged. */
    gm_broker_mark_clear(&buyer->mark);
    *out = buyer;
    return gm_list_insert((void ***)&all->at, &all->count, &all->capacity, at, buyer);
}

void gm_broker_buyers_fini(struct gm_broker_buyers *buyers)
{
    for (size_t i = 0; i < buyers->count; i++)
        gm_mem_free(buyers->at[i]);
    gm_mem_free((void *)buyers->at);
}

struct gm_entry_key gm_broker_buyer_key(const struct gm_broker_buyer *buyer)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_USAGE, .size_bytes = GM_KEY_SIZE};
    memcpy(key.bytes, buyer->key.bytes, GM_KEY_SIZE);
    return key;
}

static const struct gm_schema_field usage_fields[] = {
    GM_SCHEMA_FIELD(struct gm_broker_usage, 0, flops, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct gm_broker_usage, 1, turn, &gm_schema_uint),
    GM_SCHEMA_FIELD(struct gm_broker_usage, 2, unix_ms, &gm_schema_uint),
    GM_SCHEMA_END,
};

void gm_broker_buyer_encode(const struct gm_broker_buyer *buyer, struct gm_buf *out)
{
    gm_schema_put(usage_fields, &buyer->charged, out);
}

enum gm_status gm_broker_buyer_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                    struct gm_cbor_reader *r)
{
    struct gm_broker_usage usage = {0};
    struct gm_broker_buyer *buyer;
    struct gm_key_public owner;
    GM_TRY(gm_schema_pairs_read(usage_fields, &usage, r));
    if (key->size_bytes != GM_KEY_SIZE || !isfinite(usage.flops + usage.turn) || usage.flops < 0 ||
        usage.turn < 0)
        return gm_error_set(r->err, GM_INVALID, "a buyer's usage is damaged");
    memcpy(owner.bytes, key->bytes, GM_KEY_SIZE);
    GM_TRY(gm_broker_buyer_get(broker, &owner, &buyer));
    buyer->charged = usage;
    return GM_OK;
}
