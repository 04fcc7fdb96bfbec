/* The leaves of a broker's log, as deterministic CBOR (docs/internals/format-log.md). Pure
 * functions. */
#ifndef GM_TLOG_LEAF_H
#define GM_TLOG_LEAF_H

#include "base/bytes.h"
#include "trust/account.h"
#include "trust/hash.h"

enum {
    GM_LEAF_BYTES_MAX = 65535,
    GM_LEAF_ROWS_MAX = 744,   /* in a leaf, where that of a chain's address counts as two */
    GM_LEAF_DAY_MAX = 2932896 /* 9999-12-31 */
};

/* What a day did to an account. */
struct gm_tlog_row {
    struct gm_account account;
    int64_t change_nano; /* credits */
    uint64_t count;      /* the day's entries that touch it */
    struct gm_hash chain;
};

/* The chain goes on with an entry; it begins, each day, with zeros. */
void gm_tlog_chain_add(struct gm_hash *chain, const struct gm_hash *entry);

/* Stable. */
enum gm_leaf_kind {
    GM_LEAF_ENTRY = 1,
    GM_LEAF_DAY = 2,
    GM_LEAF_TERMS = 3,
    GM_LEAF_PAYOUT = 4,
    GM_LEAF_OTHER = 5,
};

/* `entry` is the SHA-256 of its token. */
void gm_leaf_put_entry(struct gm_buf *out, const struct gm_hash *entry);
void gm_leaf_put_terms(struct gm_buf *out, struct gm_bytes token);
void gm_leaf_put_payout(struct gm_buf *out, struct gm_bytes token);
/* How far another log was: the text of its checkpoint (tlog/checkpoint.h). */
void gm_leaf_put_other(struct gm_buf *out, struct gm_bytes text);
/* A day's end takes so many leaves, which follow one another in the log. `rows` are all of the
   day's, sorted by account. */
size_t gm_leaf_day_parts(const struct gm_tlog_row *rows, size_t row_count);
/* One of them. */
void gm_leaf_put_day(struct gm_buf *out, uint64_t day, const struct gm_tlog_row *rows,
                     size_t row_count, size_t part);

struct gm_leaf {
    enum gm_leaf_kind kind;
    struct gm_hash entry;  /* ENTRY */
    struct gm_bytes token; /* TERMS, PAYOUT, OTHER: a view */
    uint64_t day;          /* DAY, and what follows */
    uint64_t part, parts;
    size_t row_count;
    struct gm_tlog_row rows[GM_LEAF_ROWS_MAX];
};

/* Sets what belongs to the kind. GM_UNSUPPORTED: a kind that is not known here. */
enum gm_status gm_leaf_read(struct gm_leaf *out, struct gm_bytes leaf,
                            struct gm_error *err) GM_MUST_USE;

#endif
