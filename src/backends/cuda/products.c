/* Descriptions of matrix products for cuBLASLt, made once per program.

   cuBLASLt thinks in columns, we in rows: our (rows, cols) is its (cols, rows) with the same bytes.
   So y = a . b is asked for as y^T = b^T . a^T, with b as its first operand. */
#include "backends/cuda/products.h"

#include "foundations/base/mem.h"

/* A single product goes over whole eights wherever there is room for what is too much: that is what
   the fast ways of the library want, of columns, rows and the length of sums. What operands have
   beyond their own is +0. */
static struct gm_cuda_shape shape_of(const struct gm_cuda_values *values,
                                     const struct gm_node *node)
{
    const struct gm_program *program = values->plan->program;
    const struct gm_tensor_desc *a = &program->values[node->inputs[0]];
    const struct gm_tensor_desc *b = &program->values[node->inputs[1]];
    const struct gm_cuda_value *y = &values->values[node->output_first];
    bool batched = node->attrs[2] != 0;
    struct gm_cuda_shape s = {.trans_a = node->attrs[0] != 0,
                              .trans_b = node->attrs[1] != 0,
                              .bias = node->input_count == 3,
                              .half = y->half};
    uint64_t a_rows = batched ? a->dims[a->rank - 2] : gm_tensor_rows(a);
    uint64_t b_rows = batched ? b->dims[b->rank - 2] : gm_tensor_rows(b);
    s.m = s.trans_a ? gm_tensor_cols(a) : a_rows;
    s.k = s.trans_a ? a_rows : gm_tensor_cols(a);
    s.n = s.trans_b ? b_rows : gm_tensor_cols(b);
    s.batch = gm_tensor_rows(&program->values[node->output_first]) / s.m;
    if (!batched) {
        s.m = y->rows;
        s.n = s.half ? gm_cuda_eights(s.n) : s.n;
        s.k = gm_cuda_eights(s.k);
    }
    return s;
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

/* An operand in bf16. */
static struct matrix operand_of(const struct gm_cuda_shape *s, uint64_t rows, uint64_t cols)
{
    uint64_t step = gm_cuda_eights(cols);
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
    const struct matrix a = s->trans_a ? operand_of(s, s->k, s->m) : operand_of(s, s->m, s->k);
    const struct matrix b = s->trans_b ? operand_of(s, s->n, s->k) : operand_of(s, s->k, s->n);
    const unsigned type = s->half ? GM_CUDA_R_16BF : GM_CUDA_R_32F;
    const struct matrix y = {type, s->m, s->n, s->n, s->batch, s->m * s->n};
    GM_LT_TRY(err, device, cublasLtMatmulDescCreate, &p->description, GM_CUBLAS_COMPUTE_32F,
              GM_CUDA_R_32F);
    GM_TRY(gm_cuda_product_set_u32(device, p->description, GM_CUBLASLT_MATMUL_DESC_TRANSA,
                                   s->trans_b ? GM_CUBLAS_OP_T : GM_CUBLAS_OP_N, err));
    GM_TRY(gm_cuda_product_set_u32(device, p->description, GM_CUBLASLT_MATMUL_DESC_TRANSB,
                                   s->trans_a ? GM_CUBLAS_OP_T : GM_CUBLAS_OP_N, err));
    GM_TRY(layout_new(device, &a, &p->a, err));
    GM_TRY(layout_new(device, &b, &p->b, err));
    p->a_bytes = bytes_of(&a);
    p->b_bytes = bytes_of(&b);
    p->y_bytes = bytes_of(&y);
    return layout_new(device, &y, &p->y, err);
}

/* ---- life ---- */

static enum gm_status make_each(struct gm_cuda_device *device, const struct gm_steps *steps,
                                const struct gm_cuda_values *values, gm_lt_preference preference,
                                struct gm_cuda_products *products, struct gm_error *err)
{
    const uint64_t workspace_bytes = GM_CUDA_WORKSPACE_BYTES;
    GM_LT_TRY(err, device, cublasLtMatmulPreferenceSetAttribute, preference,
              GM_CUBLASLT_MATMUL_PREF_MAX_WORKSPACE_BYTES, &workspace_bytes,
              sizeof workspace_bytes);
    struct gm_cuda_product *p = products->products;
    for (uint32_t i = 0; i < steps->count; i++) {
        if (!steps->steps[i].library)
            continue;
        p->shape = shape_of(values, &steps->program->nodes[steps->steps[i].node]);
        if (p->shape.batch > INT32_MAX)
            return gm_error_set(err, GM_UNSUPPORTED, "cuda: a batch of more than 2^31 matmuls");
        GM_TRY(describe(device, &p->shape, p, err));
        GM_TRY(gm_cuda_ways_find(device, preference, p, err));
        p++;
    }
    return GM_OK;
}

static enum gm_status make(struct gm_cuda_device *device, const struct gm_steps *steps,
                           const struct gm_cuda_values *values, struct gm_cuda_products *products,
                           struct gm_error *err)
{
    gm_lt_preference preference;
    for (uint32_t i = 0; i < steps->count; i++)
        products->count += steps->steps[i].library;
    products->products = gm_mem_new(products->count, sizeof *products->products);
    if (products->products == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory to describe matmuls");
    GM_LT_TRY(err, device, cublasLtMatmulPreferenceCreate, &preference);
    enum gm_status status = make_each(device, steps, values, preference, products, err);
    (void)device->fast->lt.cublasLtMatmulPreferenceDestroy(preference);
    return status;
}

enum gm_status gm_cuda_products_new(struct gm_cuda_device *device, const struct gm_steps *steps,
                                    const struct gm_cuda_values *values,
                                    struct gm_cuda_products **out, struct gm_error *err)
{
    struct gm_cuda_products *products = gm_mem_new(1, sizeof *products);
    if (products == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory to describe matmuls");
    enum gm_status status = make(device, steps, values, products, err);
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
    for (uint32_t i = 0; products->products != NULL && i < products->count; i++)
        product_fini(&device->fast->lt, &products->products[i]);
    gm_mem_free(products->products);
    gm_mem_free(products);
}

bool gm_cuda_product_has_bias(const struct gm_cuda_products *products, uint32_t index)
{
    return products->products[index].bias;
}

/* ---- running ---- */

/* An address of the device in the form that cuBLASLt takes. */
static void *pointer(unsigned long long address)
{
    return (void *)(uintptr_t)address;
}

enum gm_status gm_cuda_product_run(struct gm_cuda_device *device,
                                   const struct gm_cuda_products *products, uint32_t index,
                                   const struct gm_cuda_product_at *at, struct gm_error *err)
{
    static const float one = 1.0f;
    static const float zero = 0.0f;
    const struct gm_cuda_product *p = &products->products[index];
    if (p->bias)
        GM_TRY(gm_cuda_product_set_bias(device, p, at->bias, err));
    GM_LT_TRY(err, device, cublasLtMatmul, device->fast->handle, p->description, &one,
              pointer(at->b), p->b, pointer(at->a), p->a, &zero, pointer(at->y), p->y,
              pointer(at->y), p->y, &p->ways[p->way], pointer(device->fast->workspace),
              GM_CUDA_WORKSPACE_BYTES, device->compute.stream);
    return GM_OK;
}
