#include "cli/verify/log_payouts.h"

#include <stdio.h>

#include "cli/json_print.h"
#include "foundations/base/text.h"

void gm_log_payouts_print(const struct gm_payout_history *payouts)
{
    if (payouts->count > 0)
        (void)printf("\n%-10s %-10s %14s %9s  root, and the contract that pays by it\n", "chain",
                     "settled", "in all", "addresses");
    for (const struct gm_payout_root *one = payouts->list; one < payouts->list + payouts->count;
         one++) {
        char day[GM_TEXT_SIZE_CHARS], chain[GM_CHAIN_CHARS], contract[GM_CHAIN_ADDRESS_CHARS];
        char sum[GM_PAYOUT_AMOUNT_CHARS], root[GM_HASH_HEX_SIZE];
        (void)printf("%-10s %-10s %14s %9zu  0x%s %s\n", gm_chain_text(chain, one->contract.chain),
                     gm_text_from_day(day, one->day),
                     gm_payout_amount_text(sum, one->sum, one->contract.decimals), one->addresses,
                     gm_hash_hex(root, &one->root),
                     gm_chain_address_text(contract, one->contract.chain, one->contract.address));
    }
}

json_t *gm_log_payouts_json(const struct gm_payout_history *payouts)
{
    json_t *list = json_array();
    for (const struct gm_payout_root *one = payouts->list; one < payouts->list + payouts->count;
         one++) {
        char day[GM_TEXT_SIZE_CHARS], chain[GM_CHAIN_CHARS], contract[GM_CHAIN_ADDRESS_CHARS];
        char sum[GM_PAYOUT_AMOUNT_CHARS];
        (void)json_array_append_new(
            list,
            json_pack("{s:s, s:s, s:s, s:I, s:s, s:o}", "day", gm_text_from_day(day, one->day),
                      "chain", gm_chain_text(chain, one->contract.chain), "contract",
                      gm_chain_address_text(contract, one->contract.chain, one->contract.address),
                      "addresses", (json_int_t)one->addresses, "sum",
                      gm_payout_amount_text(sum, one->sum, one->contract.decimals), "root",
                      gm_json_hex(one->root.bytes, GM_HASH_SIZE)));
    }
    return list;
}

json_t *gm_log_totals_json(const struct gm_payout_history *payouts)
{
    json_t *list = json_array();
    for (size_t i = 0; i < payouts->totals.count; i++) {
        const struct gm_payout *one = &payouts->totals.list[i];
        char chain[GM_CHAIN_CHARS], contract[GM_CHAIN_ADDRESS_CHARS], text[GM_CHAIN_ADDRESS_CHARS];
        struct gm_chain_contract by;
        const uint8_t *address = gm_account_chain_decode(&one->account, &by);
        json_t *row = json_pack(
            "{s:s, s:s, s:I, s:s, s:I, s:I}", "chain", gm_chain_text(chain, by.chain), "contract",
            gm_chain_address_text(contract, by.chain, by.address), "decimals",
            (json_int_t)by.decimals, "address", gm_chain_address_text(text, by.chain, address),
            "total_nano", (json_int_t)one->total_nano, "before_nano", (json_int_t)one->before_nano);
        /* Fail as a whole, since nobody must make payments from a partial list. */
        if (json_array_append_new(list, row) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}
