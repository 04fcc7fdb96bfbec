/* Tests the Merkle trees of payouts for smart contracts. Their roots must match those of
   third-party implementations, and every proof must lead to the root. */
#include <string.h>

#include "foundations/settlement/payout_tree.h"
#include "gm_test.h"

enum { MANY = 70 };

static struct gm_payout payout_make(const struct gm_chain_contract *purse, const uint8_t *address,
                                    uint64_t total_nano, uint64_t before_nano)
{
    return (struct gm_payout){gm_account_of_chain(purse, address), total_nano, before_nano};
}

static void expect_root(const struct gm_payout *payouts, size_t count, const char *hex,
                        const char *sum)
{
    struct gm_payout_tree tree;
    char text[GM_HASH_HEX_SIZE], amount[GM_PAYOUT_AMOUNT_CHARS];
    cr_assert_eq(gm_payout_tree_make(&tree, payouts, count), GM_OK);
    cr_assert_str_eq(gm_hash_hex(text, &tree.root), hex);
    cr_assert_str_eq(gm_payout_amount_text(amount, tree.sum, tree.contract.decimals), sum);
    gm_payout_tree_fini(&tree);
}

/* The expected root was computed with eth_abi and pycryptodome, by the rules of OpenZeppelin's
   merkle-tree. */
Test(payout_tree, of_an_evm_chain_is_openzeppelins)
{
    static const char *const homes[] = {"0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed",
                                        "0xdbF03B407c01E7cD3CBea99509d93f8DDDC8C6FB",
                                        "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359"};
    /* The token has 6 decimals, so the last three digits of these nano amounts are not paid yet. */
    static const uint64_t nano[] = {12500000999, UINT64_C(1000000000000000999), 1999};
    struct gm_chain_contract purse;
    struct gm_payout payouts[3];
    cr_assert_eq(
        gm_chain_contract_parse("8453:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:6", &purse, NULL),
        GM_OK);
    for (size_t i = 0; i < 3; i++) {
        uint8_t address[GM_CHAIN_ADDRESS_MAX];
        cr_assert_eq(gm_chain_address_parse(8453, homes[i], address, NULL), GM_OK);
        payouts[i] = payout_make(&purse, address, nano[i], 0);
    }
    expect_root(payouts, 3, "3cc55cdc47242e57e15ed03b838851593af3c3f155aa62b7b393a479dae4e859",
                "1000000012.500001");
}

/* The expected root was computed with hashlib, by the rules of Jito's merkle-distributor. Each
   day's tree pays only what was added since the previous one. */
Test(payout_tree, of_solana_is_jitos)
{
    const struct gm_chain_contract purse = {
        .chain = GM_CHAIN_SOLANA, .decimals = 9, .address = {9}};
    static const uint64_t days[] = {5, 7, UINT64_C(1000000000000)};
    struct gm_payout payouts[4];
    for (uint8_t i = 0; i < 4; i++) {
        uint8_t address[GM_CHAIN_ADDRESS_MAX];
        memset(address, i + 1, sizeof address);
        payouts[i] = payout_make(&purse, address, 100 + (i < 3 ? days[i] : 0), 100);
    }
    expect_root(payouts, 4, "7d683c88d2996e13f147fc76928b69f6718c8d1b890c9ee075596efffcb2dbbe",
                "1000.000000012");
}

static void check_proofs(const struct gm_payout_tree *tree)
{
    for (size_t i = 0; i < tree->leaf_count; i++) {
        const struct gm_payout_leaf *leaf = &tree->leaves[i];
        struct gm_hash proof[GM_PAYOUT_PROOF_MAX];
        const size_t count = gm_payout_tree_proof(tree, leaf, proof);
        struct gm_hash root =
            gm_payout_proof_root(&tree->contract, leaf->address, leaf->amount, proof, count);
        cr_assert(gm_hash_equal(&root, &tree->root), "leaf %zu of %zu", i, tree->leaf_count);
        const struct gm_payout_amount more = {leaf->amount.high, leaf->amount.low + 1};
        root = gm_payout_proof_root(&tree->contract, leaf->address, more, proof, count);
        cr_assert_not(gm_hash_equal(&root, &tree->root));
    }
}

Test(payout_tree, every_proof_leads_to_the_root)
{
    for (uint64_t chain = 0; chain < 2; chain++) {
        struct gm_payout payouts[MANY];
        const struct gm_chain_contract purse = {.chain = chain, .decimals = 9, .address = {7}};
        for (size_t i = 0; i < MANY; i++) {
            const uint8_t address[GM_CHAIN_ADDRESS_MAX] = {(uint8_t)(i + 1)};
            payouts[i] = payout_make(&purse, address, 3 * i + 1, 0);
        }
        for (size_t count = 1; count <= MANY; count++) {
            struct gm_payout_tree tree;
            cr_assert_eq(gm_payouts_same_contract_count(payouts, count), count);
            cr_assert_eq(gm_payout_tree_make(&tree, payouts, count), GM_OK);
            cr_assert_eq(tree.leaf_count, count);
            check_proofs(&tree);
            gm_payout_tree_fini(&tree);
        }
    }
}

Test(payout_tree, contracts_do_not_mix)
{
    const struct gm_chain_contract one = {.chain = 1, .decimals = 9, .address = {7}};
    const struct gm_chain_contract others[] = {{.chain = 2, .decimals = 9, .address = {7}},
                                               {.chain = 1, .decimals = 8, .address = {7}},
                                               {.chain = 1, .decimals = 9, .address = {8}}};
    const uint8_t address[GM_CHAIN_ADDRESS_MAX] = {1};
    for (size_t i = 0; i < 3; i++) {
        const struct gm_payout payouts[] = {payout_make(&one, address, 1, 0),
                                            payout_make(&others[i], address, 1, 0)};
        cr_assert_eq(gm_payouts_same_contract_count(payouts, 2), 1);
    }
}

Test(payout_tree, amounts_have_a_text)
{
    static const struct {
        struct gm_payout_amount amount;
        uint64_t decimals;
        const char *text;
    } known[] = {{{0, 0}, 0, "0"},
                 {{0, 0}, 18, "0"},
                 {{0, 5}, 6, "0.000005"},
                 {{0, 12500000}, 6, "12.5"},
                 {{0, 1000000}, 6, "1"},
                 {{1, 0}, 0, "18446744073709551616"},
                 {{1, 0}, 18, "18.446744073709551616"},
                 {{UINT64_MAX, UINT64_MAX}, 0, "340282366920938463463374607431768211455"}};
    char text[GM_PAYOUT_AMOUNT_CHARS];
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        struct gm_payout_amount again;
        cr_assert_str_eq(gm_payout_amount_text(text, known[i].amount, known[i].decimals),
                         known[i].text);
        if (known[i].decimals == 0) {
            cr_assert(gm_payout_amount_read(&again, known[i].text));
            cr_assert_arr_eq(&again, &known[i].amount, sizeof again);
        }
    }
    struct gm_payout_amount none;
    cr_assert_not(gm_payout_amount_read(&none, "340282366920938463463374607431768211456"));
    cr_assert_not(gm_payout_amount_read(&none, "01"));
    cr_assert_not(gm_payout_amount_read(&none, "-1"));
    cr_assert_not(gm_payout_amount_read(&none, ""));
}
