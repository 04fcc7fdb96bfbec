/* Tests parsing blockchain addresses, the Keccak hash behind their checksums, and the ledger
   accounts that name them. */
#include <string.h>

#include "foundations/trust/account.h"
#include "foundations/trust/keccak.h"
#include "foundations/trust/token/token_payout.h"
#include "gm_test.h"

static void expect_keccak(struct gm_bytes text, const char *hex)
{
    char found[GM_HASH_HEX_SIZE];
    const struct gm_bytes halves[] = {
        {text.data, text.size_bytes / 2},
        {text.data + text.size_bytes / 2, text.size_bytes - text.size_bytes / 2}};
    struct gm_hash hash = gm_keccak256(&text, 1);
    cr_assert_str_eq(gm_hash_hex(found, &hash), hex);
    hash = gm_keccak256(halves, 2);
    cr_assert_str_eq(gm_hash_hex(found, &hash), hex);
}

/* The hashes of "" and "abc" are from Ethereum's own tests. The others, for lengths around one
   block, are from pycryptodome. */
Test(chain, keccak_has_the_padding_that_ethereum_has)
{
    uint8_t bytes[256];
    expect_keccak((struct gm_bytes){(const uint8_t *)"", 0},
                  "c5d2460186f7233c927e7db2dcc703c0e500b653ca82273b7bfad8045d85a470");
    expect_keccak((struct gm_bytes){(const uint8_t *)"abc", 3},
                  "4e03657aea45a94fc7d47ba826c8d667c0d1e6e33a64a036ec44f58fa12d6c45");
    memset(bytes, 'a', sizeof bytes);
    expect_keccak((struct gm_bytes){bytes, 135},
                  "34367dc248bbd832f4e3e69dfaac2f92638bd0bbd18f2912ba4ef454919cf446");
    expect_keccak((struct gm_bytes){bytes, 136},
                  "a6c4d403279fe3e0af03729caada8374b5ca54d8065329a3ebcaeb4b60aa386e");
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)i;
    expect_keccak((struct gm_bytes){bytes, sizeof bytes},
                  "dc924469b334aed2a19fac7252e9961aea41f8d91996366029dbe0884229bf36");
}

static enum gm_status address_parse(uint64_t chain, const char *text, uint8_t *out)
{
    struct gm_error err = {.text = ""};
    const enum gm_status status = gm_chain_address_parse(chain, text, out, &err);
    cr_assert(status == GM_OK || strstr(err.text, "address") != NULL ||
                  strstr(err.text, "mistyped") != NULL,
              "%s: %s", text, err.text);
    return status;
}

/* The examples of EIP-55. */
Test(chain, capital_letters_of_an_address_are_its_checksum)
{
    static const char *const right[] = {
        "0x52908400098527886E0F7030069857D2E4169EE7", "0x8617E340B3D01FA5F11F306F4090FD50E238070D",
        "0xde709f2102306220921060314715629080e2fb77", "0x27b1fdb04752bbc536007a920d24acb045561c26",
        "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359",
        "0xdbF03B407c01E7cD3CBea99509d93f8DDDC8C6FB", "0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb"};
    static const char *const wrong[] = {
        "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAeD",  "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAee",
        "5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed",    "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAe",
        "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed0", "0xgaaeb6053f3e94c9b9a09f33669435e7ef1beaed",
        "0x0000000000000000000000000000000000000000",  ""};
    uint8_t address[GM_CHAIN_ADDRESS_MAX], again[GM_CHAIN_ADDRESS_MAX];
    char text[GM_CHAIN_ADDRESS_CHARS], small[GM_CHAIN_ADDRESS_CHARS] = "0x";
    for (size_t i = 0; i < sizeof right / sizeof *right; i++) {
        cr_assert_eq(address_parse(8453, right[i], address), GM_OK);
        cr_assert_str_eq(gm_chain_address_text(text, 8453, address), right[i]);
        gm_hex_encode(small + 2, address, 20);
        cr_assert_eq(address_parse(1, small, again), GM_OK);
        cr_assert_arr_eq(again, address, sizeof address);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_eq(address_parse(8453, wrong[i], address), GM_INVALID, "%s", wrong[i]);
}

/* The test addresses are USDC's mint and the first test key of RFC 8032. */
Test(chain, solana_has_addresses_in_base58)
{
    static const struct {
        const char *text, *hex;
    } known[] = {{"EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v",
                  "c6fa7af3bedbad3a3d65f36aabc97431b1bbe4c2d2f6e0e47ca60203452f5d61"},
                 {"FVen3X669xLzsi6N2V91DoiyzHzg1uAgqiT8jZ9nS96Z",
                  "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"}};
    static const char *const wrong[] = {
        "",
        "FVen3X669xLzsi6N2V91DoiyzHzg1uAgqiT8jZ9nS9", /* a byte too short */
        "1FVen3X669xLzsi6N2V91DoiyzHzg1uAgqiT8jZ9nS96Z",
        "FVen3X669xLzsi6N2V91DoiyzHzg1uAgqiT8jZ9nS96O",
        "zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz",
        "11111111111111111111111111111111"};
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
    char text[GM_CHAIN_ADDRESS_CHARS], hex[65];
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        cr_assert_eq(address_parse(GM_CHAIN_SOLANA, known[i].text, address), GM_OK);
        gm_hex_encode(hex, address, sizeof address);
        cr_assert_str_eq(hex, known[i].hex);
        cr_assert_str_eq(gm_chain_address_text(text, GM_CHAIN_SOLANA, address), known[i].text);
    }
    cr_assert(gm_chain_address_is_wallet(GM_CHAIN_SOLANA, address));
    /* Leading zero bytes must survive base58 encoding. */
    for (uint8_t first = 0; first < 33; first++) {
        memset(address, 0, sizeof address);
        memset(address + first, 200, sizeof address - first);
        (void)gm_chain_address_text(text, GM_CHAIN_SOLANA, address);
        uint8_t again[GM_CHAIN_ADDRESS_MAX];
        cr_assert_eq(address_parse(GM_CHAIN_SOLANA, text, again), first < 32 ? GM_OK : GM_INVALID);
        cr_assert_arr_eq(again, address, sizeof address);
    }
    for (size_t i = 1; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_eq(address_parse(GM_CHAIN_SOLANA, wrong[i], address), GM_INVALID, "%s", wrong[i]);
}

Test(chain, an_account_names_contract_and_address_and_has_one_name)
{
    static const char *const purses[] = {"8453:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:6",
                                         "solana:EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v:6"};
    static const char *const texts[] = {"chain 8453:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:"
                                        "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed",
                                        "chain solana:EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v:"
                                        "FVen3X669xLzsi6N2V91DoiyzHzg1uAgqiT8jZ9nS96Z"};
    char text[GM_ACCOUNT_CHARS];
    for (int i = 0; i < 2; i++) {
        struct gm_chain_contract purse, again;
        struct gm_account account, read;
        uint8_t address[GM_CHAIN_ADDRESS_MAX];
        cr_assert_eq(gm_chain_contract_parse(purses[i], &purse, NULL), GM_OK);
        cr_assert_eq(address_parse(purse.chain, strrchr(texts[i], ':') + 1, address), GM_OK);
        account = gm_account_of_chain(&purse, address);
        cr_assert_str_eq(gm_account_text(text, &account), texts[i]);
        const uint8_t *there = gm_account_chain_decode(&account, &again);
        cr_assert_arr_eq(there, address, gm_chain_address_bytes(purse.chain));
        cr_assert_arr_eq(&again, &purse, sizeof purse);
        struct gm_bytes name = gm_account_name(&account);
        cr_assert(gm_account_from_name(&read, name));
        cr_assert_eq(gm_account_compare(&read, &account), 0);
        name.size_bytes--;
        cr_assert_not(gm_account_from_name(&read, name));
    }
    static const char *const wrong[] = {"",
                                        "8453",
                                        "8453:6",
                                        "8453:0x12:6",
                                        "0:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:6",
                                        "8453:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:19",
                                        "solana:EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v:10",
                                        "8453:0xD1220A0cf47c7B9Be7A2E6BA89F429762e7b9aDb:6:1"};
    struct gm_chain_contract purse;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_neq(gm_chain_contract_parse(wrong[i], &purse, NULL), GM_OK, "%s", wrong[i]);
}

Test(chain, a_payout_is_signed_and_names_a_wallet)
{
    static const uint8_t seed[GM_KEY_SIZE] = {3};
    struct gm_payout_token payout = {.issued_s = 5, .chain = 8453, .address = {1, 2, 3}}, read;
    struct gm_error err = {.text = ""};
    struct gm_key key;
    struct gm_buf token;
    gm_key_from_seed(&key, seed);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_payout_token_sign(&payout, &key, &token, NULL), GM_OK);
    cr_assert_eq(gm_payout_token_open(&read, gm_buf_view(&token), &err), GM_OK, "%s", err.text);
    cr_assert(gm_key_public_equal(&read.worker, &key.public_key));
    cr_assert_eq(read.chain, 8453);
    cr_assert_arr_eq(read.address, payout.address, sizeof read.address);
    for (size_t i = 0; i < token.size_bytes; i++) {
        token.data[i] ^= 1;
        cr_assert_neq(gm_payout_token_open(&read, gm_buf_view(&token), NULL), GM_OK, "byte %zu", i);
        token.data[i] ^= 1;
    }
    token.size_bytes = 0;
    /* These bytes are not a point on the curve, so they cannot be a Solana wallet. */
    payout.chain = GM_CHAIN_SOLANA;
    cr_assert_eq(gm_payout_token_sign(&payout, &key, &token, NULL), GM_OK);
    cr_assert_eq(gm_payout_token_open(&read, gm_buf_view(&token), &err), GM_INVALID);
    gm_buf_fini(&token);
}
