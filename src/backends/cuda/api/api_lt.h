/* cuBLASLt, which fast/1 multiplies with, as it is found at run time. */
#ifndef GM_CUDA_API_LT_H
#define GM_CUDA_API_LT_H

#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

struct CUstream_st;
struct cublasLtContext;

struct gm_lt_product_of;
struct gm_lt_layout_of;
struct gm_lt_preference_of;
typedef struct gm_lt_product_of *gm_lt_product;
typedef struct gm_lt_layout_of *gm_lt_layout;
typedef struct gm_lt_preference_of *gm_lt_preference;

struct gm_lt_algorithm_of {
    uint64_t data[8];
};
typedef struct gm_lt_algorithm_of gm_lt_algorithm;

struct gm_lt_choice_of {
    gm_lt_algorithm algorithm;
    size_t workspace_bytes;
    unsigned state;
    float waves;
    int reserved[4];
};
typedef struct gm_lt_choice_of gm_lt_choice;

enum {
    GM_CUBLAS_STATUS_SUCCESS = 0,
    GM_CUBLAS_STATUS_ALLOC_FAILED = 3,

    GM_CUDA_R_32F = 0,
    GM_CUDA_R_16BF = 14,
    GM_CUBLAS_COMPUTE_32F = 68,
    GM_CUBLAS_OP_N = 0,
    GM_CUBLAS_OP_T = 1,

    GM_CUBLASLT_MATMUL_DESC_TRANSA = 3,
    GM_CUBLASLT_MATMUL_DESC_TRANSB = 4,
    GM_CUBLASLT_MATMUL_DESC_EPILOGUE = 7,
    GM_CUBLASLT_MATMUL_DESC_BIAS_POINTER = 8,
    GM_CUBLASLT_EPILOGUE_DEFAULT = 1,
    GM_CUBLASLT_EPILOGUE_BIAS = 4,
    GM_CUBLASLT_MATRIX_LAYOUT_BATCH_COUNT = 5,
    GM_CUBLASLT_MATRIX_LAYOUT_STRIDED_BATCH_OFFSET = 6,
    GM_CUBLASLT_MATMUL_PREF_MAX_WORKSPACE_BYTES = 1,
};

struct gm_cuda_lt {
#define GM_LT(name, parameters) unsigned(*name) parameters;
#include "backends/cuda/api/lt.def"
#undef GM_LT
};

/* Opens the newest that has every call of lt.def and starts, as one may not with an older driver.
   GM_NOT_FOUND: there is none. */
enum gm_status gm_cuda_lt_load(struct gm_cuda_lt *lt, struct cublasLtContext **handle,
                               struct gm_error *err) GM_MUST_USE;

#endif
