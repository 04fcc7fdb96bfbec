#include "broker/state/buyers.h"

#include <math.h>
#include <stddef.h>
#include <string.h>

#include "base/mem.h"
#include "broker/state/list.h"
#include "broker/state/state.h"
#include "trust/cbor.h"

static int compare_key(const void *key, const void *element)
{
    return memcmp(key, ((const struct gm_broker_buyer *)element)->key.bytes, GM_KEY_SIZE);
}

size_t gm_broker_buyer_place(const struct gm_broker *broker, const struct gm_key_public *key)
{
    int found;
    return gm_list_find((void *const *)broker->buyers.at, broker->buyers.count, key->bytes,
                        compare_key, &found);
}

enum gm_status gm_broker_buyer_get(struct gm_broker *broker, const struct gm_key_public *key,
                                   struct gm_broker_buyer **out)
{
    struct gm_broker_buyers *all = &broker->buyers;
    const size_t at = gm_broker_buyer_place(broker, key);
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
    gm_broker_mark_clear(&buyer->mark); /* there is nothing to store before its first charge */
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

/* The figures are stored as the bits of doubles. */
enum { USAGE_NUMBERS = offsetof(struct gm_broker_usage, recent) / sizeof(uint64_t) };

void gm_broker_buyer_encode(const struct gm_broker_buyer *buyer, struct gm_buf *out)
{
    uint64_t numbers[USAGE_NUMBERS];
    memcpy(numbers, &buyer->charged, sizeof numbers);
    gm_cbor_put_map(out, USAGE_NUMBERS);
    for (size_t i = 0; i < USAGE_NUMBERS; i++) {
        gm_cbor_put_u64(out, i);
        gm_cbor_put_u64(out, numbers[i]);
    }
}

enum gm_status gm_broker_buyer_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                    struct gm_cbor_reader *r)
{
    uint64_t numbers[USAGE_NUMBERS];
    struct gm_broker_usage usage = {0};
    struct gm_broker_buyer *buyer;
    struct gm_key_public owner;
    for (int i = 0; i < USAGE_NUMBERS; i++) {
        GM_TRY(gm_cbor_map_key(r, i, "usage"));
        GM_TRY(gm_cbor_read_u64(r, "usage", &numbers[i]));
    }
    memcpy(&usage, numbers, sizeof numbers);
    if (key->size_bytes != GM_KEY_SIZE || !isfinite(usage.flops + usage.turn) || usage.flops < 0 ||
        usage.turn < 0)
        return gm_error_set(r->err, GM_INVALID, "a buyer's usage is damaged");
    memcpy(owner.bytes, key->bytes, GM_KEY_SIZE);
    GM_TRY(gm_broker_buyer_get(broker, &owner, &buyer));
    buyer->charged = usage;
    return GM_OK;
}
