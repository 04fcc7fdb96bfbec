#include "roles/broker/server/store/requests.h"

#include <string.h>

enum { CHUNK_ENTRIES = 4096 };

static enum gm_status record_check(const struct gm_entry *entry, struct gm_error *err)
{
    if (entry->value.size_bytes != GM_BROKER_REQUEST_BYTES)
        return gm_error_set(err, GM_INVALID, "a request's record has %zu bytes, not %d",
                            entry->value.size_bytes, GM_BROKER_REQUEST_BYTES);
    return GM_OK;
}

struct lookup {
    uint8_t record[GM_BROKER_REQUEST_BYTES];
    bool found;
};

static enum gm_status lookup_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct lookup *lookup = ctx;
    GM_TRY(record_check(entry, err));
    memcpy(lookup->record, entry->value.data, GM_BROKER_REQUEST_BYTES);
    lookup->found = true;
    return GM_OK;
}

static enum gm_status record_find(void *ctx, const struct gm_entry_key *key, uint8_t *record,
                                  bool *found)
{
    struct gm_store **store = ctx;
    struct lookup lookup = {.found = false};
    const enum gm_status status = gm_store_get(*store, *key, lookup_visit, &lookup, NULL);
    /* Retries once, since the first read after a database failover finds the connection broken. */
    GM_TRY(status == GM_IO ? gm_store_get(*store, *key, lookup_visit, &lookup, NULL) : status);
    memcpy(record, lookup.record, GM_BROKER_REQUEST_BYTES);
    *found = lookup.found;
    return GM_OK;
}

struct gm_broker_requests gm_store_requests(struct gm_store **store)
{
    return (struct gm_broker_requests){store, record_find};
}

enum gm_status gm_store_revision_read(struct gm_store *store,
                                      uint8_t out[static GM_BROKER_REQUEST_BYTES],
                                      struct gm_error *err)
{
    const struct gm_entry_key key = {.kind = GM_ENTRY_REVISION};
    const struct gm_entry_key after = {.kind = GM_ENTRY_REVISION + 1};
    struct lookup lookup = {.found = false};
    GM_TRY(gm_store_range(store, &key, &after, lookup_visit, &lookup, err));
    memcpy(out, lookup.record, GM_BROKER_REQUEST_BYTES);
    return GM_OK;
}

struct chunk {
    struct gm_broker_out out;
    uint64_t first, end;
    struct gm_entry_key next; /* The key at which the next chunk begins. */
};

static enum gm_status chunk_visit(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct chunk *chunk = ctx;
    chunk->next = entry->key;
    if (chunk->out.entry_count == CHUNK_ENTRIES)
        return GM_CANCELLED;
    GM_TRY(record_check(entry, err));
    const uint64_t length = gm_load_u64(entry->value.data + GM_HASH_SIZE);
    if (length < chunk->first || length > chunk->end)
        return GM_OK;
    const enum gm_status status = gm_broker_out_put(&chunk->out, entry->key, entry->value);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "no memory for the ledger's copy");
}

static enum gm_status chunks_copy(struct gm_store *from, struct gm_store *to, struct chunk *chunk,
                                  struct gm_error *err)
{
    const struct gm_entry_key last = {.kind = GM_ENTRY_REQUEST + 1};
    enum gm_status status = GM_CANCELLED;
    while (status == GM_CANCELLED) {
        const struct gm_entry_key first = chunk->next;
        gm_broker_out_reset(&chunk->out);
        status = gm_store_range(from, &first, &last, chunk_visit, chunk, err);
        if ((status == GM_OK || status == GM_CANCELLED) && chunk->out.entry_count > 0)
            GM_TRY(gm_store_apply(to, chunk->out.entries, chunk->out.entry_count, err));
    }
    return status;
}

enum gm_status gm_store_requests_copy(struct gm_store *from, struct gm_store *to, uint64_t first,
                                      uint64_t end, struct gm_error *err)
{
    struct chunk chunk = {.first = first, .end = end, .next = {.kind = GM_ENTRY_REQUEST}};
    gm_broker_out_init(&chunk.out);
    const enum gm_status status = chunks_copy(from, to, &chunk, err);
    gm_broker_out_fini(&chunk.out);
    return status;
}
