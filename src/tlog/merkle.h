/* The tree of RFC 6962 over SHA-256, in tiles (c2sp.org/tlog-tiles): 256 hashes of a level in a
   row, and a full tile's own hash stands in a tile of the level above. Pure functions. */
#ifndef GM_TLOG_MERKLE_H
#define GM_TLOG_MERKLE_H

#include "base/bytes.h"
#include "trust/hash.h"

enum { GM_MERKLE_TILE = 256, GM_MERKLE_LEVELS = 7, GM_MERKLE_PROOF_MAX = 64 };
#define GM_MERKLE_SIZE_MAX ((UINT64_C(1) << 8 * GM_MERKLE_LEVELS) - 1)

struct gm_hash gm_merkle_leaf(struct gm_bytes leaf);
/* Of 1 or more hashes that stand beside one another; the last may be that of a smaller subtree. */
struct gm_hash gm_merkle_row(const struct gm_hash *hashes, size_t count);

/* All that is needed to go on with a tree: the last tile of every level. */
struct gm_merkle_tree {
    uint64_t size; /* leaves */
    struct gm_hash tiles[GM_MERKLE_LEVELS][GM_MERKLE_TILE];
};

/* Of a tree of so many leaves: the number of a level's last tile, and how many hashes it has. */
static inline uint64_t gm_merkle_tile(uint64_t size, unsigned level)
{
    return size >> 8 * (level + 1);
}
static inline unsigned gm_merkle_width(uint64_t size, unsigned level)
{
    return (unsigned)(size >> 8 * level & (GM_MERKLE_TILE - 1));
}

/* Returns how many tiles this filled: the last ones of levels 0, 1, ..., which stay until the next
   leaf comes. */
unsigned gm_merkle_tree_add(struct gm_merkle_tree *tree, const struct gm_hash *leaf);
struct gm_hash gm_merkle_tree_root(const struct gm_merkle_tree *tree);

/* A proof is a list of hashes, each of the leaves [begin, end). Whoever checks it works out which
   ranges those are. RFC 6962 leaves the first out where the checker has it: the leaf, or the old
   root when that is a whole subtree's. */
struct gm_merkle_range {
    uint64_t begin, end;
};

/* That a leaf, the first range, stands at `index` of `size` leaves. Returns how many ranges. */
size_t gm_merkle_inclusion(uint64_t index, uint64_t size,
                           struct gm_merkle_range out[GM_MERKLE_PROOF_MAX]);
/* That the first `old` leaves, 1 or more, are still those of `size` leaves. */
size_t gm_merkle_consistency(uint64_t old, uint64_t size,
                             struct gm_merkle_range out[GM_MERKLE_PROOF_MAX]);
/* The root that the hashes lead to; *old_root: that of the old leaves, NULL if not wanted. */
struct gm_hash gm_merkle_climb(const struct gm_merkle_range *ranges, const struct gm_hash *hashes,
                               size_t count, struct gm_hash *old_root);

#endif
