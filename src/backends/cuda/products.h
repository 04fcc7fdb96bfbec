/* What the files of fast/1's products share. */
#ifndef GM_CUDA_PRODUCTS_H
#define GM_CUDA_PRODUCTS_H

#include "backends/cuda/fast.h"
#include "backends/cuda/fast_device.h"

enum { GM_CUDA_WAYS_MAX = 8 };

/* These are the numbers of a struct gm_matmul_args, and whether it has a bias. */
struct gm_cuda_shape {
    uint64_t m, n, k, batch, flags, bias;
};

struct gm_cuda_product {
    struct gm_cuda_shape shape;
    gm_lt_product description;
    gm_lt_layout a, b, y;
    uint64_t a_bytes, b_bytes, y_bytes;
    gm_lt_algorithm ways[GM_CUDA_WAYS_MAX]; /* that the library knows, the likely best first */
    uint32_t way_count;
    uint32_t way; /* the one that is gone */
};

struct gm_cuda_products {
    uint32_t count;
    struct gm_cuda_product *products; /* one for each shape */
};

enum gm_status gm_cuda_product_set_u32(struct gm_cuda_device *device, gm_lt_product product,
                                       unsigned attribute, uint32_t value,
                                       struct gm_error *err) GM_MUST_USE;

/* ---- ways.c ---- */

enum gm_status gm_cuda_product_set_bias(struct gm_cuda_device *device,
                                        const struct gm_cuda_product *product,
                                        unsigned long long address,
                                        struct gm_error *err) GM_MUST_USE;
/* GM_UNSUPPORTED: there is none. */
enum gm_status gm_cuda_ways_find(struct gm_cuda_device *device, gm_lt_preference preference,
                                 struct gm_cuda_product *product, struct gm_error *err) GM_MUST_USE;

#endif
