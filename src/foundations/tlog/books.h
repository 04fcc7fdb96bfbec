/* Rebuilds the ledger's balances from the log's end-of-day leaves, and checks these rules:
   - Days only increase, and each day's changes sum to 0.
   - No account except "outside" is negative.
   - No account is touched by more entries than were logged since the previous day's end.
   - Credits that went to a blockchain address or were burnt stay there.
   - New terms take effect only if the required operators have signed them.
   The functions are pure. */
#ifndef GM_TLOG_BOOKS_H
#define GM_TLOG_BOOKS_H

#include "foundations/tlog/assent.h"
#include "foundations/tlog/leaf.h"

struct gm_tlog_balance {
    struct gm_account account;
    int64_t nano;
    uint64_t day; /* the day of the last change; `before_nano` is the balance before that day */
    int64_t before_nano;
};

/* The ledger's state after the leaves read so far. Start with a zeroed struct. */
struct gm_tlog_books {
    uint64_t day;           /* the latest day that has an end-of-day leaf */
    uint64_t part, parts;   /* that day's leaves seen and expected; equal once it is complete */
    uint64_t entries;       /* ledger entries logged since the last day ended */
    struct gm_account last; /* the last account seen in the day's leaves */
    int64_t sum_nano;       /* the sum of the day's balance changes so far */
    struct gm_tlog_balance *list; /* the nonzero balances, sorted by account */
    size_t count;
    int64_t totals_nano[GM_ACCOUNT_KINDS];
    struct gm_tlog_assent assent;
};

/* Applies the log's next leaf. Returns GM_UNTRUSTED, naming the rule, if the leaf breaks one;
   `books` is then unusable. */
enum gm_status gm_tlog_books_leaf_apply(struct gm_tlog_books *books, const struct gm_leaf *leaf,
                                        struct gm_error *err) GM_MUST_USE;
int64_t gm_tlog_books_balance(const struct gm_tlog_books *books, const struct gm_account *account);
void gm_tlog_books_fini(struct gm_tlog_books *books);

#endif
