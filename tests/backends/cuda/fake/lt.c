/* The calls of cuBLASLt: products as the real library defines them, by columns, in loops. Operands
   in bf16, sums in f32, upwards over k; the real one sums in another order. What would make the
   real one slow is refused: pointers and rows that begin at no multiple of 16 bytes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/cuda/api/api_lt.h"
#include "fake.h"

#define GM_LT(name, parameters) FAKE_EXPORT unsigned name parameters;
#include "backends/cuda/api/lt.def"
#undef GM_LT

enum {
    INVALID_VALUE = 7,
    NOT_SUPPORTED = 15,
    ALIGN_BYTES = 16,
    MAGIC = 0x17,
    WAYS = 3,
    BROKEN_WAY = 1
};

struct cublasLtContext {
    int live;
};

struct gm_lt_product_of {
    unsigned compute, scale;
    int32_t trans_a, trans_b;
    uint32_t epilogue;
    const void *bias;
};

struct gm_lt_layout_of {
    unsigned type;
    uint64_t rows, cols;
    int64_t ld;
    int32_t batch;
    int64_t stride;
};

struct gm_lt_preference_of {
    uint64_t workspace_bytes;
};

static int handle_count;

static void fail(const char *what)
{
    fprintf(stderr, "fake cublasLt: %s\n", what);
    abort();
}

/* Called when the process ends, as the library is never unloaded before. */
__attribute__((destructor)) static void check_handles(void)
{
    if (handle_count != 0)
        fail("handles or descriptions were not destroyed");
}

static void *handle_new(size_t size_bytes)
{
    handle_count++;
    return calloc(1, size_bytes);
}

static unsigned handle_free(void *handle)
{
    if (handle == NULL)
        fail("NULL is destroyed");
    handle_count--;
    free(handle);
    return 0;
}

unsigned cublasLtCreate(struct cublasLtContext **out)
{
    const char *broken = getenv("GM_FAKE_CUBLASLT_BROKEN"); /* this version, or "all" */
    if (broken != NULL && (strcmp(broken, "all") == 0 || strcmp(broken, FAKE_LT_VERSION) == 0))
        return 1;
    *out = handle_new(sizeof **out);
    return 0;
}

unsigned cublasLtDestroy(struct cublasLtContext *handle)
{
    return handle_free(handle);
}

unsigned cublasLtMatmulDescCreate(gm_lt_product *out, unsigned compute, unsigned scale)
{
    *out = handle_new(sizeof **out);
    (*out)->compute = compute;
    (*out)->scale = scale;
    (*out)->epilogue = GM_CUBLASLT_EPILOGUE_DEFAULT;
    return 0;
}

unsigned cublasLtMatmulDescDestroy(gm_lt_product product)
{
    return handle_free(product);
}

static unsigned set(void *target, size_t needed, const void *value, size_t size_bytes)
{
    if (size_bytes != needed)
        return INVALID_VALUE;
    memcpy(target, value, size_bytes);
    return 0;
}

unsigned cublasLtMatmulDescSetAttribute(gm_lt_product product, unsigned attribute,
                                        const void *value, size_t size_bytes)
{
    if (attribute == GM_CUBLASLT_MATMUL_DESC_TRANSA)
        return set(&product->trans_a, sizeof product->trans_a, value, size_bytes);
    if (attribute == GM_CUBLASLT_MATMUL_DESC_TRANSB)
        return set(&product->trans_b, sizeof product->trans_b, value, size_bytes);
    if (attribute == GM_CUBLASLT_MATMUL_DESC_EPILOGUE)
        return set(&product->epilogue, sizeof product->epilogue, value, size_bytes);
    if (attribute == GM_CUBLASLT_MATMUL_DESC_BIAS_POINTER)
        return set(&product->bias, sizeof product->bias, value, size_bytes);
    return INVALID_VALUE;
}

unsigned cublasLtMatrixLayoutCreate(gm_lt_layout *out, unsigned type, uint64_t rows, uint64_t cols,
                                    int64_t ld)
{
    if (ld < (int64_t)rows)
        return INVALID_VALUE;
    *out = handle_new(sizeof **out);
    **out =
        (struct gm_lt_layout_of){.type = type, .rows = rows, .cols = cols, .ld = ld, .batch = 1};
    return 0;
}

unsigned cublasLtMatrixLayoutDestroy(gm_lt_layout layout)
{
    return handle_free(layout);
}

unsigned cublasLtMatrixLayoutSetAttribute(gm_lt_layout layout, unsigned attribute,
                                          const void *value, size_t size_bytes)
{
    if (attribute == GM_CUBLASLT_MATRIX_LAYOUT_BATCH_COUNT)
        return set(&layout->batch, sizeof layout->batch, value, size_bytes);
    if (attribute == GM_CUBLASLT_MATRIX_LAYOUT_STRIDED_BATCH_OFFSET)
        return set(&layout->stride, sizeof layout->stride, value, size_bytes);
    return INVALID_VALUE;
}

unsigned cublasLtMatmulPreferenceCreate(gm_lt_preference *out)
{
    *out = handle_new(sizeof **out);
    return 0;
}

unsigned cublasLtMatmulPreferenceDestroy(gm_lt_preference preference)
{
    return handle_free(preference);
}

unsigned cublasLtMatmulPreferenceSetAttribute(gm_lt_preference preference, unsigned attribute,
                                              const void *value, size_t size_bytes)
{
    if (attribute != GM_CUBLASLT_MATMUL_PREF_MAX_WORKSPACE_BYTES)
        return INVALID_VALUE;
    return set(&preference->workspace_bytes, sizeof preference->workspace_bytes, value, size_bytes);
}

/* d (m, n) = op(a) (m, k) . op(b) (k, n), by columns. */
struct sizes {
    uint64_t m, n, k;
};

static int sizes_of(const struct gm_lt_product_of *product, const struct gm_lt_layout_of *a,
                    const struct gm_lt_layout_of *b, const struct gm_lt_layout_of *d,
                    struct sizes *out)
{
    uint64_t k = product->trans_b ? b->cols : b->rows;
    out->m = product->trans_a ? a->cols : a->rows;
    out->k = product->trans_a ? a->rows : a->cols;
    out->n = product->trans_b ? b->rows : b->cols;
    return out->k == k && d->rows == out->m && d->cols == out->n && a->batch == d->batch &&
           b->batch == d->batch && a->type == GM_CUDA_R_16BF && b->type == GM_CUDA_R_16BF &&
           d->type == GM_CUDA_R_32F && product->compute == GM_CUBLAS_COMPUTE_32F &&
           product->scale == GM_CUDA_R_32F;
}

static int has_bias(const struct gm_lt_product_of *product)
{
    if (product->epilogue == GM_CUBLASLT_EPILOGUE_BIAS)
        return 1;
    if (product->epilogue != GM_CUBLASLT_EPILOGUE_DEFAULT)
        fail("an epilogue that nobody knows");
    return 0;
}

unsigned cublasLtMatmulAlgoGetHeuristic(struct cublasLtContext *handle, gm_lt_product product,
                                        gm_lt_layout a, gm_lt_layout b, gm_lt_layout c,
                                        gm_lt_layout d, gm_lt_preference preference, int wanted,
                                        gm_lt_choice *choices, int *found)
{
    struct sizes sizes;
    if (handle == NULL || c != d || wanted < 1 || preference->workspace_bytes == 0)
        fail("a question for ways that makes no sense");
    *found = 0;
    if (!sizes_of(product, a, b, d, &sizes))
        return INVALID_VALUE;
    if (2 * a->ld % ALIGN_BYTES != 0 || 2 * b->ld % ALIGN_BYTES != 0)
        fail("an operand that asks for a slow way");
    if (has_bias(product) && product->bias == NULL)
        fail("a bias whose alignment is not known");
    if (getenv("GM_FAKE_CUBLASLT_NO_WAY") != NULL)
        return NOT_SUPPORTED;
    for (; *found < wanted && *found < WAYS; ++*found) {
        choices[*found] = (gm_lt_choice){.workspace_bytes = 1 << 20};
        choices[*found].algorithm.data[0] = MAGIC + (unsigned)*found;
    }
    return 0;
}

struct work {
    struct sizes sizes;
    struct gm_lt_product_of product;
    struct gm_lt_layout_of a, b, d;
    unsigned long long at_a, at_b, at_c, at_d; /* c is added, unless it is 0 */
};

static float wide(uint16_t half)
{
    uint32_t bits = (uint32_t)half << 16;
    float x;
    memcpy(&x, &bits, sizeof x);
    return x;
}

static uint64_t index_of(const struct gm_lt_layout_of *layout, int transposed, uint64_t row,
                         uint64_t col)
{
    return transposed ? row * (uint64_t)layout->ld + col : col * (uint64_t)layout->ld + row;
}

/* The t-th product. `bias`: one per row of d, or NULL */
static void multiply(const struct work *w, int32_t t, const uint16_t *a, const uint16_t *b,
                     const float *bias, const float *c, float *d)
{
    a += t * w->a.stride;
    b += t * w->b.stride;
    for (uint64_t j = 0; j < w->sizes.n; j++) {
        for (uint64_t i = 0; i < w->sizes.m; i++) {
            float sum = 0;
            for (uint64_t k = 0; k < w->sizes.k; k++)
                sum += wide(a[index_of(&w->a, w->product.trans_a, i, k)]) *
                       wide(b[index_of(&w->b, w->product.trans_b, k, j)]);
            const uint64_t at = (uint64_t)(t * w->d.stride) + index_of(&w->d, 0, i, j);
            d[at] = sum + (c != NULL ? c[at] : 0) + (bias != NULL ? bias[i] : 0);
        }
    }
}

static uint64_t span(const struct gm_lt_layout_of *layout)
{
    return (uint64_t)(layout->batch - 1) * (uint64_t)layout->stride +
           (layout->cols - 1) * (uint64_t)layout->ld + layout->rows;
}

static void work_run(int device, void *data)
{
    const struct work *w = data;
    const uint16_t *a = gm_fake_cuda_at(device, w->at_a, 2 * span(&w->a));
    const uint16_t *b = gm_fake_cuda_at(device, w->at_b, 2 * span(&w->b));
    const float *c = w->at_c != 0 ? gm_fake_cuda_at(device, w->at_c, 4 * span(&w->d)) : NULL;
    float *d = gm_fake_cuda_at(device, w->at_d, 4 * span(&w->d));
    const float *bias = NULL;
    if (has_bias(&w->product))
        bias = gm_fake_cuda_at(device, (uintptr_t)w->product.bias, 4 * w->sizes.m);
    if (a == NULL || b == NULL || d == NULL || (w->at_c != 0 && c == NULL) ||
        (has_bias(&w->product) && bias == NULL))
        fail("an operand is not in the device's memory");
    for (int32_t t = 0; t < w->d.batch; t++)
        multiply(w, t, a, b, bias, c, d);
    gm_fake_cuda_product();
}

unsigned cublasLtMatmul(struct cublasLtContext *handle, gm_lt_product product, const void *alpha,
                        const void *a, gm_lt_layout of_a, const void *b, gm_lt_layout of_b,
                        const void *beta, const void *c, gm_lt_layout of_c, void *d,
                        gm_lt_layout of_d, const gm_lt_algorithm *algorithm, void *workspace,
                        size_t workspace_bytes, struct CUstream_st *stream)
{
    struct work work = {.product = *product,
                        .a = *of_a,
                        .b = *of_b,
                        .d = *of_d,
                        .at_a = (uintptr_t)a,
                        .at_b = (uintptr_t)b,
                        .at_c = *(const float *)beta == 1.0f ? (uintptr_t)c : 0,
                        .at_d = (uintptr_t)d};
    if (handle == NULL || of_c != of_d || algorithm->data[0] - MAGIC >= WAYS || workspace == NULL ||
        workspace_bytes < 1 << 20 || *(const float *)alpha != 1.0f ||
        (work.at_c == 0 && *(const float *)beta != 0.0f) ||
        !sizes_of(product, of_a, of_b, of_d, &work.sizes))
        fail("a product that does not fit its descriptions");
    const unsigned long long pointers[] = {work.at_a,
                                           work.at_b,
                                           (uintptr_t)c,
                                           work.at_d,
                                           (uintptr_t)workspace,
                                           (uintptr_t)product->bias};
    const unsigned count = has_bias(product) ? 6 : 5;
    for (unsigned i = 0; i < count; i++) {
        if (pointers[i] % ALIGN_BYTES != 0)
            fail("a pointer is not aligned");
    }
    if (algorithm->data[0] == MAGIC + BROKEN_WAY)
        return NOT_SUPPORTED;
    gm_fake_cuda_call(stream, work_run, &work, sizeof work, pointers, count);
    return 0;
}
