/* Emulates backends/cuda/kernels/wgmma.h. Each thread computes its share of a matmul from shared
   memory, following the PTX ISA's descriptors and fragments, and only when it waits for the result.
   The test fails if operands change while a matmul is in flight, or if a fence is missing. */
#ifndef GM_TESTS_CUDA_WGMMA_H
#define GM_TESTS_CUDA_WGMMA_H

#include "backends/cuda/kernels/mma.h"

#define GM_WGMMA

/* A block's dynamic shared memory starts at an address with no more alignment than CUDA
   promises. */
enum { FAKE_GIVEN_ADDRESS = 1024 + 16, FAKE_PRODUCTS_MAX = 16 };

static inline unsigned gm_local_address(const unsigned *x)
{
    return FAKE_GIVEN_ADDRESS + 4 * (unsigned)(x - gm_local_given());
}

static inline unsigned gm_warpgroup()
{
    return threadIdx.x / 128;
}

/* Returns the shared memory address of element `term` (along k) of a row of the matrix descriptor.
   Swizzling depends only on the address. */
static inline unsigned fake_term_address(gm_u64 matrix, unsigned row, unsigned term)
{
    const unsigned start = (matrix & 0x3fff) * 16, eight_rows = (matrix >> 32 & 0x3fff) * 16;
    if (matrix >> 62 != 1 || (matrix >> 49 & 7) != 0 || start % 1024 > 96)
        fake_fail("wgmma: %llx is no matrix swizzled by 128 bytes from a multiple of 1024 on",
                  (unsigned long long)matrix);
    const unsigned address = start + row / 8 * eight_rows + row % 8 * 128 + 2 * term;
    return address ^ (address >> 7 & 7) << 4;
}

/* Reads a row's 16 elements into `pairs`, and returns `hash` updated with them. */
static inline gm_u64 fake_row_read(gm_u64 matrix, unsigned row, unsigned pairs[8], gm_u64 hash)
{
    for (unsigned term = 0; term < 16; term += 8) { /* swizzling moves pieces of 16 bytes */
        const unsigned at = fake_term_address(matrix, row, term) - FAKE_GIVEN_ADDRESS;
        if ((gm_u64)at + 16 > fake_given.size_bytes)
            fake_fail("wgmma reads beyond the %u bytes of a block", fake_given.size_bytes);
        for (unsigned i = 0; i < 4; i++) {
            pairs[term / 2 + i] = gm_local_given()[at / 4 + i];
            hash = (hash + pairs[term / 2 + i]) * 0x9e3779b97f4a7c15;
        }
    }
    return hash;
}

struct fake_product {
    float (*c)[4];
    gm_u64 a, b;
    gm_u64 hash;  /* the operands' hash when the matmul was issued */
    unsigned set; /* the number of groups committed before it */
};

static struct {
    fake_product products[FAKE_PRODUCTS_MAX];
    unsigned count;
    unsigned closed; /* the number of committed wgmma groups */
    bool open;
} fake_multiplying[1024];

static inline gm_u64 fake_operands_read(gm_u64 a, gm_u64 b, fake_operands &x)
{
    const unsigned warp = threadIdx.x / 32 % 4, lane = threadIdx.x % 32;
    gm_u64 hash = 0;
    for (unsigned i = 0; i < 2; i++)
        hash = fake_row_read(a, 16 * warp + 8 * i + lane / 4, x.a[i], hash);
    for (unsigned j = 0; j < 48; j++)
        hash = fake_row_read(b, j / 2 * 8 + lane % 4 * 2 + j % 2, x.b[j], hash);
    return hash;
}

static inline void gm_async_proxy_fence()
{
    fake_under_way[threadIdx.x].unshown = false;
}

static inline void gm_wgmma_begin(float[24][4])
{
    fake_multiplying[threadIdx.x].open = true;
}

static inline void gm_wgmma(float c[24][4], gm_u64 a, gm_u64 b)
{
    auto &mine = fake_multiplying[threadIdx.x];
    const gm_u64 both[2] = {a, b};
    auto all = static_cast<const gm_u64 *>(fake_warp_exchange(both, sizeof both));
    fake_operands x;
    if (all[0] != a || all[1] != b)
        fake_fail("wgmma: the lanes of a warp name different operands");
    if (!mine.open || fake_under_way[threadIdx.x].unshown)
        fake_fail("wgmma without a fence for %s", mine.open ? "local memory" : "registers");
    if (mine.count == FAKE_PRODUCTS_MAX)
        fake_fail("wgmma: products are never awaited");
    mine.products[mine.count++] = {c, a, b, fake_operands_read(a, b, x), mine.closed};
}

static inline void gm_wgmma_commit()
{
    fake_multiplying[threadIdx.x].closed++;
    fake_multiplying[threadIdx.x].open = false;
}

static inline void fake_wgmma_complete(const fake_product &p)
{
    fake_operands x;
    if (fake_operands_read(p.a, p.b, x) != p.hash)
        fake_fail("wgmma: an operand changed while the product was under way");
    fake_wgmma(&x, p.c);
}

template <int sets> static inline void gm_wgmma_groups_wait(float[24][4])
{
    auto &mine = fake_multiplying[threadIdx.x];
    unsigned left = 0;
    for (unsigned i = 0; i < mine.count; i++) {
        if (mine.closed - mine.products[i].set > sets)
            fake_wgmma_complete(mine.products[i]);
        else
            mine.products[left++] = mine.products[i];
    }
    mine.count = left;
}

#endif
