/* The balances that the ends of days add up to, and the rules that they keep: days only grow, a
   day's changes are 0 together, no account but "outside" is below zero, and none was touched by
   more entries than stand between the ends of two days; what
   went to an address on a chain, or was burnt, stays there; and terms follow others only when those
   who have a say signed them. Pure functions. */
#ifndef GM_TLOG_BOOKS_H
#define GM_TLOG_BOOKS_H

#include "tlog/assent.h"
#include "tlog/leaf.h"

struct gm_tlog_balance {
    struct gm_account account;
    int64_t nano;
    uint64_t day; /* that changed it last, and what it was before */
    int64_t before_nano;
};

/* Begins as zeros. */
struct gm_tlog_books {
    uint64_t day;                 /* the last one */
    uint64_t part, parts;         /* leaves of it that were seen; equal: it is whole */
    uint64_t entries;             /* since a day ended */
    struct gm_account last;       /* in it */
    int64_t sum_nano;             /* of its changes */
    struct gm_tlog_balance *list; /* sorted by account; none is 0 */
    size_t count;
    int64_t totals_nano[GM_ACCOUNT_KINDS];
    struct gm_tlog_assent assent;
};

/* The next leaf of the log. GM_UNTRUSTED names the rule that it breaks; the books are then of no
   more use. */
enum gm_status gm_tlog_books_add(struct gm_tlog_books *books, const struct gm_leaf *leaf,
                                 struct gm_error *err) GM_MUST_USE;
int64_t gm_tlog_books_balance(const struct gm_tlog_books *books, const struct gm_account *account);
void gm_tlog_books_fini(struct gm_tlog_books *books);

#endif
