#include "foundations/tlog/books.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/trust/token/token_payout.h"

/* Checks that the leaf is the next part of the current day's balance changes, or the first part of
   a later day, and advances to it. */
static enum gm_status day_part_advance(struct gm_tlog_books *books, const struct gm_leaf *leaf,
                                       struct gm_error *err)
{
    char day[GM_TEXT_SIZE_CHARS];
    (void)gm_text_from_day(day, leaf->day);
    if (books->part == books->parts) {
        if (books->parts > 0 && leaf->day <= books->day)
            return gm_error_set(err, GM_UNTRUSTED, "%s: ended before", day);
        books->day = leaf->day;
        books->part = 0;
        books->parts = leaf->parts;
        books->sum_nano = 0;
    } else if (gm_account_compare(&books->last, &leaf->rows[0].account) >= 0) {
        return gm_error_set(err, GM_UNTRUSTED, "%s: accounts are not in order", day);
    }
    if (leaf->day != books->day || leaf->parts != books->parts || leaf->part != books->part)
        return gm_error_set(err, GM_UNTRUSTED, "%s: its parts do not follow one another", day);
    books->part++;
    books->last = leaf->rows[leaf->row_count - 1].account;
    return GM_OK;
}

static enum gm_status row_add(struct gm_tlog_books *books, const struct gm_tlog_row *row,
                              int64_t *balance_nano, struct gm_error *err)
{
    char day[GM_TEXT_SIZE_CHARS], amount[GM_TEXT_SIZE_CHARS], account[GM_ACCOUNT_CHARS];
    int64_t *total_nano = &books->totals_nano[row->account.bytes[0]];
    if (ckd_add(balance_nano, *balance_nano, row->change_nano) ||
        ckd_add(total_nano, *total_nano, row->change_nano) ||
        ckd_add(&books->sum_nano, books->sum_nano, row->change_nano) || *balance_nano == INT64_MIN)
        return gm_error_set(err, GM_UNTRUSTED, "%s: %s: more credits than 64 bits hold",
                            gm_text_from_day(day, books->day),
                            gm_account_text(account, &row->account));
    if (row->count == 0 || row->count > books->entries)
        return gm_error_set(err, GM_UNTRUSTED,
                            "%s: %s: touched by %" PRIu64 " of %" PRIu64 " entries",
                            gm_text_from_day(day, books->day),
                            gm_account_text(account, &row->account), row->count, books->entries);
    if (*balance_nano < 0 && row->account.bytes[0] != GM_ACCOUNT_OUTSIDE)
        return gm_error_set(
            err, GM_UNTRUSTED, "%s: %s is below zero, at %s", gm_text_from_day(day, books->day),
            gm_account_text(account, &row->account), gm_text_from_nano(amount, *balance_nano));
    if ((row->account.bytes[0] == GM_ACCOUNT_CHAIN || row->account.bytes[0] == GM_ACCOUNT_BURNT) &&
        row->change_nano < 0)
        return gm_error_set(err, GM_UNTRUSTED, "%s: %s has less than before",
                            gm_text_from_day(day, books->day),
                            gm_account_text(account, &row->account));
    return GM_OK;
}

/* Applies the leaf's changes to the balances. Both lists are sorted by account, so they are merged
   in one pass. */
static enum gm_status rows_add(struct gm_tlog_books *books, const struct gm_leaf *leaf,
                               struct gm_error *err)
{
    struct gm_tlog_balance *merged = gm_mem_new(books->count + leaf->row_count, sizeof *merged);
    size_t count = 0, at = 0;
    if (merged == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the balances");
    for (size_t i = 0; i < leaf->row_count; i++) {
        const struct gm_account *account = &leaf->rows[i].account;
        int order = -1;
        while (at < books->count &&
               (order = gm_account_compare(&books->list[at].account, account)) < 0)
            merged[count++] = books->list[at++];
        const int64_t before = at < books->count && order == 0 ? books->list[at++].nano : 0;
        int64_t nano = before;
        enum gm_status status = row_add(books, &leaf->rows[i], &nano, err);
        if (status != GM_OK) {
            gm_mem_free(merged);
            return status;
        }
        if (nano != 0)
            merged[count++] = (struct gm_tlog_balance){*account, nano, books->day, before};
    }
    while (at < books->count)
        merged[count++] = books->list[at++];
    gm_mem_free(books->list);
    books->list = merged;
    books->count = count;
    return GM_OK;
}

enum gm_status gm_tlog_books_leaf_apply(struct gm_tlog_books *books, const struct gm_leaf *leaf,
                                        struct gm_error *err)
{
    char day[GM_TEXT_SIZE_CHARS], amount[GM_TEXT_SIZE_CHARS];
    books->entries += leaf->kind == GM_LEAF_ENTRY;
    struct gm_payout_token payout;
    if (leaf->kind == GM_LEAF_TERMS)
        GM_TRY(gm_tlog_terms_approval_add(&books->assent, leaf->token, err));
    if (leaf->kind == GM_LEAF_PAYOUT)
        GM_TRY(gm_payout_token_open(&payout, leaf->token, err));
    if (leaf->kind != GM_LEAF_DAY)
        return books->part == books->parts
                   ? GM_OK
                   : gm_error_set(err, GM_UNTRUSTED, "%s: its parts do not follow one another",
                                  gm_text_from_day(day, books->day));
    GM_TRY(day_part_advance(books, leaf, err));
    GM_TRY(rows_add(books, leaf, err));
    if (books->part == books->parts && books->sum_nano != 0)
        return gm_error_set(err, GM_UNTRUSTED, "%s: the changes are %s together, not 0",
                            gm_text_from_day(day, books->day),
                            gm_text_from_nano(amount, books->sum_nano));
    if (books->part == books->parts)
        books->entries = 0;
    return GM_OK;
}

static int balance_compare(const void *account, const void *balance)
{
    return gm_account_compare(account, &((const struct gm_tlog_balance *)balance)->account);
}

int64_t gm_tlog_books_balance(const struct gm_tlog_books *books, const struct gm_account *account)
{
    const struct gm_tlog_balance *found =
        books->count > 0
            ? bsearch(account, books->list, books->count, sizeof *books->list, balance_compare)
            : NULL;
    return found != NULL ? found->nano : 0;
}

void gm_tlog_books_fini(struct gm_tlog_books *books)
{
    gm_mem_free(books->list);
    *books = (struct gm_tlog_books){.list = NULL};
}
