/* What backends/cuda/kernels/mma.h gives on a device: a warp's lanes put down what they hold, and
   each takes its share of what all put down, by the layouts of the PTX ISA ("ldmatrix"). The
   products are in tensor_cores.c. */
#ifndef GM_TESTS_CUDA_MMA_H
#define GM_TESTS_CUDA_MMA_H

#include <cstdlib>

#include "kernels/num/bits.h"

extern "C" {
#include "tensor_cores.h"
}

static inline float __shfl_xor_sync(unsigned mask, float x, unsigned distance)
{
    (void)mask;
    const float *all = static_cast<const float *>(fake_warp_exchange(&x, sizeof x));
    return all[threadIdx.x % 32 ^ distance];
}

/* To nearest, ties to even; NaN stays one. */
static inline unsigned gm_bf16_bits(float x)
{
    const unsigned bits = gm_f32_bits(x);
    return x != x ? 0x7fc0u : (bits + 0x7fffu + (bits >> 16 & 1u)) >> 16;
}

static inline unsigned gm_bf16_pair(float first, float second)
{
    return gm_bf16_bits(first) | gm_bf16_bits(second) << 16;
}

static inline unsigned gm_late(unsigned x)
{
    return x;
}

static inline unsigned *gm_local_given()
{
    return static_cast<unsigned *>(fake_given.at);
}

/* It is not inlined, so that the kernels compile faster. */
static __noinline__ void fake_multiply(void (*instruction)(void *lanes), void *c,
                                       const unsigned a[4], unsigned b0, unsigned b1)
{
    fake_fragments mine = {{a[0], a[1], a[2], a[3]}, {b0, b1}, {}};
    std::memcpy(mine.c, c, sizeof mine.c);
    auto all =
        static_cast<const fake_fragments *>(fake_warp_compute(&mine, sizeof mine, instruction));
    std::memcpy(c, all[threadIdx.x % 32].c, sizeof mine.c);
}

static inline void gm_mma(float c[4], const unsigned a[4], unsigned b0, unsigned b1)
{
    fake_multiply(fake_mma, c, a, b0, b1);
}

static inline void gm_mma_int8(unsigned c[4], const unsigned a[4], unsigned b0, unsigned b1)
{
    fake_multiply(fake_mma_int8, c, a, b0, b1);
}

/* Row lane / 4 of each matrix, two elements side by side. */
static inline void gm_matrices(unsigned x[4], const unsigned *row)
{
    auto all = static_cast<const unsigned *const *>(fake_warp_exchange(&row, sizeof row));
    unsigned lane = threadIdx.x % 32;
    for (unsigned i = 0; i < 4; i++)
        x[i] = all[8 * i + lane / 4][lane % 4];
}

/* Column lane / 4, two elements one below the other. */
static inline void gm_matrices_turned(unsigned x[4], const unsigned *row)
{
    auto all = static_cast<const unsigned *const *>(fake_warp_exchange(&row, sizeof row));
    unsigned lane = threadIdx.x % 32;
    unsigned shift = lane / 4 % 2 * 16;
    for (unsigned i = 0; i < 4; i++) {
        unsigned upper = all[8 * i + 2 * (lane % 4)][lane / 8] >> shift & 0xffffu;
        unsigned lower = all[8 * i + 2 * (lane % 4) + 1][lane / 8] >> shift & 0xffffu;
        x[i] = upper | lower << 16;
    }
}

/* What is under way arrives when it is awaited, no sooner; what was in its place is gone at once.
 */
struct fake_copy {
    void *target;
    const void *source;
    std::size_t size_bytes;
    bool there;
    unsigned set; /* how many were closed before */
};

enum { FAKE_COPIES_MAX = 32 };

static struct {
    fake_copy copies[FAKE_COPIES_MAX];
    unsigned count;
    unsigned closed; /* sets */
    bool unshown;    /* some have arrived that wgmma would not see */
} fake_under_way[1024];

static inline void fake_copy_begin(const fake_copy &copy)
{
    auto &mine = fake_under_way[threadIdx.x];
    if ((std::uintptr_t)copy.target % copy.size_bytes != 0 ||
        (std::uintptr_t)copy.source % copy.size_bytes != 0 || mine.count == FAKE_COPIES_MAX)
        std::abort();
    std::memset(copy.target, 0xff, copy.size_bytes);
    mine.copies[mine.count] = copy;
    mine.copies[mine.count++].set = mine.closed;
}

static inline void gm_copy_16(void *target, const void *source, bool there)
{
    fake_copy_begin({target, source, 16, there, 0});
}

/* Of sets before this one. */
static inline void fake_copies_end(unsigned set)
{
    auto &mine = fake_under_way[threadIdx.x];
    unsigned left = 0;
    for (unsigned i = 0; i < mine.count; i++) {
        const fake_copy copy = mine.copies[i];
        if ((int)(copy.set - set) >= 0)
            mine.copies[left++] = copy;
        else if (copy.there)
            std::memcpy(copy.target, copy.source, copy.size_bytes);
        else
            std::memset(copy.target, 0, copy.size_bytes);
    }
    mine.unshown |= left < mine.count;
    mine.count = left;
}

static inline void gm_copies_await()
{
    fake_copies_end(fake_under_way[threadIdx.x].closed + 1);
}

static inline void gm_copies_close()
{
    fake_under_way[threadIdx.x].closed++;
}

template <int sets> static inline void gm_copies_await_but()
{
    fake_copies_end(fake_under_way[threadIdx.x].closed - sets);
}

static inline bool gm_any(bool x)
{
    const bool *all = static_cast<const bool *>(fake_warp_exchange(&x, sizeof x));
    bool any = false;
    for (unsigned lane = 0; lane < 32; lane++)
        any = any || all[lane];
    return any;
}

static inline unsigned gm_lane_value(unsigned x, unsigned lane)
{
    return static_cast<const unsigned *>(fake_warp_exchange(&x, sizeof x))[lane];
}

#endif
