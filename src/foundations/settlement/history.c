#include "foundations/settlement/history.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/settlement/claim_files.h"

static enum gm_status root_add(struct gm_payout_history *history, uint64_t day,
                               const struct gm_payout_tree *tree, struct gm_error *err)
{
    if (history->count == history->capacity) {
        const size_t capacity = 2 * history->capacity + 16;
        struct gm_payout_root *list = gm_mem_resize(history->list, capacity, sizeof *list);
        if (list == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
        history->list = list;
        history->capacity = capacity;
    }
    history->list[history->count++] = (struct gm_payout_root){.day = day,
                                                              .contract = tree->contract,
                                                              .addresses = tree->leaf_count,
                                                              .sum = tree->sum,
                                                              .root = tree->root};
    return GM_OK;
}

/* If `day` is the requested one, writes the same claim files that the operator wrote. Anybody can
   rebuild them from the log in this way. */
static enum gm_status claims_write(struct gm_payout_history *history, uint64_t day,
                                   const struct gm_payout_tree *tree, struct gm_error *err)
{
    char name[GM_TEXT_SIZE_CHARS];
    char *folder;
    if (history->claims == NULL || strcmp(gm_text_from_day(name, day), history->claims) != 0)
        return GM_OK;
    GM_TRY(gm_settlement_write(history->dir, day, tree, &folder, err));
    gm_mem_free(folder);
    history->written = true;
    return GM_OK;
}

struct day {
    struct gm_payout_history *history;
    uint64_t day;
};

static enum gm_status tree_record(void *ctx, const struct gm_payout_tree *tree,
                                  struct gm_error *err)
{
    const struct day *day = ctx;
    GM_TRY(root_add(day->history, day->day, tree, err));
    return claims_write(day->history, day->day, tree, err);
}

/* Makes `list` the new totals, and takes ownership of it. Blockchain accounts only ever grow, so
   `list` has every account of the previous totals. */
static void totals_replace(struct gm_payout_history *history, struct gm_payout_list *list)
{
    char name[GM_TEXT_SIZE_CHARS];
    const bool is_before = strcmp(gm_text_from_day(name, list->day), history->since) < 0;
    const struct gm_payout_list *previous = &history->totals;
    size_t at = 0;
    for (size_t i = 0; i < list->count; i++) {
        struct gm_payout *payout = &list->list[i];
        const bool is_known =
            at < previous->count &&
            gm_account_compare(&previous->list[at].account, &payout->account) == 0;
        const uint64_t known_nano = is_known ? previous->list[at++].before_nano : 0;
        payout->before_nano = is_before ? payout->total_nano : known_nano;
    }
    gm_payout_list_fini(&history->totals);
    history->totals = *list;
}

enum gm_status gm_payout_history_add(struct gm_payout_history *history,
                                     const struct gm_tlog_books *books, struct gm_error *err)
{
    struct gm_payout_list list;
    GM_TRY(gm_payout_list_from_ledger(&list, books, err));
    const enum gm_status status = gm_payout_list_trees_visit(&list, GM_PAYOUT_CHANGED, tree_record,
                                                             &(struct day){history, list.day}, err);
    if (history->since != NULL)
        totals_replace(history, &list);
    else
        gm_payout_list_fini(&list);
    return status;
}

void gm_payout_history_fini(struct gm_payout_history *history)
{
    gm_payout_list_fini(&history->totals);
    gm_mem_free(history->list);
    *history = (struct gm_payout_history){.list = NULL};
}
