#include "foundations/tlog/leaf.h"

#include <assert.h>
#include <inttypes.h>

#include "foundations/trust/cbor/cbor.h"
#include "foundations/trust/sha256.h"

void gm_tlog_chain_add(struct gm_hash *chain, const struct gm_hash *entry)
{
    *chain = gm_sha256(
        (const struct gm_bytes[]){{chain->bytes, GM_HASH_SIZE}, {entry->bytes, GM_HASH_SIZE}}, 2);
}

/* ---- writing ---- */

void gm_leaf_put_entry(struct gm_buf *out, const struct gm_hash *entry)
{
    gm_cbor_put_array(out, 2);
    gm_cbor_put_u64(out, GM_LEAF_ENTRY);
    gm_cbor_put_bytes(out, entry->bytes, GM_HASH_SIZE);
}

static void token_leaf_put(struct gm_buf *out, enum gm_leaf_kind kind, struct gm_bytes token)
{
    gm_cbor_put_array(out, 2);
    gm_cbor_put_u64(out, kind);
    gm_cbor_put_bytes(out, token.data, token.size_bytes);
}

void gm_leaf_put_terms(struct gm_buf *out, struct gm_bytes token)
{
    token_leaf_put(out, GM_LEAF_TERMS, token);
}

void gm_leaf_put_payout(struct gm_buf *out, struct gm_bytes token)
{
    token_leaf_put(out, GM_LEAF_PAYOUT, token);
}

void gm_leaf_put_other_checkpoint(struct gm_buf *out, struct gm_bytes text)
{
    token_leaf_put(out, GM_LEAF_OTHER, text);
}

static size_t row_slot_count(const struct gm_tlog_row *row)
{
    return row->account.bytes[0] == GM_ACCOUNT_CHAIN ? 2 : 1;
}

/* Returns the index of the first row that no longer fits into a leaf that begins with row
   `first`. */
static size_t leaf_rows_end(const struct gm_tlog_row *rows, size_t row_count, size_t first)
{
    size_t room = 0;
    while (first < row_count && room + row_slot_count(&rows[first]) <= GM_LEAF_ROWS_MAX)
        room += row_slot_count(&rows[first++]);
    return first;
}

size_t gm_leaf_day_part_count(const struct gm_tlog_row *rows, size_t row_count)
{
    size_t parts = 0;
    for (size_t at = 0; at < row_count; at = leaf_rows_end(rows, row_count, at))
        parts++;
    return parts;
}

void gm_leaf_put_day(struct gm_buf *out, uint64_t day, const struct gm_tlog_row *rows,
                     size_t row_count, size_t part)
{
    size_t first = 0;
    for (size_t i = 0; i < part; i++)
        first = leaf_rows_end(rows, row_count, first);
    const size_t end = leaf_rows_end(rows, row_count, first);
    assert(first < end);
    gm_cbor_put_array(out, 5);
    gm_cbor_put_u64(out, GM_LEAF_DAY);
    gm_cbor_put_u64(out, day);
    gm_cbor_put_u64(out, part);
    gm_cbor_put_u64(out, gm_leaf_day_part_count(rows, row_count));
    gm_cbor_put_array(out, end - first);
    for (const struct gm_tlog_row *row = rows + first; row < rows + end; row++) {
        gm_cbor_put_array(out, 4);
        gm_account_put(out, &row->account);
        gm_cbor_put_i64(out, row->change_nano);
        gm_cbor_put_u64(out, row->count);
        gm_cbor_put_bytes(out, row->chain.bytes, GM_HASH_SIZE);
    }
}

/* ---- reading ---- */

static enum gm_status row_read(struct gm_cbor_reader *reader, struct gm_tlog_row *row)
{
    GM_TRY(gm_cbor_array_begin(reader, "row", NULL));
    GM_TRY(gm_account_read(reader, "account", &row->account));
    GM_TRY(gm_cbor_read_i64(reader, "change", &row->change_nano));
    GM_TRY(gm_cbor_read_u64(reader, "count", &row->count));
    GM_TRY(gm_cbor_read_exact(reader, "chain", row->chain.bytes, GM_HASH_SIZE));
    return gm_cbor_end(reader);
}

/* Reads one part of a day's balance changes. All parts but the last must be full, so that a day has
   only one encoding. */
static enum gm_status day_read(struct gm_cbor_reader *reader, struct gm_leaf *out)
{
    uint64_t row_count;
    size_t room = 0;
    GM_TRY(gm_cbor_read_u64_max(reader, "day", GM_LEAF_DAY_MAX, &out->day));
    GM_TRY(gm_cbor_read_u64(reader, "part", &out->part));
    GM_TRY(gm_cbor_read_u64(reader, "parts", &out->parts));
    GM_TRY(gm_cbor_array_begin(reader, "rows", &row_count));
    out->row_count = row_count <= GM_LEAF_ROWS_MAX ? (size_t)row_count : 0;
    for (size_t i = 0; i < out->row_count; i++) {
        GM_TRY(row_read(reader, &out->rows[i]));
        if (i > 0 && gm_account_compare(&out->rows[i - 1].account, &out->rows[i].account) >= 0)
            return gm_error_set(reader->err, GM_INVALID,
                                "day: row %zu is not behind the one before", i);
        room += row_slot_count(&out->rows[i]);
    }
    /* A full part may have one slot free, because the next row may need two. */
    if (out->part >= out->parts || out->row_count == 0 || room > GM_LEAF_ROWS_MAX ||
        (out->part + 1 < out->parts && room < GM_LEAF_ROWS_MAX - 1))
        return gm_error_set(reader->err, GM_INVALID,
                            "day: part %" PRIu64 " of %" PRIu64 " cannot have %" PRIu64 " rows",
                            out->part, out->parts, row_count);
    return gm_cbor_end(reader);
}

enum gm_status gm_leaf_read(struct gm_leaf *out, struct gm_bytes leaf, struct gm_error *err)
{
    struct gm_cbor_reader reader;
    uint64_t kind;
    gm_cbor_reader_init(&reader, leaf, err);
    GM_TRY(gm_cbor_array_begin(&reader, "leaf", NULL));
    GM_TRY(gm_cbor_read_u64(&reader, "kind", &kind));
    out->kind = (enum gm_leaf_kind)kind;
    if (kind == GM_LEAF_ENTRY)
        GM_TRY(gm_cbor_read_exact(&reader, "entry", out->entry.bytes, GM_HASH_SIZE));
    else if (kind == GM_LEAF_DAY)
        GM_TRY(day_read(&reader, out));
    else if (kind >= GM_LEAF_TERMS && kind <= GM_LEAF_OTHER)
        GM_TRY(gm_cbor_read_bytes(&reader, "token", &out->token));
    else
        return gm_error_set(err, GM_UNSUPPORTED,
                            "a leaf of kind %" PRIu64 ", which a newer gradmill may know", kind);
    GM_TRY(gm_cbor_end(&reader));
    return gm_cbor_read_done(&reader);
}
