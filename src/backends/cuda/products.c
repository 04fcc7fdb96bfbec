/* Descriptions of matrix products for cuBLASLt, made once per program.

   cuBLASLt thinks in columns, we in rows: our (rows, cols) is its (cols, rows) with the same bytes.
   So y = a . b is asked for as y^T = b^T . a^T, with b as its first operand. */
#include "backends/cuda/products.h"

#include <string.h>

#include "backends/common/lower/lower_gpu.h"
#include "foundations/base/mem.h"

static struct gm_cuda_shape shape_of(const struct gm_steps *steps, const struct gm_step *step)
{
    const struct gm_matmul_args *args = gm_step_fields(steps, step);
    return (struct gm_cuda_shape){args->m.number,     args->n.number,
                                  args->k.number,     step->rows,
                                  args->flags.number, !gm_arg_is_null(args->end.bias)};
}

struct gm_cuda_product *gm_cuda_product_find(const struct gm_cuda_products *products,
                                             const struct gm_steps *steps,
                                             const struct gm_step *step)
{
    if (step->kernel != GM_KERNEL_library_matmul)
        return NULL;
    const struct gm_cuda_shape shape = shape_of(steps, step);
    for (struct gm_cuda_product *p = products->products; p < products->products + products->count;
         p++) {
        if (memcmp(&p->shape, &shape, sizeof shape) == 0)
            return p;
    }
    return NULL;
}

/* ---- descriptions ---- */

/* Matrices as they lie in memory: rows that begin `step` elements apart. */
struct matrix {
    unsigned type;
    uint64_t rows, cols, step;
    uint64_t batch, batch_step;
};

static enum gm_status layout_new(struct gm_cuda_device *device, const struct matrix *x,
                                 gm_lt_layout *out, struct gm_error *err)
{
    GM_LT_TRY(err, device, cublasLtMatrixLayoutCreate, out, x->type, x->cols, x->rows,
              (int64_t)x->step);
    if (x->batch == 1)
        return GM_OK;
    int32_t count = (int32_t)x->batch;
    int64_t stride = (int64_t)x->batch_step;
    GM_LT_TRY(err, device, cublasLtMatrixLayoutSetAttribute, *out,
              GM_CUBLASLT_MATRIX_LAYOUT_BATCH_COUNT, &count, sizeof count);
    GM_LT_TRY(err, device, cublasLtMatrixLayoutSetAttribute, *out,
              GM_CUBLASLT_MATRIX_LAYOUT_STRIDED_BATCH_OFFSET, &stride, sizeof stride);
    return GM_OK;
}

static uint64_t bytes_of(const struct matrix *x)
{
    return x->batch * x->batch_step * (x->type == GM_CUDA_R_16BF ? 2 : 4);
}

/* A packed operand in bf16. */
static struct matrix operand_of(const struct gm_cuda_shape *s, uint64_t rows, uint64_t cols)
{
    uint64_t step = 2 * gm_lower_gpu_words(cols);
    return (struct matrix){GM_CUDA_R_16BF, rows, cols, step, s->batch, rows * step};
}

enum gm_status gm_cuda_product_set_u32(struct gm_cuda_device *device, gm_lt_product product,
                                       unsigned attribute, uint32_t value, struct gm_error *err)
{
    GM_LT_TRY(err, device, cublasLtMatmulDescSetAttribute, product, attribute, &value,
              sizeof value);
    return GM_OK;
}

static enum gm_status describe(struct gm_cuda_device *device, const struct gm_cuda_shape *s,
                               struct gm_cuda_product *p, struct gm_error *err)
{
    const bool turned_a = s->flags & GM_MATMUL_TURNED_LEFT;
    const bool turned_b = s->flags & GM_MATMUL_TURNED_RIGHT;
    /* The library's fast ways want whole vectors along K, which the padding with +0 gives. */
    const uint64_t k = turned_a || turned_b ? s->k : 2 * gm_lower_gpu_words(s->k);
    const struct matrix a = turned_a ? operand_of(s, k, s->m) : operand_of(s, s->m, k);
    const struct matrix b = turned_b ? operand_of(s, k, s->n) : operand_of(s, s->n, k);
    const struct matrix y = {GM_CUDA_R_32F, s->m, s->n, s->n, s->batch, s->m * s->n};
    GM_LT_TRY(err, device, cublasLtMatmulDescCreate, &p->description, GM_CUBLAS_COMPUTE_32F,
              GM_CUDA_R_32F);
    GM_TRY(gm_cuda_product_set_u32(device, p->description, GM_CUBLASLT_MATMUL_DESC_TRANSA,
                                   turned_b ? GM_CUBLAS_OP_N : GM_CUBLAS_OP_T, err));
    GM_TRY(gm_cuda_product_set_u32(device, p->description, GM_CUBLASLT_MATMUL_DESC_TRANSB,
                                   turned_a ? GM_CUBLAS_OP_T : GM_CUBLAS_OP_N, err));
    GM_TRY(layout_new(device, &a, &p->a, err));
    GM_TRY(layout_new(device, &b, &p->b, err));
    p->a_bytes = bytes_of(&a);
    p->b_bytes = bytes_of(&b);
    p->y_bytes = bytes_of(&y);
    return layout_new(device, &y, &p->y, err);
}

/* ---- life ---- */

static enum gm_status make_each(struct gm_cuda_device *device, const struct gm_steps *steps,
                                gm_lt_preference preference, struct gm_cuda_products *products,
                                struct gm_error *err)
{
    const uint64_t workspace_bytes = GM_CUDA_WORKSPACE_BYTES;
    GM_LT_TRY(err, device, cublasLtMatmulPreferenceSetAttribute, preference,
              GM_CUBLASLT_MATMUL_PREF_MAX_WORKSPACE_BYTES, &workspace_bytes,
              sizeof workspace_bytes);
    for (const struct gm_step *step = steps->steps; step < steps->steps + steps->count; step++) {
        if (step->kernel != GM_KERNEL_library_matmul ||
            gm_cuda_product_find(products, steps, step) != NULL)
            continue;
        struct gm_cuda_product *p = &products->products[products->count++];
        p->shape = shape_of(steps, step);
        if (p->shape.batch > INT32_MAX)
            return gm_error_set(err, GM_UNSUPPORTED, "cuda: a batch of more than 2^31 matmuls");
        GM_TRY(describe(device, &p->shape, p, err));
        GM_TRY(gm_cuda_ways_find(device, preference, p, err));
    }
    return GM_OK;
}

static enum gm_status make(struct gm_cuda_device *device, const struct gm_steps *steps,
                           struct gm_cuda_products *products, struct gm_error *err)
{
    gm_lt_preference preference;
    uint32_t most = 0;
    for (uint32_t i = 0; i < steps->count; i++)
        most += steps->steps[i].kernel == GM_KERNEL_library_matmul;
    products->products = gm_mem_new(most, sizeof *products->products);
    if (products->products == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory to describe matmuls");
    GM_LT_TRY(err, device, cublasLtMatmulPreferenceCreate, &preference);
    enum gm_status status = make_each(device, steps, preference, products, err);
    (void)device->fast->lt.cublasLtMatmulPreferenceDestroy(preference);
    return status;
}

enum gm_status gm_cuda_products_new(struct gm_cuda_device *device, const struct gm_steps *steps,
                                    struct gm_cuda_products **out, struct gm_error *err)
{
    struct gm_cuda_products *products = gm_mem_new(1, sizeof *products);
    if (products == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory to describe matmuls");
    enum gm_status status = make(device, steps, products, err);
    if (status != GM_OK) {
        gm_cuda_products_free(device, products);
        return status;
    }
    *out = products;
    return GM_OK;
}

static void product_fini(const struct gm_cuda_lt *lt, struct gm_cuda_product *p)
{
    if (p->description != NULL)
        (void)lt->cublasLtMatmulDescDestroy(p->description);
    gm_lt_layout layouts[] = {p->a, p->b, p->y};
    for (int i = 0; i < 3; i++) {
        if (layouts[i] != NULL)
            (void)lt->cublasLtMatrixLayoutDestroy(layouts[i]);
    }
}

void gm_cuda_products_free(struct gm_cuda_device *device, struct gm_cuda_products *products)
{
    if (products == NULL)
        return;
    for (uint32_t i = 0; i < products->count; i++)
        product_fini(&device->fast->lt, &products->products[i]);
    gm_mem_free(products->products);
    gm_mem_free(products);
}

/* ---- running ---- */

/* An address of the device in the form that cuBLASLt takes. */
static void *pointer(unsigned long long address)
{
    return (void *)(uintptr_t)address;
}

enum gm_status gm_cuda_product_run(struct gm_cuda_device *device, const struct gm_cuda_product *p,
                                   const struct gm_cuda_product_at *at, struct gm_error *err)
{
    const float alpha = 1.0f, beta = at->addend != 0 ? 1.0f : 0.0f;
    if (p->shape.bias)
        GM_TRY(gm_cuda_product_set_bias(device, p, at->bias, err));
    GM_LT_TRY(err, device, cublasLtMatmul, device->fast->handle, p->description, &alpha,
              pointer(at->b), p->b, pointer(at->a), p->a, &beta,
              pointer(at->addend != 0 ? at->addend : at->y), p->y, pointer(at->y), p->y,
              &p->ways[p->way], pointer(device->fast->workspace), GM_CUDA_WORKSPACE_BYTES,
              device->compute.stream);
    return GM_OK;
}
