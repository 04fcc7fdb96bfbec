#include "foundations/settlement/payout_list.h"

#include <string.h>

#include "foundations/base/mem.h"

enum gm_status gm_payout_list_add(struct gm_payout_list *payouts, uint64_t day,
                                  struct gm_bytes rows, bool *more, struct gm_error *err)
{
    const size_t row_count = rows.size_bytes / GM_PAYOUT_ROW_BYTES;
    const bool anew = payouts->count > 0 && day != payouts->day;
    struct gm_payout *list =
        gm_mem_resize(payouts->list, payouts->count + row_count + 1, sizeof *list);
    if (list == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    payouts->list = list;
    payouts->day = day;
    for (size_t i = 0; i < row_count; i++) {
        const uint8_t *row = rows.data + i * GM_PAYOUT_ROW_BYTES;
        struct gm_payout *payout = &list[payouts->count++];
        memcpy(payout->account.bytes, row, GM_ACCOUNT_SIZE);
        payout->total_nano = gm_load_u64(row + GM_ACCOUNT_SIZE);
        payout->before_nano = gm_load_u64(row + GM_ACCOUNT_SIZE + 8);
        if (payout->account.bytes[0] != GM_ACCOUNT_CHAIN)
            return gm_error_set(err, GM_PEER,
                                "the broker lists an account that is not on any chain");
    }
    if (anew) /* The day has changed, so this page is the tail of another list: start over. */
        payouts->count = 0;
    *more = anew || rows.size_bytes > 0;
    return GM_OK;
}

enum gm_status gm_payout_list_from_ledger(struct gm_payout_list *out,
                                          const struct gm_tlog_books *books, struct gm_error *err)
{
    *out = (struct gm_payout_list){.day = books->day,
                                   .list = gm_mem_new(books->count, sizeof *out->list)};
    if (out->list == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (size_t i = 0; i < books->count; i++) {
        const struct gm_tlog_balance *b = &books->list[i];
        if (b->account.bytes[0] == GM_ACCOUNT_CHAIN)
            out->list[out->count++] = (struct gm_payout){
                .account = b->account,
                .total_nano = (uint64_t)b->nano,
                .before_nano = (uint64_t)(b->day == books->day ? b->before_nano : b->nano)};
    }
    return GM_OK;
}

void gm_payout_list_fini(struct gm_payout_list *payouts)
{
    gm_mem_free(payouts->list);
    *payouts = (struct gm_payout_list){.list = NULL};
}

static bool any_changed(const struct gm_payout *accounts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (accounts[i].total_nano != accounts[i].before_nano)
            return true;
    }
    return false;
}

enum gm_status gm_payout_list_trees_visit(const struct gm_payout_list *payouts,
                                          enum gm_payout_which which, gm_payout_tree_take *take,
                                          void *ctx, struct gm_error *err)
{
    for (size_t at = 0, count; at < payouts->count; at += count) {
        const struct gm_payout *accounts = payouts->list + at;
        struct gm_payout_tree tree;
        count = gm_payouts_same_contract_count(accounts, payouts->count - at);
        if (which == GM_PAYOUT_CHANGED && !any_changed(accounts, count))
            continue;
        if (gm_payout_tree_make(&tree, accounts, count) != GM_OK)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        const enum gm_status status = tree.leaf_count > 0 ? take(ctx, &tree, err) : GM_OK;
        gm_payout_tree_fini(&tree);
        GM_TRY(status);
    }
    return GM_OK;
}
