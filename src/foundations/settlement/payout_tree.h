/* The Merkle tree from which a smart contract pays providers. It has a leaf for each address and
   depends only on the ledger's accounts, so anybody can rebuild it from the transparency log.

   EVM chains use OpenZeppelin's standard tree over [chain, contract, address, cumulative payout],
   in the token's smallest unit. Its file format is "standard-v1" of @openzeppelin/merkle-tree.

   Solana uses the tree of Jito's merkle-distributor, from which an address can claim only once.
   Each day therefore has its own distributor, whose leaves hold what was added since the day
   before. */
#ifndef GM_SETTLEMENT_PAYOUT_TREE_H
#define GM_SETTLEMENT_PAYOUT_TREE_H

#include "foundations/trust/account.h"
#include "foundations/trust/hash.h"

/* The balance of a ledger account that is paid out on a blockchain (GM_ACCOUNT_CHAIN). */
struct gm_payout {
    struct gm_account account;
    uint64_t total_nano, before_nano; /* the balance now, and before this day */
};

/* A 128-bit payout in the token's smallest unit, stored as two 64-bit halves. */
struct gm_payout_amount {
    uint64_t high, low;
};
/* gm_payout_amount_text formats an amount with `decimals` decimal places and no trailing zeros
   after the point; 0 gives an integer. gm_payout_amount_read accepts only that integer form. */
enum { GM_PAYOUT_AMOUNT_CHARS = 48 };
char *gm_payout_amount_text(char out[GM_PAYOUT_AMOUNT_CHARS], struct gm_payout_amount amount,
                            uint64_t decimals);
bool gm_payout_amount_read(struct gm_payout_amount *out, const char *text) GM_MUST_USE;
/* Returns `amount` minus `less`, or 0 if that would be negative. */
struct gm_payout_amount gm_payout_amount_subtract(struct gm_payout_amount amount,
                                                  struct gm_payout_amount less);

struct gm_payout_leaf {
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
    struct gm_payout_amount amount;
    struct gm_hash hash;
    size_t node; /* the leaf's index in the tree's `nodes` */
};

struct gm_payout_tree {
    struct gm_chain_contract contract;
    struct gm_hash root;
    struct gm_payout_amount sum; /* the total amount of all leaves */
    struct gm_payout_leaf *leaves;
    struct gm_hash *nodes;
    size_t leaf_count, node_count;
};

/* Returns how many leading payouts have the same contract as the first. In a sorted list, each
   contract's payouts are adjacent. */
size_t gm_payouts_same_contract_count(const struct gm_payout *payouts, size_t count);
/* Builds the tree from one or more sorted payouts of one contract. An amount below the token's
   smallest unit gets no leaf, and a tree without leaves has an all-zero root. The only failure is
   GM_NO_MEMORY. */
enum gm_status gm_payout_tree_make(struct gm_payout_tree *tree, const struct gm_payout *payouts,
                                   size_t count) GM_MUST_USE;
void gm_payout_tree_fini(struct gm_payout_tree *tree);

/* A Merkle proof is the sibling hashes on the path from a leaf to the root. gm_payout_tree_proof
   writes them to `out` and returns their number. */
enum { GM_PAYOUT_PROOF_MAX = 64 };
size_t gm_payout_tree_proof(const struct gm_payout_tree *tree, const struct gm_payout_leaf *leaf,
                            struct gm_hash out[GM_PAYOUT_PROOF_MAX]);
/* Returns the Merkle root that `proof` leads to from the leaf for this address and amount. */
struct gm_hash gm_payout_proof_root(const struct gm_chain_contract *contract,
                                    const uint8_t *address, struct gm_payout_amount amount,
                                    const struct gm_hash *proof, size_t count);

#endif
