/* Settlement history: the Merkle roots by which contracts on chains pay, computed again from the
   balances in a broker's transparency log. */
#ifndef GM_SETTLEMENT_HISTORY_H
#define GM_SETTLEMENT_HISTORY_H

#include "foundations/settlement/payout_list.h"

/* One contract's Merkle root at the end of a day that had a settlement. */
struct gm_payout_root {
    uint64_t day;
    struct gm_chain_contract contract;
    size_t addresses;
    struct gm_payout_amount sum;
    struct gm_hash root;
};

/* Start with this struct zeroed. To have one day's claim files written too, set `claims` to the
   day, such as 2026-12-24, and `dir` to the output folder. */
struct gm_payout_history {
    const char *claims, *dir; /* If `claims` is NULL, no claim files are written. */
    bool written;
    /* If the caller names a day in `since`, `totals` has every account on a chain at the end of
       the last day, and each `before_nano` is the account's balance when the named day began. */
    const char *since;
    struct gm_payout_list totals;
    struct gm_payout_root *list;
    size_t count, capacity;
};

/* Call this when the last day in the replayed ledger `books` has ended. It adds the root of each
   contract whose accounts changed on that day. */
enum gm_status gm_payout_history_add(struct gm_payout_history *history,
                                     const struct gm_tlog_books *books,
                                     struct gm_error *err) GM_MUST_USE;
void gm_payout_history_fini(struct gm_payout_history *history);

#endif
