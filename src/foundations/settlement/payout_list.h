/* The payouts of a settlement: the balances of all blockchain accounts at the end of a day. They
   come from the broker's list or from replaying its transparency log, and both sources give the
   same Merkle tree for each contract. */
#ifndef GM_SETTLEMENT_PAYOUT_LIST_H
#define GM_SETTLEMENT_PAYOUT_LIST_H

#include "foundations/settlement/payout_tree.h"
#include "foundations/tlog/books.h"

/* The payouts at the end of one day. A zeroed struct is an empty list. */
struct gm_payout_list {
    uint64_t day;
    struct gm_payout *list; /* sorted by account */
    size_t count;
};

/* A row of the broker's list holds the account, its total, and its total before the day. */
enum { GM_PAYOUT_ROW_BYTES = GM_ACCOUNT_SIZE + 16 };
/* Adds one page of the broker's list. If *more is set, the caller requests the page after the last
   account. A page from another day empties the list, which must then be read from the start.
   Returns GM_PEER if an account is not a blockchain account. */
enum gm_status gm_payout_list_add(struct gm_payout_list *payouts, uint64_t day,
                                  struct gm_bytes rows, bool *more,
                                  struct gm_error *err) GM_MUST_USE;
/* Builds the payout list for the last day of the replayed ledger `books`. */
enum gm_status gm_payout_list_from_ledger(struct gm_payout_list *out,
                                          const struct gm_tlog_books *books,
                                          struct gm_error *err) GM_MUST_USE;
void gm_payout_list_fini(struct gm_payout_list *payouts);

enum gm_payout_which {
    GM_PAYOUT_ALL,
    GM_PAYOUT_CHANGED /* only contracts that the day added to */
};
typedef enum gm_status gm_payout_tree_take(void *ctx, const struct gm_payout_tree *tree,
                                           struct gm_error *err);
/* Calls `take` with the Merkle tree of each contract, skipping trees that have no leaves. Stops at
   the first failure. */
enum gm_status gm_payout_list_trees_visit(const struct gm_payout_list *payouts,
                                          enum gm_payout_which which, gm_payout_tree_take *take,
                                          void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
