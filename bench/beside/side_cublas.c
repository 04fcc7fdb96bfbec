/* cuBLAS, found at run time. Declared here are the few functions that a product takes; their
   signatures are those of NVIDIA's cublas_v2.h and cuda.h. */
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "side.h"

enum { CUBLAS_OP_N, CUBLAS_OP_T };
enum { CUBLAS_PEDANTIC_MATH = 2 };

typedef unsigned long long device_pointer;

struct cublas_side {
    struct side base; /* first */
    int (*cuInit)(unsigned flags);
    int (*cuDeviceGet)(int *device, int ordinal);
    int (*cuDeviceGetName)(char *name, int size, int device);
    int (*cuDevicePrimaryCtxRetain)(void **context, int device);
    int (*cuDevicePrimaryCtxRelease)(int device);
    int (*cuCtxSetCurrent)(void *context);
    int (*cuCtxSynchronize)(void);
    int (*cuMemAlloc)(device_pointer *out, size_t size);
    int (*cuMemFree)(device_pointer pointer);
    int (*cuMemcpyHtoD)(device_pointer target, const void *source, size_t size);
    int (*cuMemcpyDtoH)(void *target, device_pointer source, size_t size);
    int (*create)(void **handle);
    int (*destroy)(void *handle);
    int (*set_math)(void *handle, int mode);
    int (*version)(void *handle, int *out);
    int (*sgemm)(void *handle, int trans_a, int trans_b, int m, int n, int k, const float *alpha,
                 const float *a, int lda, const float *b, int ldb, const float *beta, float *c,
                 int ldc);
    void *context, *handle;
    int device;
    device_pointer a, b, y;
    struct product product;
};

static struct cublas_side *mine(struct side *side)
{
    return (struct cublas_side *)side;
}

static enum gm_status check(int code, const char *what, struct gm_error *err)
{
    if (code == 0)
        return GM_OK;
    return gm_error_set(err, GM_UNAVAILABLE, "cuBLAS: %s failed with code %d", what, code);
}

/* ---- finding it ---- */

static bool symbol(void *library, const char *name, void *function)
{
    void *found = dlsym(library, name);
    memcpy(function, &found, sizeof found); /* C has no cast from an object to a function */
    return found != NULL;
}

static enum gm_status driver_load(struct cublas_side *s, struct gm_error *err)
{
    void *library = dlopen("libcuda.so.1", RTLD_NOW);
    bool whole = library != NULL;
    whole = whole && symbol(library, "cuInit", &s->cuInit);
    whole = whole && symbol(library, "cuDeviceGet", &s->cuDeviceGet);
    whole = whole && symbol(library, "cuDeviceGetName", &s->cuDeviceGetName);
    whole = whole && symbol(library, "cuDevicePrimaryCtxRetain", &s->cuDevicePrimaryCtxRetain);
    whole = whole && symbol(library, "cuDevicePrimaryCtxRelease_v2", &s->cuDevicePrimaryCtxRelease);
    whole = whole && symbol(library, "cuCtxSetCurrent", &s->cuCtxSetCurrent);
    whole = whole && symbol(library, "cuCtxSynchronize", &s->cuCtxSynchronize);
    whole = whole && symbol(library, "cuMemAlloc_v2", &s->cuMemAlloc);
    whole = whole && symbol(library, "cuMemFree_v2", &s->cuMemFree);
    whole = whole && symbol(library, "cuMemcpyHtoD_v2", &s->cuMemcpyHtoD);
    whole = whole && symbol(library, "cuMemcpyDtoH_v2", &s->cuMemcpyDtoH);
    if (!whole)
        return gm_error_set(err, GM_UNAVAILABLE, "cuBLAS: no libcuda.so.1: there is no NVIDIA GPU");
    return GM_OK;
}

static enum gm_status library_load(struct cublas_side *s, struct gm_error *err)
{
    static const char *const names[] = {"libcublas.so.13", "libcublas.so.12", "libcublas.so.11",
                                        "libcublas.so"};
    void *library = NULL;
    for (size_t i = 0; library == NULL && i < sizeof names / sizeof *names; i++)
        library = dlopen(names[i], RTLD_NOW);
    bool whole = library != NULL;
    whole = whole && symbol(library, "cublasCreate_v2", &s->create);
    whole = whole && symbol(library, "cublasDestroy_v2", &s->destroy);
    whole = whole && symbol(library, "cublasSetMathMode", &s->set_math);
    whole = whole && symbol(library, "cublasGetVersion_v2", &s->version);
    whole = whole && symbol(library, "cublasSgemm_v2", &s->sgemm);
    if (!whole)
        return gm_error_set(err, GM_UNAVAILABLE, "cuBLAS: no libcublas.so.13, .12 or .11");
    return GM_OK;
}

static enum gm_status set_up(struct cublas_side *s, struct gm_error *err)
{
    char name[80] = "";
    int version = 0;
    GM_TRY(driver_load(s, err));
    GM_TRY(library_load(s, err));
    GM_TRY(check(s->cuInit(0), "cuInit", err));
    GM_TRY(check(s->cuDeviceGet(&s->device, 0), "cuDeviceGet", err));
    GM_TRY(
        check(s->cuDevicePrimaryCtxRetain(&s->context, s->device), "retaining the context", err));
    GM_TRY(check(s->cuCtxSetCurrent(s->context), "cuCtxSetCurrent", err));
    GM_TRY(check(s->create(&s->handle), "cublasCreate", err));
    GM_TRY(check(s->set_math(s->handle, CUBLAS_PEDANTIC_MATH), "cublasSetMathMode", err));
    (void)s->cuDeviceGetName(name, sizeof name, s->device);
    (void)s->version(s->handle, &version);
    snprintf(s->base.name, sizeof s->base.name, "cuBLAS %d, pedantic (%s)", version, name);
    return GM_OK;
}

/* ---- a product ---- */

static enum gm_status operand_make(struct cublas_side *s, device_pointer *out, uint32_t which,
                                   uint64_t count, struct gm_error *err)
{
    float *x = gm_mem_new((size_t)count, sizeof *x);
    if (x == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for an operand");
    for (uint64_t i = 0; i < count; i++)
        x[i] = side_element(i, which);
    enum gm_status status = check(s->cuMemAlloc(out, count * sizeof *x), "cuMemAlloc", err);
    if (status == GM_OK)
        status = check(s->cuMemcpyHtoD(*out, x, count * sizeof *x), "cuMemcpyHtoD", err);
    gm_mem_free(x);
    return status;
}

static enum gm_status cublas_load(struct side *side, const struct product *p, struct gm_error *err)
{
    struct cublas_side *s = mine(side);
    s->product = *p;
    GM_TRY(check(s->cuCtxSetCurrent(s->context), "cuCtxSetCurrent", err));
    GM_TRY(operand_make(s, &s->a, 0, p->m * p->k, err));
    GM_TRY(operand_make(s, &s->b, 1, p->k * p->n, err));
    return check(s->cuMemAlloc(&s->y, p->m * p->n * sizeof(float)), "cuMemAlloc", err);
}

/* cuBLAS counts columns first: it computes y transposed, from b transposed and a transposed, which
   are the same bytes. */
static enum gm_status cublas_run(struct side *side, uint32_t times, struct gm_error *err)
{
    struct cublas_side *s = mine(side);
    const struct product *p = &s->product;
    const float one = 1, zero = 0;
    int m = (int)p->m, n = (int)p->n, k = (int)p->k;
    GM_TRY(check(s->cuCtxSetCurrent(s->context), "cuCtxSetCurrent", err));
    for (uint32_t i = 0; i < times; i++)
        GM_TRY(check(s->sgemm(s->handle, p->b_transposed ? CUBLAS_OP_T : CUBLAS_OP_N,
                              p->a_transposed ? CUBLAS_OP_T : CUBLAS_OP_N, n, m, k, &one,
                              (const float *)(uintptr_t)s->b, p->b_transposed ? k : n,
                              (const float *)(uintptr_t)s->a, p->a_transposed ? m : k, &zero,
                              (float *)(uintptr_t)s->y, n),
                     "cublasSgemm", err));
    return check(s->cuCtxSynchronize(), "cuCtxSynchronize", err);
}

static enum gm_status cublas_result(struct side *side, float *y, struct gm_error *err)
{
    struct cublas_side *s = mine(side);
    return check(s->cuMemcpyDtoH(y, s->y, s->product.m * s->product.n * sizeof *y), "cuMemcpyDtoH",
                 err);
}

static void cublas_unload(struct side *side)
{
    struct cublas_side *s = mine(side);
    (void)s->cuCtxSetCurrent(s->context);
    device_pointer *pointers[3] = {&s->a, &s->b, &s->y};
    for (int i = 0; i < 3; i++) {
        if (*pointers[i] != 0)
            (void)s->cuMemFree(*pointers[i]);
        *pointers[i] = 0;
    }
}

static void cublas_close(struct side *side)
{
    struct cublas_side *s = mine(side);
    if (s->handle != NULL)
        (void)s->destroy(s->handle);
    if (s->context != NULL)
        (void)s->cuDevicePrimaryCtxRelease(s->device);
    gm_mem_free(s);
}

static const struct side_ops OPS = {cublas_load, cublas_run, cublas_result, cublas_unload,
                                    cublas_close};

enum gm_status side_cublas_open(struct side **out, struct gm_error *err)
{
    struct cublas_side *s = gm_mem_new(1, sizeof *s);
    if (s == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory");
    s->base.ops = &OPS;
    enum gm_status status = set_up(s, err);
    if (status != GM_OK) {
        cublas_close(&s->base);
        return status;
    }
    *out = &s->base;
    return GM_OK;
}
