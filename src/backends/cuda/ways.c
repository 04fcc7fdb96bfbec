/* Ways to a product: the algorithms that cuBLASLt names for it. Its first is a good guess; for
   large products the device tells which is fastest. */
#include "backends/cuda/products.h"
#include "foundations/base/os/clock.h"

enum {
    RUNS = 8,         /* that are timed together */
    ROUNDS = 3,       /* in which every way is timed; its best counts */
    WARM_RUNS = 2048, /* of a product of terms_timed_min: until the clocks have risen */
};

/* ---- finding ---- */

enum gm_status gm_cuda_product_set_bias(struct gm_cuda_device *device,
                                        const struct gm_cuda_product *p, unsigned long long address,
                                        struct gm_error *err)
{
    const void *pointer = (const void *)(uintptr_t)address;
    GM_LT_TRY(err, device, cublasLtMatmulDescSetAttribute, p->description,
              GM_CUBLASLT_MATMUL_DESC_BIAS_POINTER, &pointer, sizeof pointer);
    return GM_OK;
}

static enum gm_status no_way(const struct gm_cuda_shape *s, struct gm_error *err)
{
    return gm_error_set(err, GM_UNSUPPORTED,
                        "cuda: cuBLASLt has no algorithm for a matmul of %llu by %llu",
                        (unsigned long long)s->m, (unsigned long long)s->n);
}

static bool ask(struct gm_cuda_device *device, gm_lt_preference preference,
                struct gm_cuda_product *p)
{
    struct gm_cuda_fast *fast = device->fast;
    gm_lt_choice choices[GM_CUDA_WAYS_MAX] = {0};
    int found = 0;
    unsigned code = fast->lt.cublasLtMatmulAlgoGetHeuristic(fast->handle, p->description, p->b,
                                                            p->a, p->y, p->y, preference,
                                                            GM_CUDA_WAYS_MAX, choices, &found);
    for (int i = 0; code == GM_CUBLAS_STATUS_SUCCESS && i < found; i++) {
        if (choices[i].state == GM_CUBLAS_STATUS_SUCCESS &&
            choices[i].workspace_bytes <= GM_CUDA_WORKSPACE_BYTES)
            p->ways[p->way_count++] = choices[i].algorithm;
    }
    return p->way_count > 0;
}

/* What the library is told of the bias now is only how it is aligned: as all memory of the device
   is. */
enum gm_status gm_cuda_ways_find(struct gm_cuda_device *device, gm_lt_preference preference,
                                 struct gm_cuda_product *p, struct gm_error *err)
{
    if (p->shape.bias) {
        GM_TRY(gm_cuda_product_set_u32(device, p->description, GM_CUBLASLT_MATMUL_DESC_EPILOGUE,
                                       GM_CUBLASLT_EPILOGUE_BIAS, err));
        GM_TRY(gm_cuda_product_set_bias(device, p, device->fast->workspace, err));
    }
    return ask(device, preference, p) ? GM_OK : no_way(&p->shape, err);
}

/* ---- timing ---- */

/* UINT64_MAX: the way fails after all. */
static enum gm_status time_way(struct gm_cuda_device *device, const struct gm_cuda_product *p,
                               const struct gm_cuda_product_at *at, uint64_t *out_ns,
                               struct gm_error *err)
{
    uint64_t start_ns = 0;
    *out_ns = UINT64_MAX;
    for (int run = 0; run <= RUNS; run++) {
        enum gm_status status = gm_cuda_product_run(device, p, at, err);
        if (status == GM_INTERNAL || status == GM_NO_MEMORY)
            return GM_OK;
        GM_TRY(status);
        if (run > 0)
            continue;
        GM_CU_TRY(err, device, cuStreamSynchronize, device->compute.stream);
        start_ns = gm_clock_monotonic_ns();
    }
    GM_CU_TRY(err, device, cuStreamSynchronize, device->compute.stream);
    *out_ns = gm_clock_monotonic_ns() - start_ns;
    return GM_OK;
}

static double terms_of(const struct gm_cuda_product *p)
{
    return (double)p->shape.m * (double)p->shape.n * (double)p->shape.k * (double)p->shape.batch;
}

/* Else the ways that come first look slow. What fails here fails again when it is timed. */
static void warm_up(struct gm_cuda_device *device, const struct gm_cuda_product *p,
                    const struct gm_cuda_product_at *at)
{
    double runs = WARM_RUNS * device->fast->terms_timed_min / terms_of(p);
    int run = 0;
    while (run < runs && gm_cuda_product_run(device, p, at, NULL) == GM_OK)
        run++;
}

static enum gm_status time_product(struct gm_cuda_device *device, struct gm_cuda_product *p,
                                   unsigned long long memory, bool cold, struct gm_error *err)
{
    const struct gm_cuda_product_at at = {.a = memory,
                                          .b = memory + gm_plan_aligned_bytes(p->a_bytes),
                                          .y = memory + gm_plan_aligned_bytes(p->a_bytes) +
                                               gm_plan_aligned_bytes(p->b_bytes),
                                          .bias = memory};
    uint64_t best_ns = UINT64_MAX;
    uint32_t best = 0;
    if (cold)
        warm_up(device, p, &at);
    for (uint32_t turn = 0; turn < ROUNDS * p->way_count; turn++) {
        const uint32_t way = turn % p->way_count;
        uint64_t ns;
        p->way = way;
        GM_TRY(time_way(device, p, &at, &ns, err));
        if (ns < best_ns) {
            best_ns = ns;
            best = way;
        }
    }
    p->way = best;
    return GM_OK;
}

enum gm_status gm_cuda_products_time(struct gm_cuda_device *device,
                                     struct gm_cuda_products *products, unsigned long long memory,
                                     uint64_t memory_bytes, struct gm_error *err)
{
    bool cold = true;
    for (uint32_t i = 0; i < products->count; i++) {
        struct gm_cuda_product *p = &products->products[i];
        if (terms_of(p) >= device->fast->terms_timed_min && p->way_count > 1 &&
            gm_plan_aligned_bytes(p->a_bytes) + gm_plan_aligned_bytes(p->b_bytes) + p->y_bytes <=
                memory_bytes) {
            GM_TRY(time_product(device, p, memory, cold, err));
            cold = false;
        }
    }
    return GM_OK;
}
