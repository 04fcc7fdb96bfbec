/* The kernels of tensor roots, as C, against the host's own hashing (trust/merkle/root.h), which
   another program's b3sum vouches for. */
#include <stdlib.h>
#include <string.h>

#include "foundations/trust/merkle/root.h"
#include "gm_test.h"
#include "kernels/hash.cl"

enum { BYTES_MAX = 2 << 20 };

/* Any bytes, the same in every run. */
static uint32_t *bytes_new(void)
{
    uint32_t *x = malloc(BYTES_MAX);
    uint32_t state = 1;
    for (size_t i = 0; x != NULL && i < BYTES_MAX / sizeof *x; i++)
        x[i] = state = state * 1664525u + 1013904223u;
    cr_assert_not_null(x);
    return x;
}

/* As a device does: chunks, then levels of parents, the last launch with the root's flag. */
static struct gm_hash hashed(const struct gm_tile_layout *layout, const uint32_t *x)
{
    uint64_t columns = layout->tiled ? layout->columns : GM_TILE_SIDE;
    uint64_t count = layout->tile_count;
    uint32_t *nodes = malloc(count * sizeof(struct gm_hash));
    uint32_t *parents = malloc(count * sizeof(struct gm_hash));
    cr_assert(nodes != NULL && parents != NULL);
    for (uint64_t i = 0; i < count; i++)
        gm_k_hash_chunks(count, x, nodes, 0, layout->data_bytes, columns,
                         count == 1 ? GM_BLAKE3_ROOT : 0, (const gm_u64[3]){i, 0, 0});
    while (count > 1) {
        uint64_t above = (count + GM_HASH_FAN - 1) / GM_HASH_FAN;
        for (uint64_t i = 0; i < above; i++)
            gm_k_hash_parents(above, nodes, parents, 0, count, above == 1 ? GM_BLAKE3_ROOT : 0,
                              (const gm_u64[3]){i, 0, 0});
        uint32_t *swap = nodes;
        nodes = parents;
        parents = swap;
        count = above;
    }
    struct gm_hash root;
    memcpy(root.bytes, nodes, sizeof root.bytes);
    free(nodes);
    free(parents);
    return root;
}

static void expect(const uint32_t *x, uint32_t element_bytes, uint64_t rows, uint64_t columns)
{
    const uint64_t dims[2] = {rows, columns};
    struct gm_tile_layout layout;
    struct gm_hash want, got;
    cr_assert_eq(gm_tile_layout_init(&layout, element_bytes, 2, dims, NULL), GM_OK);
    cr_assert_le(layout.data_bytes, BYTES_MAX);
    want = gm_tensor_root(&layout, x);
    got = hashed(&layout, x);
    cr_assert(gm_hash_equal(&want, &got), "%u bytes each, (%llu, %llu)", element_bytes,
              (unsigned long long)rows, (unsigned long long)columns);
}

Test(kernels_hash, tiles_with_edges_on_every_side_give_the_tensors_root)
{
    uint32_t *x = bytes_new();
    static const uint64_t sizes[] = {1, 2, 15, 16, 17, 31, 32, 33, 100};
    enum { COUNT = sizeof sizes / sizeof *sizes };
    for (int r = 0; r < COUNT; r++) {
        for (int c = 0; c < COUNT; c++)
            expect(x, 4, sizes[r], sizes[c]);
    }
    free(x);
}

Test(kernels_hash, bytes_of_any_number_end_in_zeros)
{
    uint32_t *x = bytes_new();
    for (uint64_t size = 1; size < 2100; size += size < 40 || size % 1024 > 1000 ? 1 : 23)
        expect(x, 1, 1, size);
    for (uint64_t size = 500; size < 520; size++)
        expect(x, 2, 1, size);
    free(x);
}

/* Items merge 64 nodes each: 64 and 4096 end a level. */
Test(kernels_hash, trees_of_every_depth_are_closed)
{
    uint32_t *x = bytes_new();
    static const uint64_t chunks[] = {1, 2, 3, 5, 63, 64, 65, 127, 128, 129, 191, 1000};
    for (size_t i = 0; i < sizeof chunks / sizeof *chunks; i++)
        expect(x, 1, 1024, chunks[i]);
    free(x);
    x = calloc(4100, 1024);
    cr_assert_not_null(x);
    for (uint64_t count = 4095; count <= 4098; count++) {
        const uint64_t dims[1] = {count * 1024 - 7};
        struct gm_tile_layout layout;
        cr_assert_eq(gm_tile_layout_init(&layout, 1, 1, dims, NULL), GM_OK);
        x[count] = (uint32_t)count;
        struct gm_hash want = gm_tensor_root(&layout, x);
        struct gm_hash got = hashed(&layout, x);
        cr_assert(gm_hash_equal(&want, &got), "%llu chunks", (unsigned long long)count);
    }
    free(x);
}
