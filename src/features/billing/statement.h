/* Sums up a key's ledger entries for a period. Every entry counts either before, in or after the
   period, so the statements of adjoining periods fit together. Pure functions. */
#ifndef GM_BILLING_STATEMENT_H
#define GM_BILLING_STATEMENT_H

#include <jansson.h>

#include "foundations/trust/token/token_posting.h"

/* An entry's item is its kind, or this for a transfer between the broker's partitions. */
enum { GM_STATEMENT_TRANSFER = 0, GM_STATEMENT_ITEMS = GM_POSTING_BURN + 1 };

struct gm_statement {
    struct gm_key_public key;
    bool is_operator;            /* The key is the broker's own, whose account is the operator's. */
    uint64_t first_day, end_day; /* The period ends before `end_day`. */
    /* Pay in escrow counts as belonging to the key, and its stake and budgets do not. */
    int64_t opening_nano, sums_nano[GM_STATEMENT_ITEMS];
};

/* Sets the period. `from` and `to` are a day, a month or a year in UTC, such as "2027-01", and
   belong to it. NULL leaves that end open. */
enum gm_status gm_statement_period_set(struct gm_statement *statement, const char *from,
                                       const char *to, struct gm_error *err) GM_MUST_USE;
/* Counts an entry, and returns whether it lies in the period. *change_nano is its effect on the
   key's balance. */
bool gm_statement_add(struct gm_statement *statement, const struct gm_posting_token *posting,
                      int64_t *change_nano);
/* Returns the name under which an entry is summed up, such as "pay" or "fee". */
const char *gm_statement_item_of(const struct gm_posting_token *posting);
json_t *gm_statement_json(const struct gm_statement *statement, const char *currency);
json_t *gm_signed_credits_json(int64_t nano);

#endif
