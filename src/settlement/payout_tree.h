/* Merkle tree by which a smart contract pays providers: a leaf for each address, made of nothing
   but the ledger's accounts, so that anybody can make it again from the transparency log.

   EVM chains: OpenZeppelin's standard tree over [chain, contract, address, all that it ever got],
   in the token's smallest unit; its file is "standard-v1" of @openzeppelin/merkle-tree. Solana: the
   tree of Jito's merkle-distributor, of which an address can claim once: it has what each got since
   the day before, and each day has a distributor of its own. */
#ifndef GM_SETTLEMENT_PAYOUT_TREE_H
#define GM_SETTLEMENT_PAYOUT_TREE_H

#include "trust/account.h"
#include "trust/hash.h"

/* An account of kind CHAIN. */
struct gm_payout {
    struct gm_account account;
    uint64_t total_nano, before_nano; /* now, and before this day */
};

/* What is paid, in the token's smallest unit: 128 bits, in two halves. */
struct gm_payout_amount {
    uint64_t high, low;
};
/* With so many decimals, and no zeros behind the last other digit; 0: as an integer. Read back,
   it must be that. */
enum { GM_PAYOUT_AMOUNT_CHARS = 48 };
char *gm_payout_amount_text(char out[GM_PAYOUT_AMOUNT_CHARS], struct gm_payout_amount amount,
                            uint64_t decimals);
bool gm_payout_amount_read(struct gm_payout_amount *out, const char *text) GM_MUST_USE;
/* What is left of `amount`; 0 where there is less than `less`. */
struct gm_payout_amount gm_payout_amount_less(struct gm_payout_amount amount,
                                              struct gm_payout_amount less);

struct gm_payout_leaf {
    uint8_t address[GM_CHAIN_ADDRESS_MAX];
    struct gm_payout_amount amount;
    struct gm_hash hash;
    size_t node; /* where it stands in the tree */
};

struct gm_payout_tree {
    struct gm_chain_contract contract;
    struct gm_hash root;
    struct gm_payout_amount sum; /* of the leaves */
    struct gm_payout_leaf *leaves;
    struct gm_hash *nodes;
    size_t leaf_count, node_count;
};

/* How many of the first are of the same contract: sorted, those of one stand together. */
size_t gm_payouts_of_one(const struct gm_payout *payouts, size_t count);
/* Of 1 or more payouts of one contract, sorted. Amounts below the smallest unit have no leaf; a
   tree without leaves has a root of zeros. GM_NO_MEMORY otherwise. */
enum gm_status gm_payout_tree_make(struct gm_payout_tree *tree, const struct gm_payout *payouts,
                                   size_t count) GM_MUST_USE;
void gm_payout_tree_fini(struct gm_payout_tree *tree);

/* The hashes beside the way from a leaf to the root; returns how many. */
enum { GM_PAYOUT_PROOF_MAX = 64 };
size_t gm_payout_tree_proof(const struct gm_payout_tree *tree, const struct gm_payout_leaf *leaf,
                            struct gm_hash out[GM_PAYOUT_PROOF_MAX]);
/* The root that they lead to from the leaf of this address. */
struct gm_hash gm_payout_proof_root(const struct gm_chain_contract *contract,
                                    const uint8_t *address, struct gm_payout_amount amount,
                                    const struct gm_hash *proof, size_t count);

#endif
