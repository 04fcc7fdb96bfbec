/* For decode.c: reads the fields of a stored entry's map, in the order of their keys. */
#ifndef GM_BROKER_DECODE_FIELDS_H
#define GM_BROKER_DECODE_FIELDS_H

#include <string.h>

#include "base/mem.h"
#include "broker/state/table.h"
#include "trust/cbor.h"

static inline enum gm_status u64_read(struct gm_cbor_reader *r, int64_t key, const char *field,
                                      uint64_t max, uint64_t *out)
{
    GM_TRY(gm_cbor_map_key(r, key, field));
    return gm_cbor_read_u64_max(r, field, max, out);
}

static inline enum gm_status u32_read(struct gm_cbor_reader *r, int64_t key, const char *field,
                                      uint32_t *out)
{
    uint64_t value;
    GM_TRY(u64_read(r, key, field, UINT32_MAX, &value));
    *out = (uint32_t)value;
    return GM_OK;
}

static inline enum gm_status exact_read(struct gm_cbor_reader *r, int64_t key, const char *field,
                                        void *out, size_t size_bytes)
{
    GM_TRY(gm_cbor_map_key(r, key, field));
    return gm_cbor_read_exact(r, field, out, size_bytes);
}

static inline enum gm_status text_read(struct gm_cbor_reader *r, int64_t key, const char *field,
                                       char out[static GM_WIRE_TEXT_MAX])
{
    struct gm_bytes bytes;
    GM_TRY(gm_cbor_map_key(r, key, field));
    GM_TRY(gm_cbor_read_bytes(r, field, &bytes));
    if (bytes.size_bytes >= GM_WIRE_TEXT_MAX)
        return gm_error_set(r->err, GM_INVALID, "%s: %zu bytes, at most %d", field,
                            bytes.size_bytes, GM_WIRE_TEXT_MAX - 1);
    if (bytes.size_bytes != 0)
        memcpy(out, bytes.data, bytes.size_bytes);
    out[bytes.size_bytes] = '\0';
    return GM_OK;
}

static inline enum gm_status blob_read(struct gm_cbor_reader *r, int64_t key, const char *field,
                                       struct gm_broker_text *out)
{
    struct gm_bytes bytes;
    GM_TRY(gm_cbor_map_key(r, key, field));
    GM_TRY(gm_cbor_read_bytes(r, field, &bytes));
    return gm_broker_text_set(out, bytes);
}

/* A list of numbers of which there are `count`, or, for a list that may be shorter, at most. */
static inline enum gm_status numbers_take(struct gm_cbor_reader *r, const char *field,
                                          uint64_t *out, size_t count_max, size_t *count)
{
    uint64_t found;
    GM_TRY(gm_cbor_array_begin(r, field, &found));
    if (found > count_max || (count == NULL && found != count_max))
        return gm_error_set(r->err, GM_INVALID, "%s: %llu numbers, expected %zu", field,
                            (unsigned long long)found, count_max);
    for (size_t i = 0; i < found; i++)
        GM_TRY(gm_cbor_read_u64(r, field, &out[i]));
    if (count != NULL)
        *count = (size_t)found;
    return gm_cbor_end(r);
}

static inline enum gm_status numbers_read(struct gm_cbor_reader *r, int64_t key, const char *field,
                                          uint64_t *out, size_t count_max, size_t *count)
{
    GM_TRY(gm_cbor_map_key(r, key, field));
    return numbers_take(r, field, out, count_max, count);
}

/* A list of roots on the heap. */
static inline enum gm_status roots_read(struct gm_cbor_reader *r, int64_t key, const char *field,
                                        struct gm_hash **out, uint32_t *count)
{
    struct gm_bytes bytes;
    GM_TRY(gm_cbor_map_key(r, key, field));
    GM_TRY(gm_cbor_read_bytes(r, field, &bytes));
    if (bytes.size_bytes % sizeof **out != 0)
        return gm_error_set(r->err, GM_INVALID, "%s: %zu bytes, no list of 32", field,
                            bytes.size_bytes);
    *count = (uint32_t)(bytes.size_bytes / sizeof **out);
    *out = gm_mem_new(*count, sizeof **out);
    if (*out == NULL)
        return GM_NO_MEMORY;
    if (bytes.size_bytes != 0)
        memcpy(*out, bytes.data, bytes.size_bytes);
    return GM_OK;
}

#endif
