/* Produces a broker's settlements for two workers, as input for payout.py. GM_LEDGER_ASK gives two
   payout contracts, in the syntax of --pays-on, and two addresses. Both workers register the first
   address on the first chain, and later one of them switches to the second address on the second
   chain. The public log is written to the folder GM_LEDGER_LOG, and these lines to the file
   GM_LEDGER_TOLD:
     earned NANO                    one worker's released pay before a settlement
     settled DAY                    begins a settlement
     tree CHAIN ROOT                the Merkle root for one chain
     claim ADDRESS AMOUNT HASH...   a claim in that tree, with its Merkle proof */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "../roles/broker/payday.h"
#include "gm_test.h"
#include "roles/broker/server/store/ledger_mirror.h"

static FILE *told;

static void tree_print(const struct gm_payout_tree *tree)
{
    char hex[GM_HASH_HEX_SIZE], address[GM_CHAIN_ADDRESS_CHARS], amount[GM_PAYOUT_AMOUNT_CHARS];
    struct gm_hash proof[GM_PAYOUT_PROOF_MAX];
    (void)fprintf(told, "tree %" PRIu64 " %s\n", tree->contract.chain,
                  gm_hash_hex(hex, &tree->root));
    for (const struct gm_payout_leaf *leaf = tree->leaves; leaf < tree->leaves + tree->leaf_count;
         leaf++) {
        const size_t count = gm_payout_tree_proof(tree, leaf, proof);
        (void)fprintf(told, "claim %s %s",
                      gm_chain_address_text(address, tree->contract.chain, leaf->address),
                      gm_payout_amount_text(amount, leaf->amount, 0));
        for (size_t i = 0; i < count; i++)
            (void)fprintf(told, " %s", gm_hash_hex(hex, &proof[i]));
        (void)fputc('\n', told);
    }
}

static void payday_settle_and_print(struct payday *payday)
{
    (void)fprintf(told, "earned %" PRIu64 "\n", payday_free_balance_nano(payday, GM_DESK_WORKER));
    (void)fprintf(told, "earned %" PRIu64 "\n", payday_free_balance_nano(payday, GM_DESK_OTHER));
    payday_settle(payday);
    (void)fprintf(told, "settled %" PRIu64 "\n", payday->day);
    for (size_t at = 0, one; at < payday->count; at += one) {
        struct gm_payout_tree tree;
        one = gm_payouts_same_contract_count(payday->list + at, payday->count - at);
        cr_assert_eq(gm_payout_tree_make(&tree, payday->list + at, one), GM_OK);
        tree_print(&tree);
        gm_payout_tree_fini(&tree);
    }
}

static void payout_address_register(struct payday *payday, int who, const char *purse,
                                    const char *address)
{
    cr_assert_eq(payday_address_register(payday, who, strtoull(purse, NULL, 10), address)->type,
                 GM_MESSAGE_OK);
}

static enum gm_status leaf_add(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    struct gm_buf leaf;
    (void)err;
    gm_buf_init(&leaf, GM_LEAF_BYTES_MAX);
    const enum gm_status status = gm_broker_log_leaf_encode(entry->value, &leaf);
    gm_tlog_writer_add(ctx, gm_buf_view(&leaf));
    gm_buf_fini(&leaf);
    return status;
}

static void log_write(const struct gm_desk *desk, const char *dir)
{
    const struct gm_entry_key from = {.kind = GM_ENTRY_LOG}, to = {.kind = GM_ENTRY_LOG + 1};
    struct gm_tlog_writer *writer;
    cr_assert_eq(gm_tlog_writer_open(dir, &writer, NULL), GM_OK);
    cr_assert_eq(gm_store_range(desk->store, &from, &to, leaf_add, writer, NULL), GM_OK);
    cr_assert_eq(gm_tlog_writer_publish(writer, desk->unix_ms, NULL), GM_OK);
    gm_tlog_writer_close(writer);
}

Test(ledger, tells_what_it_settles)
{
    static struct payday payday;
    enum { PURSE, OTHER_PURSE, ADDRESS, OTHER_ADDRESS, WORDS };
    const char *path = getenv("GM_LEDGER_TOLD"), *ask = getenv("GM_LEDGER_ASK");
    const char *dir = getenv("GM_LEDGER_LOG");
    char words[WORDS][128];
    cr_assert(path != NULL && ask != NULL && dir != NULL, "it is run by payout.py");
    cr_assert_eq(sscanf(ask, "%127s %127s %127s %127s", words[0], words[1], words[2], words[3]),
                 WORDS);
    told = fopen(path, "w");
    cr_assert_not_null(told);
    struct gm_broker_config terms = {.fee_ppm = 30000};
    payday_contract_add(&terms, words[PURSE]);
    payday_contract_add(&terms, words[OTHER_PURSE]);
    payday_open(&payday, &terms, 64);
    payday_work(&payday, GM_DESK_WORKER, 5);
    payday_work(&payday, GM_DESK_OTHER, 3);
    payout_address_register(&payday, GM_DESK_WORKER, words[PURSE], words[ADDRESS]);
    payout_address_register(&payday, GM_DESK_OTHER, words[PURSE], words[ADDRESS]);
    payday_wait(&payday, 9);
    payday_settle_and_print(&payday);
    payout_address_register(&payday, GM_DESK_WORKER, words[OTHER_PURSE], words[OTHER_ADDRESS]);
    /* Both workers earn before the new address takes effect, and again afterwards. */
    for (int i = 0; i < 2; i++) {
        payday_work(&payday, GM_DESK_WORKER, 2);
        payday_work(&payday, GM_DESK_OTHER, 1);
        payday_wait(&payday, 9);
    }
    payday_settle_and_print(&payday);
    payday_wait(&payday, 1); /* The day must end before the log records it. */
    log_write(&payday.story.desk, dir);
    payday_close(&payday);
    cr_assert_eq(fclose(told), 0);
}
