#include "foundations/tlog/merkle.h"

#include <assert.h>
#include <string.h>

#include "foundations/trust/sha256.h"

struct gm_hash gm_merkle_leaf(struct gm_bytes leaf)
{
    return gm_sha256((const struct gm_bytes[]){{(const uint8_t[]){0}, 1}, leaf}, 2);
}

static struct gm_hash parent_hash(const struct gm_hash *left, const struct gm_hash *right)
{
    return gm_sha256((const struct gm_bytes[]){{(const uint8_t[]){1}, 1},
                                               {left->bytes, GM_HASH_SIZE},
                                               {right->bytes, GM_HASH_SIZE}},
                     3);
}

/* Returns how many of `count` leaves are in the left subtree: the largest power of two below it. */
static uint64_t left_subtree_size(uint64_t count)
{
    assert(count > 1);
    return UINT64_C(1) << (63 - __builtin_clzll(count - 1));
}

struct gm_hash gm_merkle_hashes_root(const struct gm_hash *hashes, size_t count)
{
    if (count == 1)
        return hashes[0];
    size_t left_count = left_subtree_size(count);
    struct gm_hash left = gm_merkle_hashes_root(hashes, left_count);
    struct gm_hash right = gm_merkle_hashes_root(hashes + left_count, count - left_count);
    return parent_hash(&left, &right);
}

unsigned gm_merkle_tree_add(struct gm_merkle_tree *tree, const struct gm_hash *leaf)
{
    struct gm_hash hash = *leaf;
    unsigned level = 0;
    assert(tree->size < GM_MERKLE_SIZE_MAX);
    for (uint64_t at = tree->size++;; at >>= 8) {
        tree->tiles[level][at % GM_MERKLE_TILE] = hash;
        if (at % GM_MERKLE_TILE != GM_MERKLE_TILE - 1)
            return level;
        hash = gm_merkle_hashes_root(tree->tiles[level++], GM_MERKLE_TILE);
    }
}

struct gm_hash gm_merkle_tree_root(const struct gm_merkle_tree *tree)
{
    struct gm_hash root = gm_sha256(NULL, 0);
    struct gm_hash row[GM_MERKLE_TILE];
    bool any = false;
    for (unsigned level = 0; level < GM_MERKLE_LEVELS; level++) {
        unsigned width = gm_merkle_last_tile_width(tree->size, level);
        memcpy(row, tree->tiles[level], width * sizeof *row);
        if (any)
            row[width++] = root; /* the root of all leaves to the right of this tile's hashes */
        if (width == 0)
            continue;
        root = gm_merkle_hashes_root(row, width);
        any = true;
    }
    return root;
}

/* ---- proofs ---- */

/* Lists the ranges of leaves that a proof needs, and returns their number. The first ends at `cut`,
   and is one leaf if `single` is set, or else the largest such subtree. The siblings on its path to
   the root follow. */
static size_t proof_ranges_list(uint64_t cut, bool single, uint64_t begin, uint64_t end,
                                struct gm_merkle_range *out)
{
    if (single ? end - begin == 1 : cut == end) {
        *out = (struct gm_merkle_range){begin, end};
        return 1;
    }
    uint64_t middle = begin + left_subtree_size(end - begin);
    bool is_left = cut <= middle;
    size_t count =
        proof_ranges_list(cut, single, is_left ? begin : middle, is_left ? middle : end, out);
    out[count] =
        is_left ? (struct gm_merkle_range){middle, end} : (struct gm_merkle_range){begin, middle};
    return count + 1;
}

size_t gm_merkle_inclusion_ranges(uint64_t index, uint64_t size,
                                  struct gm_merkle_range out[GM_MERKLE_PROOF_MAX])
{
    assert(index < size && size <= GM_MERKLE_SIZE_MAX);
    return proof_ranges_list(index + 1, true, 0, size, out);
}

size_t gm_merkle_consistency_ranges(uint64_t old, uint64_t size,
                                    struct gm_merkle_range out[GM_MERKLE_PROOF_MAX])
{
    assert(old > 0 && old <= size && size <= GM_MERKLE_SIZE_MAX);
    return proof_ranges_list(old, false, 0, size, out);
}

struct gm_hash gm_merkle_proof_root(const struct gm_merkle_range *ranges,
                                    const struct gm_hash *hashes, size_t count,
                                    struct gm_hash *old_root)
{
    struct gm_hash root = hashes[0], old = hashes[0];
    for (size_t i = 1; i < count; i++) {
        bool is_right = ranges[i].begin >= ranges[0].end;
        root = is_right ? parent_hash(&root, &hashes[i]) : parent_hash(&hashes[i], &root);
        if (!is_right)
            old = parent_hash(&hashes[i], &old);
    }
    if (old_root != NULL)
        *old_root = old;
    return root;
}
