/* One of two that compute the same products in turn: a device of ours, or a vendor's library. */
#ifndef GM_BENCH_BESIDE_SIDE_H
#define GM_BENCH_BESIDE_SIDE_H

#include "backends/common/backend.h"

/* y (m, n) = a . b, row-major; a transposed operand lies as (k, m) or (n, k). */
struct product {
    const char *name;
    bool a_transposed, b_transposed;
    uint64_t m, n, k;
    uint32_t per_step; /* how often a step of GPT-2 124M has it; 0: not at all */
};

struct side {
    const struct side_ops *ops;
    char name[128]; /* for the head of the table */
};

struct side_ops {
    /* Takes memory for the product and fills a and b with what fill_a and fill_b say. */
    enum gm_status (*load)(struct side *side, const struct product *product, struct gm_error *err);
    /* Computes it so many times; blocks. */
    enum gm_status (*run)(struct side *side, uint32_t times, struct gm_error *err);
    /* The result of the product that is loaded, m * n. */
    enum gm_status (*result)(struct side *side, float *y, struct gm_error *err);
    void (*unload)(struct side *side); /* what load took; harmless after a failed one */
    void (*close)(struct side *side);  /* frees the side */
};

/* A device by what gradmill devices calls it. `level` may be NULL. */
enum gm_status side_device_open(const char *device, const char *level, enum gm_profile profile,
                                struct side **out, struct gm_error *err) GM_MUST_USE;
/* cuBLAS with CUBLAS_PEDANTIC_MATH on the first GPU. GM_UNAVAILABLE: there is none, or no cuBLAS.
 */
enum gm_status side_cublas_open(struct side **out, struct gm_error *err) GM_MUST_USE;

/* Elements of both operands: small, of either sign, a pattern that no tile divides. */
static inline float side_element(uint64_t index, uint32_t operand)
{
    uint64_t mixed = (index + 1) * UINT64_C(0x9e3779b97f4a7c15) + operand;
    return (float)((int64_t)(mixed >> 40) - (1 << 23)) * 0x1p-23f;
}

#endif
