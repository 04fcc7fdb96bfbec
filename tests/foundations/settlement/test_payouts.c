/* Tests building payout trees from the broker's list or the transparency log's balances, and
   writing claim files from them. */
#include "foundations/base/mem.h"
#include "foundations/settlement/claim_files.h"
#include "foundations/settlement/history.h"
#include "gm_folder.h"
#include "gm_test.h"

enum { DAY = 20811 };
#define DATE "2026-12-24"
/* The path of the claim file for address 1 of contract 1. */
#define CLAIM                                                                                      \
    DATE "/8453-0x0100000000000000000000000000000000000000/"                                       \
         "0x0100000000000000000000000000000000000000.json"

static struct gm_account chain_account_make(uint8_t contract, uint8_t address)
{
    const struct gm_chain_contract purse = {.chain = 8453, .decimals = 6, .address = {contract}};
    return gm_account_of_chain(&purse, (const uint8_t[GM_CHAIN_ADDRESS_MAX]){address});
}

static enum gm_status page_add(struct gm_payout_list *list, uint64_t day, struct gm_payout payout,
                               bool *more)
{
    uint8_t row[GM_PAYOUT_ROW_BYTES];
    memcpy(row, payout.account.bytes, GM_ACCOUNT_SIZE);
    gm_store_u64(row + GM_ACCOUNT_SIZE, payout.total_nano);
    gm_store_u64(row + GM_ACCOUNT_SIZE + 8, payout.before_nano);
    return gm_payout_list_add(list, day, (struct gm_bytes){row, sizeof row}, more, NULL);
}

Test(payout_list, is_read_page_by_page_and_anew_when_the_day_changes)
{
    const struct gm_payout one = {chain_account_make(1, 1), 9, 4},
                           house = {gm_account_make(GM_ACCOUNT_OPERATOR, NULL), 1, 0};
    struct gm_payout_list list = {.count = 0};
    bool more;
    cr_assert(page_add(&list, DAY, one, &more) == GM_OK && more && list.count == 1);
    cr_assert(page_add(&list, DAY + 1, one, &more) == GM_OK && more && list.count == 0);
    cr_assert(page_add(&list, DAY + 1, one, &more) == GM_OK && more);
    cr_assert(gm_payout_list_add(&list, DAY + 1, (struct gm_bytes){NULL, 0}, &more, NULL) ==
                  GM_OK &&
              !more);
    cr_assert(list.day == DAY + 1 && list.count == 1 && list.list[0].total_nano == 9 &&
              list.list[0].before_nano == 4);
    cr_assert_eq(page_add(&list, DAY + 1, house, &more), GM_PEER);
    gm_payout_list_fini(&list);
}

static enum gm_status root_keep(void *ctx, const struct gm_payout_tree *tree, struct gm_error *err)
{
    struct gm_hash *roots = ctx;
    (void)err;
    roots[tree->contract.address[0]] = tree->root;
    return GM_OK;
}

/* On this day contract 1 gained credits and contract 2 did not. Contract 3 owes less than the
   token's smallest unit. */
Test(history, has_the_operators_roots_of_the_contracts_that_a_day_changed)
{
    struct gm_tlog_balance balances[] = {{gm_account_make(GM_ACCOUNT_OPERATOR, NULL), 7000, DAY, 0},
                                         {chain_account_make(1, 1), 5000, DAY, 2000},
                                         {chain_account_make(1, 2), 3000, DAY - 1, 0},
                                         {chain_account_make(2, 1), 8000, DAY - 1, 0},
                                         {chain_account_make(3, 1), 999, DAY, 0}};
    struct gm_payout payouts[] = {{chain_account_make(1, 1), 5000, 2000},
                                  {chain_account_make(1, 2), 3000, 3000},
                                  {chain_account_make(2, 1), 8000, 8000},
                                  {chain_account_make(3, 1), 999, 0}};
    const struct gm_tlog_books books = {.day = DAY, .list = balances, .count = 5};
    const struct gm_folder folder = gm_folder_new();
    struct gm_payout_history history = {.claims = "2026-12-23", .dir = folder.path};
    struct gm_hash roots[4] = {{{0}}};
    struct gm_settlement_claim claim;
    cr_assert_eq(gm_payout_list_trees_visit(&(struct gm_payout_list){DAY, payouts, 4},
                                            GM_PAYOUT_ALL, root_keep, roots, NULL),
                 GM_OK);
    cr_assert(!gm_hash_equal(&roots[2], &roots[0]) && gm_hash_equal(&roots[3], &roots[0]));
    cr_assert_eq(gm_payout_history_add(&history, &books, NULL), GM_OK);
    cr_assert(history.count == 1 && !history.written && gm_folder_files(folder.path, 0) == 0);
    const struct gm_payout_root *first = &history.list[0];
    cr_assert(first->day == DAY && first->addresses == 2 && first->sum.low == 8 &&
              gm_hash_equal(&first->root, &roots[1]));
    history.claims = DATE;
    cr_assert_eq(gm_payout_history_add(&history, &books, NULL), GM_OK);
    cr_assert(history.written && gm_folder_files(folder.path, 0) == 3);
    cr_assert_eq(gm_settlement_read(gm_folder_path(&folder, CLAIM), &claim, NULL), GM_OK);
    cr_assert(claim.amount.low == 5 && claim.contract.decimals == 6 && claim.proof_count == 1 &&
              gm_hash_equal(&claim.root, &roots[1]));
    gm_payout_history_fini(&history);
    gm_folder_free(&folder);
}

static enum gm_status files_write(const char *dir, char **written)
{
    const struct gm_payout payouts[] = {{chain_account_make(1, 1), 5000, 0},
                                        {chain_account_make(1, 2), 3000, 0}};
    struct gm_payout_tree tree;
    cr_assert_eq(gm_payout_tree_make(&tree, payouts, 2), GM_OK);
    const enum gm_status status = gm_settlement_write(dir, DAY, &tree, written, NULL);
    gm_payout_tree_fini(&tree);
    return status;
}

Test(claim_files, a_changed_or_cut_claim_is_refused)
{
    const struct gm_folder folder = gm_folder_new();
    struct gm_settlement_claim claim;
    struct gm_buf text;
    char *written;
    gm_buf_init(&text, 4096);
    cr_assert_eq(files_write(folder.path, &written), GM_OK);
    cr_assert_eq(gm_file_read(gm_folder_path(&folder, CLAIM), &text, NULL), GM_OK);
    gm_buf_append(&text, "", 1);
    char *amount = strstr((char *)text.data, "\"amount\":\"5\"");
    cr_assert_not_null(amount);
    gm_folder_write(&folder, "cut", text.data, text.size_bytes - 2);
    amount[strlen("\"amount\":\"")] = '6';
    gm_folder_write(&folder, "more", text.data, text.size_bytes - 1);
    cr_assert_eq(gm_settlement_read(gm_folder_path(&folder, "cut"), &claim, NULL), GM_INVALID);
    cr_assert_eq(gm_settlement_read(gm_folder_path(&folder, "more"), &claim, NULL), GM_INVALID);
    gm_buf_fini(&text);
    gm_mem_free(written);
    gm_folder_free(&folder);
}

Test(claim_files, a_failed_write_leaves_nothing_to_free)
{
    const struct gm_folder folder = gm_folder_new();
    char *written;
    gm_folder_write(&folder, "file", "", 0);
    cr_assert_neq(files_write(gm_folder_path(&folder, "file"), &written), GM_OK);
    cr_assert_null(written);
    gm_folder_free(&folder);
}
