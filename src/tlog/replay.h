/* Replay of a broker's transparency log: it checks every hash and every rule of the ledger, and
   tells what each day came to. docs/internals/format-log.md. */
#ifndef GM_TLOG_REPLAY_H
#define GM_TLOG_REPLAY_H

#include "tlog/books.h"
#include "tlog/entries.h"
#include "tlog/others.h"

/* What a day came to at its end. */
struct gm_tlog_day {
    uint64_t day;
    int64_t from_outside_nano; /* in that day; the others are balances */
    int64_t totals_nano[GM_ACCOUNT_KINDS];
    size_t accounts; /* that are not at 0 */
    /* Of the account that is asked about: */
    int64_t free_nano, held_nano;
    uint64_t touched; /* entries that the busier of its two accounts had */
    /* Of the tokens that are looked for: */
    uint64_t held; /* tokens that are of that day */
    struct gm_hash chain;
    bool whole; /* they are all that touched this account */
    struct gm_account whole_of;
};

/* Begins as zeros, and is large. The caller fills in the first group of fields. */
struct gm_tlog_replay {
    const char *folder;
    struct gm_vkey vkey;
    bool has_account;
    struct gm_account free, held; /* of the key that is asked about */
    struct gm_tlog_entries entries;
    struct gm_tlog_others others;

    struct gm_checkpoint checkpoint;
    struct gm_tlog_books books;
    struct gm_leaf leaf;
    struct gm_tlog_day *days; /* the last one has not ended */
    size_t day_count, capacity;
};

/* Is told the balances at the end of each day. */
typedef enum gm_status gm_tlog_day_end(void *ctx, const struct gm_tlog_books *books,
                                       struct gm_error *err);
/* GM_UNTRUSTED and GM_INVALID name the file or the leaf that is wrong. */
enum gm_status gm_tlog_replay_run(struct gm_tlog_replay *replay, gm_tlog_day_end *day_end,
                                  void *ctx, struct gm_error *err) GM_MUST_USE;
void gm_tlog_replay_fini(struct gm_tlog_replay *replay);

#endif
