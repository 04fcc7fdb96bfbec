/* Replays a broker's transparency log. It checks every hash and every rule of the ledger, and
   reports each day's totals. See docs/internals/format-log.md. */
#ifndef GM_TLOG_REPLAY_H
#define GM_TLOG_REPLAY_H

#include "foundations/tlog/books.h"
#include "foundations/tlog/entries.h"
#include "foundations/tlog/others.h"

/* The ledger's totals at the end of one day. */
struct gm_tlog_day {
    uint64_t day;
    int64_t from_outside_nano; /* net inflow during this day; the other amounts are balances */
    int64_t totals_nano[GM_ACCOUNT_KINDS];
    size_t accounts; /* the number of accounts with a nonzero balance */
    /* The available and the escrowed balance of the key that the user asked about. */
    int64_t free_nano, held_nano;
    uint64_t touched; /* the day's entries in the busier of that key's two accounts */
    /* The remaining fields concern the signed ledger entries (tokens) that the user supplied. */
    uint64_t held; /* how many of the user's tokens belong to this day */
    struct gm_hash chain;
    bool whole; /* The tokens are all of the day's entries for the account `whole_of`. */
    struct gm_account whole_of;
};

/* The state of a replay, which is large. The caller zeroes it and fills in the first group of
   fields. */
struct gm_tlog_replay {
    const char *folder;
    struct gm_vkey vkey;
    bool has_account;
    struct gm_account free, held; /* the queried key's available and escrow accounts */
    struct gm_tlog_entries entries;
    struct gm_tlog_others others;

    struct gm_checkpoint checkpoint;
    struct gm_tlog_books books;
    struct gm_leaf leaf;
    struct gm_tlog_day *days; /* The last element is the day that has not ended yet. */
    size_t day_count, capacity;
};

/* A callback that receives the balances at the end of each day. */
typedef enum gm_status gm_tlog_day_end(void *ctx, const struct gm_tlog_books *books,
                                       struct gm_error *err);
/* Replays the whole log. With GM_UNTRUSTED or GM_INVALID, `err` names the faulty file or leaf. */
enum gm_status gm_tlog_replay_run(struct gm_tlog_replay *replay, gm_tlog_day_end *day_end,
                                  void *ctx, struct gm_error *err) GM_MUST_USE;
void gm_tlog_replay_fini(struct gm_tlog_replay *replay);

#endif
