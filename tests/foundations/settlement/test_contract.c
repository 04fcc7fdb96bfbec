/* Checks EVM calldata against eth_abi's encoding, and how a claim's status follows from a JSON-RPC
   server's replies. tests/contracts does the same on a real EVM. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/settlement/contract.h"
#include "foundations/settlement/evm.h"
#include "gm_test.h"

#define HOME     "5aaeb6053f3e94c9b9a09f33669435e7ef1beaed"
#define CONTRACT "d1220a0cf47c7b9be7a2e6ba89f429762e7b9adb"
#define ONES     "1111111111111111111111111111111111111111111111111111111111111111"
#define TWOS     "2222222222222222222222222222222222222222222222222222222222222222"
#define ZERO     "0000000000000000000000000000000000000000000000000000000000000000"
#define AMOUNT   "0000000000000000000000000000000000000000000000010000000000bebc20"
#define SEVEN    "0000000000000000000000000000000000000000000000000000000000000007"

static const char CLAIM_DATA[] =
    "0x3d13f874"
    "000000000000000000000000" HOME AMOUNT
    "0000000000000000000000000000000000000000000000000000000000000060"
    "0000000000000000000000000000000000000000000000000000000000000002" ONES TWOS;

static struct gm_settlement_claim claim_make(void)
{
    struct gm_settlement_claim claim = {.amount = {1, 12500000}, .proof_count = 2};
    cr_assert(gm_chain_contract_parse("8453:0x" CONTRACT ":6", &claim.contract, NULL) == GM_OK &&
              gm_chain_address_parse(8453, "0x" HOME, claim.address, NULL) == GM_OK &&
              gm_hash_from_hex(&claim.root, ONES) && gm_hash_from_hex(&claim.proof[0], ONES) &&
              gm_hash_from_hex(&claim.proof[1], TWOS));
    return claim;
}

static void expect_data(char *data, const char *expected)
{
    cr_assert(data != NULL && strcmp(data, expected) == 0, "%s", data != NULL ? data : "none");
    gm_mem_free(data);
}

Test(evm, encodes_the_example_of_the_solidity_abi_specification)
{
    struct gm_buf call;
    gm_buf_init(&call, 256);
    gm_evm_put_function(&call, "baz(uint32,bool)");
    gm_evm_put_number(&call, (struct gm_payout_amount){0, 69});
    gm_evm_put_number(&call, (struct gm_payout_amount){0, 1});
    expect_data(gm_evm_hex_encode(gm_buf_view(&call)),
                "0xcdcd77c0"
                "0000000000000000000000000000000000000000000000000000000000000045"
                "0000000000000000000000000000000000000000000000000000000000000001");
    gm_buf_fini(&call);
}

Test(evm, reads_numbers_of_up_to_128_bits)
{
    struct gm_hash word = {{0}};
    struct gm_payout_amount number;
    memset(word.bytes + 16, 0xff, 16);
    cr_assert(gm_evm_number_decode(&word, &number) && number.high == UINT64_MAX &&
              number.low == UINT64_MAX);
    word.bytes[15] = 1;
    cr_assert(!gm_evm_number_decode(&word, &number));
}

Test(contract, calldata_is_that_of_eth_abi)
{
    const struct gm_settlement_claim claim = claim_make();
    struct gm_payout_tree tree = {.contract = claim.contract, .root = claim.root};
    expect_data(gm_contract_claim_data(&claim), CLAIM_DATA);
    expect_data(gm_contract_root_proposal_calldata(&tree, 20811),
                "0x7824e7d1" ONES
                "000000000000000000000000000000000000000000000000000000000000514b");
    tree.contract.chain = GM_CHAIN_SOLANA;
    cr_assert_null(gm_contract_root_proposal_calldata(&tree, 20811));
}

/* ---- a fake JSON-RPC server that replaces libcurl ---- */

/* The fake server's results, in hexadecimal without "0x". For NULL it replies with an error. */
static struct server {
    const char *chain, *claimed, *root, *pending_root, *pending_from;
} server;

#define CALL(data)                                                                                 \
    "\"eth_call\",\"params\":[{\"to\":\"0x" CONTRACT "\",\"data\":\"0x" data "\"},\"latest\"]"

static const char *rpc_result_for(const char *question)
{
    const char *const known[][2] = {
        {"\"eth_chainId\",\"params\":[]", server.chain},
        {CALL("c884ef83000000000000000000000000" HOME), server.claimed},
        {CALL("ebf0c717"), server.root},
        {CALL("8ccbc5aa"), server.pending_root},
        {CALL("48fae0df"), server.pending_from},
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strstr(question, known[i][0]) != NULL)
            return known[i][1];
    }
    return NULL;
}

enum gm_status post(const char *url, struct gm_bytes json, struct gm_buf *answer,
                    struct gm_error *err) __asm__("__wrap_gm_curl_post");
enum gm_status post(const char *url, struct gm_bytes json, struct gm_buf *answer,
                    struct gm_error *err)
{
    char question[512], text[256] = "{\"error\":{\"code\":3,\"message\":\"execution reverted\"}}";
    (void)url;
    (void)err;
    (void)snprintf(question, sizeof question, "%.*s", (int)json.size_bytes,
                   (const char *)json.data);
    const char *result = rpc_result_for(question);
    if (result != NULL)
        (void)snprintf(text, sizeof text, "{\"jsonrpc\":\"2.0\",\"id\":1,\"result\":\"0x%s\"}",
                       result);
    gm_buf_append(answer, text, strlen(text));
    return GM_OK;
}

Test(contract, what_is_left_of_a_claim_is_due_under_the_root_in_force)
{
    const struct gm_settlement_claim claim = claim_make();
    struct gm_payout_amount claimed;
    char *data;
    server = (struct server){.chain = "2105", .claimed = SEVEN, .root = ONES};
    cr_assert_eq(gm_contract_claim_query("rpc", &claim, &claimed, &data, NULL), GM_OK);
    cr_assert(claimed.high == 0 && claimed.low == 7);
    expect_data(data, CLAIM_DATA);
    server = (struct server){.chain = "2105", .claimed = AMOUNT, .root = TWOS};
    cr_assert_eq(gm_contract_claim_query("rpc", &claim, &claimed, &data, NULL), GM_OK);
    cr_assert(data == NULL && claimed.high == 1);
}

Test(contract, gives_no_transaction_that_would_fail)
{
    static const struct {
        struct server server;
        enum gm_status status;
        const char *text;
    } cases[] = {
        {{.chain = "1"}, GM_USAGE, "8453"},
        {{.chain = "no"}, GM_PEER, "rpc"},
        {{.chain = "2105"}, GM_PEER, "execution reverted"},
        {{.chain = "2105", .claimed = ""}, GM_PEER, "no such contract"},
        {{.chain = "2105", .claimed = ONES}, GM_PEER, "rpc"},
        {{"2105", ZERO, TWOS, ONES, SEVEN}, GM_BUSY, "1970-01-01T00:00:07Z"},
        {{"2105", ZERO, TWOS, ONES, ZERO}, GM_STALE, "settlement"},
        {{"2105", ZERO, TWOS, TWOS, SEVEN}, GM_STALE, "settlement"},
    };
    const struct gm_settlement_claim claim = claim_make();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_payout_amount claimed;
        struct gm_error err = {.text = ""};
        char *data;
        server = cases[i].server;
        cr_assert_eq(gm_contract_claim_query("rpc", &claim, &claimed, &data, &err), cases[i].status,
                     "case %zu", i);
        cr_assert(data == NULL && strstr(err.text, cases[i].text) != NULL, "%s", err.text);
    }
}
