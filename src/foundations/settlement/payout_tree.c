#include "foundations/settlement/payout_tree.h"

#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/keccak.h"
#include "foundations/trust/sha256.h"

enum { NANO_DECIMALS = 9, WORD_BYTES = 32 };

typedef unsigned _BitInt(128) wide;

/* ---- amounts ---- */

static wide power_of_ten(uint64_t exponent)
{
    wide power = 1;
    while (exponent-- > 0)
        power *= 10;
    return power;
}

/* Converts a ledger amount to the token's smallest unit, rounding down. The remainder is paid once
   it has grown to a whole unit. */
static wide token_units_from_nano(uint64_t nano, uint64_t decimals)
{
    return decimals >= NANO_DECIMALS ? nano * power_of_ten(decimals - NANO_DECIMALS)
                                     : nano / power_of_ten(NANO_DECIMALS - decimals);
}

static wide amount_to_u128(struct gm_payout_amount amount)
{
    return (wide)amount.high << 64 | amount.low;
}

static struct gm_payout_amount amount_from_u128(wide amount)
{
    return (struct gm_payout_amount){(uint64_t)(amount >> 64), (uint64_t)amount};
}

char *gm_payout_amount_text(char out[GM_PAYOUT_AMOUNT_CHARS], struct gm_payout_amount amount,
                            uint64_t decimals)
{
    char digits[GM_PAYOUT_AMOUNT_CHARS] = "";
    size_t at = sizeof digits - 1;
    wide rest = amount_to_u128(amount);
    for (uint64_t place = 0; rest > 0 || place <= decimals; place++) {
        const char digit = (char)('0' + (int)(rest % 10));
        rest /= 10;
        if (place == decimals && digits[at] != '\0')
            digits[--at] = '.';
        if (place >= decimals || digit != '0' || digits[at] != '\0')
            digits[--at] = digit;
    }
    memcpy(out, digits + at, sizeof digits - at);
    return out;
}

bool gm_payout_amount_read(struct gm_payout_amount *out, const char *text)
{
    char again[GM_PAYOUT_AMOUNT_CHARS];
    wide amount = 0;
    for (const char *c = text; *c >= '0' && *c <= '9'; c++)
        amount = amount * 10 + (wide)(*c - '0');
    *out = amount_from_u128(amount);
    return strcmp(text, gm_payout_amount_text(again, *out, 0)) == 0;
}

struct gm_payout_amount gm_payout_amount_subtract(struct gm_payout_amount amount,
                                                  struct gm_payout_amount less)
{
    return amount_from_u128(amount_to_u128(amount) > amount_to_u128(less)
                                ? amount_to_u128(amount) - amount_to_u128(less)
                                : 0);
}

/* ---- hashes ---- */

static bool is_solana(const struct gm_chain_contract *contract)
{
    return contract->chain == GM_CHAIN_SOLANA;
}

/* Copies the bytes right-aligned into a 32-byte ABI word. */
static void word_put(uint8_t *word, const void *bytes, size_t size_bytes)
{
    memcpy(word + WORD_BYTES - size_bytes, bytes, size_bytes);
}

static void word_put_number(uint8_t *word, wide number)
{
    for (size_t i = WORD_BYTES; number > 0; number >>= 8)
        word[--i] = (uint8_t)number;
}

static struct gm_hash evm_leaf_hash(const struct gm_chain_contract *contract,
                                    const struct gm_payout_leaf *leaf)
{
    const size_t address_bytes = gm_chain_address_bytes(contract->chain);
    uint8_t words[4 * WORD_BYTES] = {0};
    word_put_number(words, contract->chain);
    word_put(words + WORD_BYTES, contract->address, address_bytes);
    word_put(words + 2 * WORD_BYTES, leaf->address, address_bytes);
    word_put_number(words + 3 * WORD_BYTES, amount_to_u128(leaf->amount));
    const struct gm_hash once = gm_keccak256(&(struct gm_bytes){words, sizeof words}, 1);
    return gm_keccak256(&(struct gm_bytes){once.bytes, GM_HASH_SIZE}, 1);
}

/* Hashes a leaf for Jito's distributor: the address, the unlocked amount, and a locked amount of
   0. */
static struct gm_hash solana_leaf_hash(const struct gm_payout_leaf *leaf)
{
    uint8_t amounts[16] = {0};
    gm_store_u64(amounts, leaf->amount.low);
    const struct gm_hash claim = gm_sha256(
        (const struct gm_bytes[]){{leaf->address, GM_CHAIN_ADDRESS_MAX}, {amounts, sizeof amounts}},
        2);
    return gm_sha256(
        (const struct gm_bytes[]){{(const uint8_t[]){0}, 1}, {claim.bytes, GM_HASH_SIZE}}, 2);
}

static struct gm_hash leaf_hash(const struct gm_chain_contract *contract,
                                const struct gm_payout_leaf *leaf)
{
    return is_solana(contract) ? solana_leaf_hash(leaf) : evm_leaf_hash(contract, leaf);
}

/* Hashes two children into their parent. The smaller hash goes first, so that a proof need not say
   which side each sibling is on. */
static struct gm_hash parent_hash(const struct gm_chain_contract *contract, const struct gm_hash *a,
                                  const struct gm_hash *b)
{
    const bool sorted = gm_hash_compare(a, b) <= 0;
    const struct gm_bytes parts[] = {{(const uint8_t[]){1}, 1},
                                     {(sorted ? a : b)->bytes, GM_HASH_SIZE},
                                     {(sorted ? b : a)->bytes, GM_HASH_SIZE}};
    return is_solana(contract) ? gm_sha256(parts, 3) : gm_keccak256(parts + 1, 2);
}

/* ---- building EVM and Solana trees ---- */

static int leaf_compare(const void *a, const void *b)
{
    return gm_hash_compare(&((const struct gm_payout_leaf *)a)->hash,
                           &((const struct gm_payout_leaf *)b)->hash);
}

/* Builds the tree as an array with the root first. The children of node i are 2i + 1 and 2i + 2,
   and the sorted leaves fill the array backwards from its end. */
static void evm_tree_build(struct gm_payout_tree *tree)
{
    tree->node_count = 2 * tree->leaf_count - 1;
    qsort(tree->leaves, tree->leaf_count, sizeof *tree->leaves, leaf_compare);
    for (size_t i = 0; i < tree->leaf_count; i++) {
        tree->leaves[i].node = tree->node_count - 1 - i;
        tree->nodes[tree->leaves[i].node] = tree->leaves[i].hash;
    }
    for (size_t i = tree->leaf_count - 1; i-- > 0;)
        tree->nodes[i] =
            parent_hash(&tree->contract, &tree->nodes[2 * i + 1], &tree->nodes[2 * i + 2]);
    tree->root = tree->nodes[0];
}

/* Builds the tree level by level from the leaves up. On a level with an odd number of nodes, the
   last one is paired with itself. */
static void solana_tree_build(struct gm_payout_tree *tree)
{
    for (size_t i = 0; i < tree->leaf_count; i++) {
        tree->leaves[i].node = i;
        tree->nodes[i] = tree->leaves[i].hash;
    }
    size_t first = 0, end = tree->leaf_count;
    while (end - first > 1) {
        const size_t level_end = end;
        for (; first < level_end; first += 2)
            tree->nodes[end++] =
                parent_hash(&tree->contract, &tree->nodes[first],
                            &tree->nodes[first + 1 < level_end ? first + 1 : first]);
        first = level_end;
    }
    tree->node_count = end;
    tree->root = tree->nodes[end - 1];
}

static size_t evm_proof(const struct gm_payout_tree *tree, size_t at, struct gm_hash *out)
{
    size_t count = 0;
    for (; at > 0; at = (at - 1) / 2)
        out[count++] = tree->nodes[at % 2 == 1 ? at + 1 : at - 1];
    return count;
}

static size_t solana_proof(const struct gm_payout_tree *tree, size_t at, struct gm_hash *out)
{
    size_t count = 0, first = 0;
    for (size_t width = tree->leaf_count; width > 1; width = (width + 1) / 2) {
        const size_t beside = (at ^ 1) < width ? at ^ 1 : at;
        out[count++] = tree->nodes[first + beside];
        first += width;
        at /= 2;
    }
    return count;
}

size_t gm_payout_tree_proof(const struct gm_payout_tree *tree, const struct gm_payout_leaf *leaf,
                            struct gm_hash out[GM_PAYOUT_PROOF_MAX])
{
    return is_solana(&tree->contract) ? solana_proof(tree, leaf->node, out)
                                      : evm_proof(tree, leaf->node, out);
}

struct gm_hash gm_payout_proof_root(const struct gm_chain_contract *contract,
                                    const uint8_t *address, struct gm_payout_amount amount,
                                    const struct gm_hash *proof, size_t count)
{
    struct gm_payout_leaf leaf = {.amount = amount};
    memcpy(leaf.address, address, gm_chain_address_bytes(contract->chain));
    struct gm_hash node = leaf_hash(contract, &leaf);
    for (size_t i = 0; i < count; i++)
        node = parent_hash(contract, &node, &proof[i]);
    return node;
}

/* ---- building a tree from ledger accounts ---- */

size_t gm_payouts_same_contract_count(const struct gm_payout *payouts, size_t count)
{
    struct gm_chain_contract contract;
    size_t same = 0;
    const uint8_t *address = gm_account_chain_decode(&payouts[0].account, &contract);
    const size_t before_bytes = (size_t)(address - payouts[0].account.bytes);
    while (same < count &&
           memcmp(payouts[same].account.bytes, payouts[0].account.bytes, before_bytes) == 0)
        same++;
    return same;
}

static void leaf_add(struct gm_payout_tree *tree, const struct gm_payout *payout)
{
    const uint64_t decimals = tree->contract.decimals;
    struct gm_payout_leaf leaf = {.node = 0};
    wide amount = token_units_from_nano(payout->total_nano, decimals);
    if (is_solana(&tree->contract))
        amount -= token_units_from_nano(payout->before_nano, decimals);
    if (amount == 0)
        return;
    leaf.amount = amount_from_u128(amount);
    memcpy(leaf.address, gm_account_chain_decode(&payout->account, &tree->contract),
           gm_chain_address_bytes(tree->contract.chain));
    leaf.hash = leaf_hash(&tree->contract, &leaf);
    tree->sum = amount_from_u128(amount_to_u128(tree->sum) + amount);
    tree->leaves[tree->leaf_count++] = leaf;
}

enum gm_status gm_payout_tree_make(struct gm_payout_tree *tree, const struct gm_payout *payouts,
                                   size_t count)
{
    *tree = (struct gm_payout_tree){.leaf_count = 0};
    (void)gm_account_chain_decode(&payouts[0].account, &tree->contract);
    tree->leaves = gm_mem_new(count, sizeof *tree->leaves);
    /* A tree needs twice as many nodes as leaves, plus one per level for a node that is paired with
       itself. */
    tree->nodes = gm_mem_new(2 * count + GM_PAYOUT_PROOF_MAX, sizeof *tree->nodes);
    if (tree->leaves == NULL || tree->nodes == NULL) {
        gm_payout_tree_fini(tree);
        return GM_NO_MEMORY;
    }
    for (size_t i = 0; i < count; i++)
        leaf_add(tree, &payouts[i]);
    if (tree->leaf_count > 0 && is_solana(&tree->contract))
        solana_tree_build(tree);
    else if (tree->leaf_count > 0)
        evm_tree_build(tree);
    return GM_OK;
}

void gm_payout_tree_fini(struct gm_payout_tree *tree)
{
    gm_mem_free(tree->leaves);
    gm_mem_free(tree->nodes);
    *tree = (struct gm_payout_tree){.leaves = NULL};
}
