/* Tests RFC 6962 Merkle trees and proofs with the RFC's examples, published roots, and every proof
   of small trees. */
#include <string.h>

#include "foundations/tlog/merkle.h"
#include "gm_test.h"

/* The leaves of Certificate Transparency's own tests, followed by the roots of their first 0 to
   8. */
static const char *const leaves[] = {"",
                                     "00",
                                     "10",
                                     "2021",
                                     "3031",
                                     "40414243",
                                     "5051525354555657",
                                     "606162636465666768696a6b6c6d6e6f"};
static const char *const roots[] = {
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
    "6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d",
    "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125",
    "aeb6bcfe274b70a14fb067a5e5578264db0fa9b51af5e0ba159158f329e06e77",
    "d37ee418976dd95753c1c73862b9398fa2a2cf9b4ff0fdfe8b30cd95209614b7",
    "4e3bbb1f7b478dcfe71fb631631519a3bca12c9aefca1612bfce4c13a86264d4",
    "76e67dadbcdf1e10e1b74ddc608abd2f98dfb16fbce75277b5232a127f2087ef",
    "ddb89be403809e325750d3d263cd78929c2942b7942a34b77e122c9594a74c8c",
    "5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328"};

static struct gm_merkle_tree tree;

Test(merkle, gives_the_published_roots)
{
    char hex[GM_HASH_HEX_SIZE];
    for (size_t i = 0;; i++) {
        const struct gm_hash root = gm_merkle_tree_root(&tree);
        cr_assert_str_eq(gm_hash_hex(hex, &root), roots[i], "%zu leaves", i);
        if (i == 8)
            break;
        uint8_t bytes[16];
        size_t size_bytes = strlen(leaves[i]) / 2;
        cr_assert(gm_hex_decode(bytes, size_bytes, leaves[i]));
        const struct gm_hash leaf = gm_merkle_leaf((struct gm_bytes){bytes, size_bytes});
        cr_assert_eq(gm_merkle_tree_add(&tree, &leaf), 0u);
    }
}

/* Returns the letter by which RFC 6962, 2.1.3 names this subtree of its 7-leaf example. */
static char rfc_subtree_letter(struct gm_merkle_range range)
{
    static const struct gm_merkle_range of[] = {{0, 1}, {1, 2}, {2, 3}, {3, 4}, {4, 5}, {5, 6},
                                                {0, 2}, {2, 4}, {4, 6}, {6, 7}, {0, 4}, {4, 7}};
    for (size_t i = 0; i < sizeof of / sizeof *of; i++) {
        if (of[i].begin == range.begin && of[i].end == range.end)
            return "abcdefghijkl"[i];
    }
    return '?';
}

static const char *rfc_proof_letters(const struct gm_merkle_range *ranges, size_t count)
{
    static char text[GM_MERKLE_PROOF_MAX + 1];
    for (size_t i = 0; i < count; i++)
        text[i] = rfc_subtree_letter(ranges[i]);
    text[count] = '\0';
    return text;
}

Test(merkle, makes_the_proofs_of_the_rfc)
{
    struct gm_merkle_range ranges[GM_MERKLE_PROOF_MAX];
    /* Each string begins with the hash that the verifier already has: the leaf, or "k" for the old
       root of 4 leaves. */
    cr_assert_str_eq(rfc_proof_letters(ranges, gm_merkle_inclusion_ranges(0, 7, ranges)), "abhl");
    cr_assert_str_eq(rfc_proof_letters(ranges, gm_merkle_inclusion_ranges(3, 7, ranges)), "dcgl");
    cr_assert_str_eq(rfc_proof_letters(ranges, gm_merkle_inclusion_ranges(4, 7, ranges)), "efjk");
    cr_assert_str_eq(rfc_proof_letters(ranges, gm_merkle_inclusion_ranges(6, 7, ranges)), "jik");
    cr_assert_str_eq(rfc_proof_letters(ranges, gm_merkle_consistency_ranges(3, 7, ranges)), "cdgl");
    cr_assert_str_eq(rfc_proof_letters(ranges, gm_merkle_consistency_ranges(4, 7, ranges)), "kl");
    cr_assert_str_eq(rfc_proof_letters(ranges, gm_merkle_consistency_ranges(6, 7, ranges)), "ijk");
}

Test(merkle, every_proof_leads_to_the_roots_and_none_with_another_hash)
{
    enum { LEAVES = 70 };
    static struct gm_hash row[LEAVES];
    struct gm_merkle_range ranges[GM_MERKLE_PROOF_MAX];
    struct gm_hash hashes[GM_MERKLE_PROOF_MAX], old_root;
    for (uint32_t i = 0; i < LEAVES; i++)
        row[i] = gm_merkle_leaf((struct gm_bytes){(const uint8_t *)&i, sizeof i});
    for (uint64_t size = 1; size <= LEAVES; size++) {
        const struct gm_hash root = gm_merkle_hashes_root(row, size);
        for (uint64_t at = 0; at < 2 * size; at++) {
            bool is_inclusion = at < size;
            uint64_t old = at - size + 1;
            size_t count = is_inclusion ? gm_merkle_inclusion_ranges(at, size, ranges)
                                        : gm_merkle_consistency_ranges(old, size, ranges);
            for (size_t i = 0; i < count; i++)
                hashes[i] =
                    gm_merkle_hashes_root(row + ranges[i].begin, ranges[i].end - ranges[i].begin);
            struct gm_hash found = gm_merkle_proof_root(ranges, hashes, count, &old_root);
            cr_assert(gm_hash_equal(&found, &root));
            if (!is_inclusion) {
                found = gm_merkle_hashes_root(row, old);
                cr_assert(gm_hash_equal(&found, &old_root));
            }
            hashes[at % count].bytes[at % GM_HASH_SIZE] ^= 1;
            found = gm_merkle_proof_root(ranges, hashes, count, NULL);
            cr_assert(!gm_hash_equal(&found, &root));
        }
    }
}

Test(merkle, tiles_lead_to_the_root_of_all_leaves)
{
    /* These leaves fill more than 256 tiles, and so a tile of the second level. */
    enum { LEAVES = 66000 };
    static struct gm_hash row[LEAVES];
    for (uint32_t i = 0; i < LEAVES; i++) {
        row[i] = gm_merkle_leaf((struct gm_bytes){(const uint8_t *)&i, sizeof i});
        unsigned full = gm_merkle_tree_add(&tree, &row[i]);
        cr_assert_eq(full, (i + 1) % 65536 == 0 ? 2u : (i + 1) % 256 == 0 ? 1u : 0u);
        if (i > 600 && i % 9973 != 0 && (i + 2) % 65536 > 3)
            continue;
        const struct gm_hash root = gm_merkle_tree_root(&tree),
                             wanted = gm_merkle_hashes_root(row, i + 1);
        cr_assert(gm_hash_equal(&root, &wanted), "%u leaves", i + 1);
    }
}
