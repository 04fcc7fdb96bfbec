#include "foundations/settlement/claim_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/settlement/evm.h"

enum { NAME_SIZE = 128, FILE_BYTES_MAX = 1 << 16 };

/* ---- writing ---- */

/* Writes `object` as JSON to folder/name, and releases the caller's reference to it. */
static enum gm_status file_write(const char *folder, const char *name, json_t *object,
                                 struct gm_error *err)
{
    char *text = object != NULL ? json_dumps(object, JSON_COMPACT) : NULL;
    char *path = gm_path_join(folder, name);
    enum gm_status status =
        text != NULL && path != NULL
            ? gm_file_create(path, 0644, (struct gm_bytes){(const uint8_t *)text, strlen(text)},
                             err)
            : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    json_decref(object);
    free(text); /* Jansson allocated the text with malloc. */
    gm_mem_free(path);
    return status;
}

/* Returns the hash as a JSON string in the form "0x...". */
static json_t *hash_json(const struct gm_hash *hash)
{
    char *text = gm_evm_hex_encode((struct gm_bytes){hash->bytes, sizeof hash->bytes});
    json_t *value = text != NULL ? json_string(text) : NULL;
    gm_mem_free(text);
    return value;
}

/* Returns the bytes as a JSON array of numbers, the form that Solana's tools use for keys and
   hashes. */
static json_t *bytes_json(const uint8_t *bytes, size_t size_bytes)
{
    json_t *list = json_array();
    for (size_t i = 0; i < size_bytes; i++)
        (void)json_array_append_new(list, json_integer(bytes[i]));
    return list;
}

static json_t *evm_leaf_json(const struct gm_payout_tree *tree, const struct gm_payout_leaf *leaf)
{
    char chain[GM_CHAIN_CHARS], payer[GM_CHAIN_ADDRESS_CHARS], address[GM_CHAIN_ADDRESS_CHARS];
    char amount[GM_PAYOUT_AMOUNT_CHARS];
    const struct gm_chain_contract *contract = &tree->contract;
    return json_pack("{s:[s, s, s, s], s:I}", "value", gm_chain_text(chain, contract->chain),
                     gm_chain_address_text(payer, contract->chain, contract->address),
                     gm_chain_address_text(address, contract->chain, leaf->address),
                     gm_payout_amount_text(amount, leaf->amount, 0), "treeIndex",
                     (json_int_t)leaf->node);
}

/* Returns the tree in the format that @openzeppelin/merkle-tree writes with `dump` and reads with
   `load`. */
static json_t *evm_tree_json(const struct gm_payout_tree *tree)
{
    json_t *nodes = json_array(), *values = json_array();
    for (size_t i = 0; i < tree->node_count; i++)
        (void)json_array_append_new(nodes, hash_json(&tree->nodes[i]));
    for (size_t i = 0; i < tree->leaf_count; i++)
        (void)json_array_append_new(values, evm_leaf_json(tree, &tree->leaves[i]));
    return json_pack("{s:s, s:[s, s, s, s], s:o, s:o}", "format", "standard-v1", "leafEncoding",
                     "uint256", "address", "address", "uint256", "tree", nodes, "values", values);
}

/* Returns one leaf for Jito's distributor, which sums the amounts of stakers, searchers and
   validators. The whole payout goes into the unlocked staker amount. */
static json_t *solana_leaf_json(const struct gm_payout_tree *tree,
                                const struct gm_payout_leaf *leaf)
{
    struct gm_hash proof[GM_PAYOUT_PROOF_MAX];
    const size_t count = gm_payout_tree_proof(tree, leaf, proof);
    json_t *hashes = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(hashes, bytes_json(proof[i].bytes, GM_HASH_SIZE));
    return json_pack("{s:o, s:o, s:I, s:i, s:i, s:i, s:i, s:i}", "claimant",
                     bytes_json(leaf->address, GM_CHAIN_ADDRESS_MAX), "proof", hashes,
                     "total_unlocked_staker", (json_int_t)leaf->amount.low, "total_locked_staker",
                     0, "total_unlocked_searcher", 0, "total_locked_searcher", 0,
                     "total_unlocked_validator", 0, "total_locked_validator", 0);
}

/* Returns the tree in the file format of Jito's merkle-distributor. */
static json_t *solana_tree_json(const struct gm_payout_tree *tree)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < tree->leaf_count; i++)
        (void)json_array_append_new(nodes, solana_leaf_json(tree, &tree->leaves[i]));
    return json_pack("{s:o, s:I, s:I, s:o}", "merkle_root",
                     bytes_json(tree->root.bytes, GM_HASH_SIZE), "max_num_nodes",
                     (json_int_t)tree->leaf_count, "max_total_claim", (json_int_t)tree->sum.low,
                     "tree_nodes", nodes);
}

static enum gm_status claim_write(const char *folder, const char *day,
                                  const struct gm_payout_tree *tree,
                                  const struct gm_payout_leaf *leaf, struct gm_error *err)
{
    const struct gm_chain_contract *contract = &tree->contract;
    char chain[GM_CHAIN_CHARS], payer[GM_CHAIN_ADDRESS_CHARS], address[GM_CHAIN_ADDRESS_CHARS];
    char amount[GM_PAYOUT_AMOUNT_CHARS], name[NAME_SIZE];
    struct gm_hash hashes[GM_PAYOUT_PROOF_MAX];
    const size_t count = gm_payout_tree_proof(tree, leaf, hashes);
    json_t *proof = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(proof, hash_json(&hashes[i]));
    (void)gm_chain_address_text(address, contract->chain, leaf->address);
    (void)snprintf(name, sizeof name, "%s.json", address);
    return file_write(folder, name,
                      json_pack("{s:s, s:s, s:I, s:s, s:s, s:s, s:o, s:o}", "chain",
                                gm_chain_text(chain, contract->chain), "contract",
                                gm_chain_address_text(payer, contract->chain, contract->address),
                                "decimals", (json_int_t)contract->decimals, "address", address,
                                "amount", gm_payout_amount_text(amount, leaf->amount, 0), "day",
                                day, "root", hash_json(&tree->root), "proof", proof),
                      err);
}

enum gm_status gm_settlement_write(const char *dir, uint64_t day, const struct gm_payout_tree *tree,
                                   char **folder, struct gm_error *err)
{
    const struct gm_chain_contract *contract = &tree->contract;
    char chain[GM_CHAIN_CHARS], payer[GM_CHAIN_ADDRESS_CHARS], name[NAME_SIZE];
    char date[GM_TEXT_SIZE_CHARS];
    (void)gm_text_from_day(date, day);
    (void)snprintf(name, sizeof name, "%s/%s-%s", date, gm_chain_text(chain, contract->chain),
                   gm_chain_address_text(payer, contract->chain, contract->address));
    *folder = gm_path_join(dir, name);
    if (*folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", dir);
    enum gm_status status = gm_dir_make(*folder, 0755, err);
    for (size_t i = 0; i < tree->leaf_count && status == GM_OK; i++)
        status = claim_write(*folder, date, tree, &tree->leaves[i], err);
    if (status == GM_OK)
        status = file_write(
            *folder, "tree.json",
            contract->chain == GM_CHAIN_SOLANA ? solana_tree_json(tree) : evm_tree_json(tree), err);
    if (status != GM_OK) {
        gm_mem_free(*folder);
        *folder = NULL;
    }
    return status;
}

/* ---- reading ---- */

static bool hash_read(const json_t *value, struct gm_hash *out)
{
    const char *text = json_string_value(value);
    return text != NULL && strncmp(text, "0x", 2) == 0 && gm_hash_from_hex(out, text + 2);
}

static enum gm_status claim_read(const json_t *file, struct gm_settlement_claim *out,
                                 struct gm_error *err)
{
    const char *chain = json_string_value(json_object_get(file, "chain"));
    const char *contract = json_string_value(json_object_get(file, "contract"));
    const char *address = json_string_value(json_object_get(file, "address"));
    const char *amount = json_string_value(json_object_get(file, "amount"));
    const json_t *proof = json_object_get(file, "proof");
    bool whole = chain != NULL && contract != NULL && address != NULL && amount != NULL &&
                 gm_payout_amount_read(&out->amount, amount) &&
                 hash_read(json_object_get(file, "root"), &out->root) &&
                 json_array_size(proof) <= GM_PAYOUT_PROOF_MAX;
    if (!whole)
        return gm_error_set(err, GM_INVALID, "no claim of a settlement");
    out->contract.decimals = (uint64_t)json_integer_value(json_object_get(file, "decimals"));
    GM_TRY(gm_chain_parse(chain, &out->contract.chain, err));
    GM_TRY(gm_chain_address_parse(out->contract.chain, contract, out->contract.address, err));
    GM_TRY(gm_chain_address_parse(out->contract.chain, address, out->address, err));
    out->proof_count = json_array_size(proof);
    for (size_t i = 0; i < out->proof_count; i++)
        whole = whole && hash_read(json_array_get(proof, i), &out->proof[i]);
    const struct gm_hash root = gm_payout_proof_root(&out->contract, out->address, out->amount,
                                                     out->proof, out->proof_count);
    return whole && gm_hash_equal(&root, &out->root)
               ? GM_OK
               : gm_error_set(err, GM_INVALID, "its proof does not lead to its root");
}

enum gm_status gm_settlement_read(const char *path, struct gm_settlement_claim *out,
                                  struct gm_error *err)
{
    struct gm_buf text;
    *out = (struct gm_settlement_claim){.proof_count = 0};
    gm_buf_init(&text, FILE_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &text, err);
    if (status == GM_OK) {
        json_t *file = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
        status = claim_read(file, out, err);
        json_decref(file);
        if (status != GM_OK)
            status = gm_error_at(err, status, "%s", path);
    }
    gm_buf_fini(&text);
    return status;
}
