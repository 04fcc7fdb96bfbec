/* Profile fast/1 runs a program as the GPU's tensor profile would, but gives its matmuls to
   cuBLASLt. Where that is not there, or has no way to one of them, our own kernels serve. */
#ifndef GM_CUDA_FAST_H
#define GM_CUDA_FAST_H

#include "backends/common/steps.h"
#include "backends/cuda/device.h"

enum { GM_CUDA_WORKSPACE_BYTES = 32 << 20 };

/* ---- of a device (fast.c) ---- */

/* Opens cuBLASLt and takes its workspace, the first time. GM_UNAVAILABLE: it is not there. */
enum gm_status gm_cuda_fast_need(struct gm_cuda_device *device, struct gm_error *err) GM_MUST_USE;
void gm_cuda_fast_free(struct gm_cuda_device *device);
/* Looked for, and not found. */
bool gm_cuda_fast_absent(const struct gm_cuda_device *device);
/* The status of a cuBLASLt code; the text names device and call. */
enum gm_status gm_cuda_lt_check(struct gm_cuda_device *device, unsigned code, const char *call,
                                struct gm_error *err) GM_MUST_USE;

/* ---- the products of a program (products.c) ---- */

struct gm_cuda_product;
struct gm_cuda_products;

/* GM_UNSUPPORTED: cuBLASLt has no way to one of them. */
enum gm_status gm_cuda_products_new(struct gm_cuda_device *device, const struct gm_steps *steps,
                                    struct gm_cuda_products **out,
                                    struct gm_error *err) GM_MUST_USE;
void gm_cuda_products_free(struct gm_cuda_device *device, struct gm_cuda_products *products);
/* Runs each large product a few times in every way that the library knows, one per shape, and keeps
   to the fastest: tenths of a second for a program of GPT-2. Spoils the memory. (ways.c) */
enum gm_status gm_cuda_products_time(struct gm_cuda_device *device,
                                     struct gm_cuda_products *products, unsigned long long memory,
                                     uint64_t memory_bytes, struct gm_error *err) GM_MUST_USE;
/* Returns NULL if the step launches a kernel. */
struct gm_cuda_product *gm_cuda_product_find(const struct gm_cuda_products *products,
                                             const struct gm_steps *steps,
                                             const struct gm_step *step);

/* These are the addresses of a product's struct gm_matmul_args. */
struct gm_cuda_product_at {
    unsigned long long a, b, y, bias, addend;
};

/* Enqueues the product. */
enum gm_status gm_cuda_product_run(struct gm_cuda_device *device,
                                   const struct gm_cuda_product *product,
                                   const struct gm_cuda_product_at *at,
                                   struct gm_error *err) GM_MUST_USE;

#endif
