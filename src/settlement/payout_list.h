/* Payouts of a settlement: all accounts on chains at the end of a day, as the broker lists them or
   as its transparency log adds up to. Both give the same Merkle tree for each contract. */
#ifndef GM_SETTLEMENT_PAYOUT_LIST_H
#define GM_SETTLEMENT_PAYOUT_LIST_H

#include "settlement/payout_tree.h"
#include "tlog/books.h"

/* Begins as zeros. */
struct gm_payout_list {
    uint64_t day;
    struct gm_payout *list; /* sorted by account */
    size_t count;
};

/* The account, then its total and what that was before the day. */
enum { GM_PAYOUT_ROW_BYTES = GM_ACCOUNT_SIZE + 16 };
/* Adds a page of the broker's list. `more`: ask for the page behind the last account. A page of
   another day empties the list, which then has to be read from its start. GM_PEER: an account is on
   no chain. */
enum gm_status gm_payout_list_add(struct gm_payout_list *payouts, uint64_t day,
                                  struct gm_bytes rows, bool *more,
                                  struct gm_error *err) GM_MUST_USE;
/* The list of the last day of the books. */
enum gm_status gm_payout_list_of_books(struct gm_payout_list *out,
                                       const struct gm_tlog_books *books,
                                       struct gm_error *err) GM_MUST_USE;
void gm_payout_list_fini(struct gm_payout_list *payouts);

enum gm_payout_which { GM_PAYOUT_ALL, GM_PAYOUT_CHANGED /* contracts that the day added to */ };
typedef enum gm_status gm_payout_tree_take(void *ctx, const struct gm_payout_tree *tree,
                                           struct gm_error *err);
/* Gives `take` the tree of each contract, unless it has no leaves. The first failure ends it. */
enum gm_status gm_payout_list_trees(const struct gm_payout_list *payouts,
                                    enum gm_payout_which which, gm_payout_tree_take *take,
                                    void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
