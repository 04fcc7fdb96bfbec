/* The leaves of a broker's log, as deterministic CBOR (docs/internals/format-log.md). Pure
 * functions. */
#ifndef GM_TLOG_LEAF_H
#define GM_TLOG_LEAF_H

#include "foundations/base/bytes.h"
#include "foundations/trust/account.h"
#include "foundations/trust/hash.h"

enum {
    GM_LEAF_BYTES_MAX = 65535,
    /* The most account rows in a leaf. A blockchain address's row counts as two. */
    GM_LEAF_ROWS_MAX = 744,
    GM_LEAF_DAY_MAX = 2932896 /* 9999-12-31 */
};

/* One day's net effect on one account. */
struct gm_tlog_row {
    struct gm_account account;
    int64_t change_nano; /* the change of the balance, in nano-credits */
    uint64_t count;      /* the number of the day's ledger entries that touch the account */
    struct gm_hash chain;
};

/* Extends an account's hash chain by a ledger entry. Each day's chain starts as all zeros. */
void gm_tlog_chain_add(struct gm_hash *chain, const struct gm_hash *entry);

/* These numbers are stored in the log, and must never change. */
enum gm_leaf_kind {
    GM_LEAF_ENTRY = 1,
    GM_LEAF_DAY = 2,
    GM_LEAF_TERMS = 3,
    GM_LEAF_PAYOUT = 4,
    GM_LEAF_OTHER = 5,
};

/* Encodes the leaf for a ledger entry. `entry` is the SHA-256 of the entry's signed token. */
void gm_leaf_put_entry(struct gm_buf *out, const struct gm_hash *entry);
void gm_leaf_put_terms(struct gm_buf *out, struct gm_bytes token);
void gm_leaf_put_payout(struct gm_buf *out, struct gm_bytes token);
/* Encodes a leaf that records another log's state, as the text of its checkpoint
   (tlog/checkpoint.h). */
void gm_leaf_put_other_checkpoint(struct gm_buf *out, struct gm_bytes text);
/* Returns how many consecutive leaves a day's summary needs. `rows` are all of the day's rows,
   sorted by account. */
size_t gm_leaf_day_part_count(const struct gm_tlog_row *rows, size_t row_count);
/* Encodes the leaf number `part` of a day's summary. */
void gm_leaf_put_day(struct gm_buf *out, uint64_t day, const struct gm_tlog_row *rows,
                     size_t row_count, size_t part);

struct gm_leaf {
    enum gm_leaf_kind kind;
    struct gm_hash entry; /* set for GM_LEAF_ENTRY */
    /* For TERMS, PAYOUT and OTHER leaves; it points into the encoded leaf. */
    struct gm_bytes token;
    uint64_t day; /* This and the following fields are set for GM_LEAF_DAY. */
    uint64_t part, parts;
    size_t row_count;
    struct gm_tlog_row rows[GM_LEAF_ROWS_MAX];
};

/* Decodes a leaf, and sets only the fields of its kind. Returns GM_UNSUPPORTED for an unknown
   kind. */
enum gm_status gm_leaf_read(struct gm_leaf *out, struct gm_bytes leaf,
                            struct gm_error *err) GM_MUST_USE;

#endif
