#include "foundations/settlement/contract.h"

#include "foundations/base/text.h"
#include "foundations/settlement/evm.h"

struct claim {
    const struct gm_settlement_claim *file;
    const char *url;
    struct gm_payout_amount claimed;
};

/* Calls a view function of the contract that takes no arguments and returns one ABI word. */
static enum gm_status view_function_call(const struct claim *claim, const char *view,
                                         struct gm_hash *out, struct gm_error *err)
{
    struct gm_buf call;
    gm_buf_init(&call, 256);
    gm_evm_put_function(&call, view);
    enum gm_status status =
        gm_evm_view_call(claim->url, claim->file->contract.address, gm_buf_view(&call), out, err);
    gm_buf_fini(&call);
    return status;
}

static enum gm_status claimed_amount_query(struct claim *claim, struct gm_error *err)
{
    struct gm_buf call;
    struct gm_hash word;
    gm_buf_init(&call, 256);
    gm_evm_put_function(&call, "claimed(address)");
    gm_evm_put_address(&call, claim->file->address);
    enum gm_status status =
        gm_evm_view_call(claim->url, claim->file->contract.address, gm_buf_view(&call), &word, err);
    gm_buf_fini(&call);
    GM_TRY(status);
    return gm_evm_number_decode(&word, &claim->claimed)
               ? GM_OK
               : gm_error_set(err, GM_PEER,
                              "%s: the contract reports an amount that it cannot have paid",
                              claim->url);
}

/* Checks that the contract's current Merkle root is the claim file's. Returns GM_BUSY if the file's
   root is still pending, and GM_STALE if it is neither. */
static enum gm_status root_check(const struct claim *claim, struct gm_error *err)
{
    struct gm_hash root, pending, at;
    struct gm_payout_amount from;
    char when[GM_TEXT_TIME_CHARS];
    GM_TRY(view_function_call(claim, "root()", &root, err));
    if (gm_hash_equal(&root, &claim->file->root))
        return GM_OK;
    GM_TRY(view_function_call(claim, "pending_root()", &pending, err));
    GM_TRY(view_function_call(claim, "pending_from()", &at, err));
    if (gm_hash_equal(&pending, &claim->file->root) && gm_evm_number_decode(&at, &from) &&
        from.high == 0 && from.low != 0)
        return gm_error_set(err, GM_BUSY,
                            "it can be claimed from %s on: until then anybody may "
                            "check it",
                            gm_text_from_time(when, from.low));
    return gm_error_set(err, GM_STALE,
                        "the contract uses a different settlement than this file: ask the operator "
                        "for the newest one");
}

char *gm_contract_claim_data(const struct gm_settlement_claim *file)
{
    enum { WORDS_BEFORE = 3 }; /* ABI words before the proof array: address, amount and offset */
    struct gm_buf call;
    gm_buf_init(&call, 4 + (size_t)(WORDS_BEFORE + 1 + file->proof_count) * GM_EVM_WORD_BYTES);
    gm_evm_put_function(&call, "claim(address,uint256,bytes32[])");
    gm_evm_put_address(&call, file->address);
    gm_evm_put_number(&call, file->amount);
    gm_evm_put_number(&call, (struct gm_payout_amount){0, WORDS_BEFORE * GM_EVM_WORD_BYTES});
    gm_evm_put_number(&call, (struct gm_payout_amount){0, file->proof_count});
    for (size_t i = 0; i < file->proof_count; i++)
        gm_evm_put_hash(&call, &file->proof[i]);
    char *text = call.status == GM_OK ? gm_evm_hex_encode(gm_buf_view(&call)) : NULL;
    gm_buf_fini(&call);
    return text;
}

char *gm_contract_root_proposal_calldata(const struct gm_payout_tree *tree, uint64_t day)
{
    struct gm_buf call;
    if (tree->contract.chain == GM_CHAIN_SOLANA)
        return NULL;
    gm_buf_init(&call, 256);
    gm_evm_put_function(&call, "propose(bytes32,uint256)");
    gm_evm_put_hash(&call, &tree->root);
    gm_evm_put_number(&call, (struct gm_payout_amount){0, day});
    char *text = gm_evm_hex_encode(gm_buf_view(&call));
    gm_buf_fini(&call);
    return text;
}

enum gm_status gm_contract_claim_query(const char *url, const struct gm_settlement_claim *file,
                                       struct gm_payout_amount *claimed, char **data,
                                       struct gm_error *err)
{
    struct claim claim = {.file = file, .url = url};
    uint64_t chain;
    *data = NULL;
    GM_TRY(gm_evm_chain_id_fetch(url, &chain, err));
    if (chain != file->contract.chain)
        return gm_error_set(err, GM_USAGE,
                            "--rpc: a server of chain %llu, but the claim is on %llu",
                            (unsigned long long)chain, (unsigned long long)file->contract.chain);
    GM_TRY(claimed_amount_query(&claim, err));
    *claimed = claim.claimed;
    const struct gm_payout_amount due = gm_payout_amount_subtract(file->amount, claim.claimed);
    if (due.high == 0 && due.low == 0)
        return GM_OK;
    GM_TRY(root_check(&claim, err));
    *data = gm_contract_claim_data(file);
    return *data != NULL ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}
