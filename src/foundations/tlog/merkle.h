/* The Merkle tree of RFC 6962 over SHA-256, stored in tiles (c2sp.org/tlog-tiles). A tile holds 256
   adjacent hashes of one level, and a full tile's root is an entry in a tile of the next level. The
   functions are pure. */
#ifndef GM_TLOG_MERKLE_H
#define GM_TLOG_MERKLE_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

enum { GM_MERKLE_TILE = 256, GM_MERKLE_LEVELS = 7, GM_MERKLE_PROOF_MAX = 64 };
#define GM_MERKLE_SIZE_MAX ((UINT64_C(1) << 8 * GM_MERKLE_LEVELS) - 1)

struct gm_hash gm_merkle_leaf(struct gm_bytes leaf);
/* Returns the Merkle root of one or more adjacent hashes. The last may be the root of a smaller
   subtree. */
struct gm_hash gm_merkle_hashes_root(const struct gm_hash *hashes, size_t count);

/* The state needed to keep appending to a tree: the last tile of every level. */
struct gm_merkle_tree {
    uint64_t size; /* the number of leaves */
    struct gm_hash tiles[GM_MERKLE_LEVELS][GM_MERKLE_TILE];
};

/* For a tree of `size` leaves, these return the index of a level's last tile, and its number of
   hashes. */
static inline uint64_t gm_merkle_last_tile_index(uint64_t size, unsigned level)
{
    return size >> 8 * (level + 1);
}
static inline unsigned gm_merkle_last_tile_width(uint64_t size, unsigned level)
{
    return (unsigned)(size >> 8 * level & (GM_MERKLE_TILE - 1));
}

/* Appends a leaf, and returns how many tiles became full. Those are the last tiles of levels 0, 1
   and so on, which stay readable until the next leaf is added. */
unsigned gm_merkle_tree_add(struct gm_merkle_tree *tree, const struct gm_hash *leaf);
struct gm_hash gm_merkle_tree_root(const struct gm_merkle_tree *tree);

/* A proof is a list of hashes, each covering the leaves [begin, end). The verifier computes these
   ranges itself. RFC 6962 omits the first hash when the verifier already has it: the leaf, or the
   old root if that is the root of a complete subtree. */
struct gm_merkle_range {
    uint64_t begin, end;
};

/* Computes the ranges of the inclusion proof for leaf `index` in a tree of `size` leaves, and
   returns their number. The first range is the leaf itself. */
size_t gm_merkle_inclusion_ranges(uint64_t index, uint64_t size,
                                  struct gm_merkle_range out[GM_MERKLE_PROOF_MAX]);
/* Computes the ranges of the proof that a tree of `size` leaves extends its first `old` leaves (at
   least 1), and returns their number. */
size_t gm_merkle_consistency_ranges(uint64_t old, uint64_t size,
                                    struct gm_merkle_range out[GM_MERKLE_PROOF_MAX]);
/* Returns the root that a proof's hashes lead to. Unless `old_root` is NULL, it receives the old
   tree's root, for a consistency proof. */
struct gm_hash gm_merkle_proof_root(const struct gm_merkle_range *ranges,
                                    const struct gm_hash *hashes, size_t count,
                                    struct gm_hash *old_root);

#endif
