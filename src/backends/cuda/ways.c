/* Ways to a product: the algorithms that cuBLASLt names for it. Its first is a good guess; for
   large products the device tells which is fastest. */
#include <string.h>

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

/* Parts of a sum are not added up in bf16. */
static enum gm_status prefer(struct gm_cuda_device *device, gm_lt_preference preference,
                             const struct gm_cuda_shape *s, struct gm_error *err)
{
    const uint32_t schemes =
        s->half ? GM_CUBLASLT_REDUCTION_SCHEME_COMPUTE_TYPE : GM_CUBLASLT_REDUCTION_SCHEME_MASK;
    GM_LT_TRY(err, device, cublasLtMatmulPreferenceSetAttribute, preference,
              GM_CUBLASLT_MATMUL_PREF_REDUCTION_SCHEME_MASK, &schemes, sizeof schemes);
    return GM_OK;
}

/* With the bias if the library can, else without, which leaves it to a kernel for f32. What the
   library is told of the pointer now is only how it is aligned: as all memory of the device is. */
enum gm_status gm_cuda_ways_find(struct gm_cuda_device *device, gm_lt_preference preference,
                                 struct gm_cuda_product *p, struct gm_error *err)
{
    GM_TRY(prefer(device, preference, &p->shape, err));
    if (p->shape.bias) {
        GM_TRY(gm_cuda_product_set_u32(device, p->description, GM_CUBLASLT_MATMUL_DESC_EPILOGUE,
                                       GM_CUBLASLT_EPILOGUE_BIAS, err));
        GM_TRY(gm_cuda_product_set_bias(device, p, device->fast->workspace, err));
        p->bias = ask(device, preference, p);
        if (p->bias)
            return GM_OK;
        if (p->shape.half)
            return no_way(&p->shape, err);
        GM_TRY(gm_cuda_product_set_u32(device, p->description, GM_CUBLASLT_MATMUL_DESC_EPILOGUE,
                                       GM_CUBLASLT_EPILOGUE_DEFAULT, err));
    }
    return ask(device, preference, p) ? GM_OK : no_way(&p->shape, err);
}

/* ---- timing ---- */

static bool same_shape(const struct gm_cuda_shape *a, const struct gm_cuda_shape *b)
{
    return a->trans_a == b->trans_a && a->trans_b == b->trans_b && a->bias == b->bias &&
           a->half == b->half && a->m == b->m && a->n == b->n && a->k == b->k &&
           a->batch == b->batch;
}

/* UINT64_MAX: the way fails after all. */
static enum gm_status time_way(struct gm_cuda_device *device,
                               const struct gm_cuda_products *products, uint32_t index,
                               const struct gm_cuda_product_at *at, uint64_t *out_ns,
                               struct gm_error *err)
{
    uint64_t start_ns = 0;
    *out_ns = UINT64_MAX;
    for (int run = 0; run <= RUNS; run++) {
        enum gm_status status = gm_cuda_product_run(device, products, index, at, err);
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
static void warm_up(struct gm_cuda_device *device, const struct gm_cuda_products *products,
                    uint32_t index, const struct gm_cuda_product_at *at)
{
    double runs = WARM_RUNS * device->fast->terms_timed_min / terms_of(&products->products[index]);
    int run = 0;
    while (run < runs && gm_cuda_product_run(device, products, index, at, NULL) == GM_OK)
        run++;
}

static enum gm_status time_product(struct gm_cuda_device *device, struct gm_cuda_products *products,
                                   uint32_t index, unsigned long long memory, bool cold,
                                   struct gm_error *err)
{
    struct gm_cuda_product *p = &products->products[index];
    const struct gm_cuda_product_at at = {.a = memory,
                                          .b = memory + gm_plan_aligned_bytes(p->a_bytes),
                                          .y = memory + gm_plan_aligned_bytes(p->a_bytes) +
                                               gm_plan_aligned_bytes(p->b_bytes),
                                          .bias = memory};
    uint64_t best_ns = UINT64_MAX;
    uint32_t best = 0;
    if (cold)
        warm_up(device, products, index, &at);
    for (uint32_t turn = 0; turn < ROUNDS * p->way_count; turn++) {
        const uint32_t way = turn % p->way_count;
        uint64_t ns;
        p->way = way;
        GM_TRY(time_way(device, products, index, &at, &ns, err));
        if (ns < best_ns) {
            best_ns = ns;
            best = way;
        }
    }
    p->way = best;
    return GM_OK;
}

static const struct gm_cuda_product *find_twin(const struct gm_cuda_products *products,
                                               uint32_t index)
{
    for (uint32_t i = 0; i < index; i++) {
        if (same_shape(&products->products[i].shape, &products->products[index].shape))
            return &products->products[i];
    }
    return NULL;
}

enum gm_status gm_cuda_products_time(struct gm_cuda_device *device,
                                     struct gm_cuda_products *products, unsigned long long memory,
                                     uint64_t memory_bytes, struct gm_error *err)
{
    bool cold = true;
    for (uint32_t i = 0; i < products->count; i++) {
        struct gm_cuda_product *p = &products->products[i];
        const struct gm_cuda_product *twin = find_twin(products, i);
        if (twin != NULL) {
            p->way = twin->way;
        } else if (terms_of(p) >= device->fast->terms_timed_min && p->way_count > 1 &&
                   gm_plan_aligned_bytes(p->a_bytes) + gm_plan_aligned_bytes(p->b_bytes) +
                           p->y_bytes <=
                       memory_bytes) {
            GM_TRY(time_product(device, products, i, memory, cold, err));
            cold = false;
        }
    }
    return GM_OK;
}
