/* Holds the declarations of the CUDA backend to NVIDIA's headers, when they are there. Compiled,
   never run. */
#include <cublasLt.h>
#include <cuda.h>

#include "backends/cuda/api/api_driver.h"

#define SAME(ours, theirs) _Static_assert((unsigned)(ours) == (unsigned)(theirs), #theirs)
#define SAME_NUMBER(name)  SAME(GM_##name, name)
#define SAME_FUNCTION(name, parameters)                                                            \
    _Static_assert(__builtin_types_compatible_p(__typeof__(name), unsigned parameters), #name)

/* ---- the driver ---- */

#define GM_CU(name, parameters) SAME_FUNCTION(name, parameters);
#include "backends/cuda/api/driver.def"
#undef GM_CU

_Static_assert(sizeof(CUuuid) == GM_CU_UUID_BYTES, "CUuuid");
SAME_NUMBER(CUDA_SUCCESS);
SAME_NUMBER(CUDA_ERROR_OUT_OF_MEMORY);
SAME_NUMBER(CUDA_ERROR_DEINITIALIZED);
SAME_NUMBER(CUDA_ERROR_DEVICE_UNAVAILABLE);
SAME_NUMBER(CUDA_ERROR_NO_DEVICE);
SAME_NUMBER(CUDA_ERROR_INVALID_IMAGE);
SAME_NUMBER(CUDA_ERROR_NO_BINARY_FOR_GPU);
SAME_NUMBER(CUDA_ERROR_ECC_UNCORRECTABLE);
SAME_NUMBER(CUDA_ERROR_INVALID_PTX);
SAME_NUMBER(CUDA_ERROR_NVLINK_UNCORRECTABLE);
SAME_NUMBER(CUDA_ERROR_JIT_COMPILER_NOT_FOUND);
SAME_NUMBER(CUDA_ERROR_UNSUPPORTED_PTX_VERSION);
SAME_NUMBER(CUDA_ERROR_NOT_FOUND);
SAME_NUMBER(CUDA_ERROR_ILLEGAL_ADDRESS);
SAME_NUMBER(CUDA_ERROR_LAUNCH_OUT_OF_RESOURCES);
SAME_NUMBER(CUDA_ERROR_LAUNCH_TIMEOUT);
SAME_NUMBER(CUDA_ERROR_CONTEXT_IS_DESTROYED);
SAME_NUMBER(CUDA_ERROR_ASSERT);
SAME_NUMBER(CUDA_ERROR_HARDWARE_STACK_ERROR);
SAME_NUMBER(CUDA_ERROR_ILLEGAL_INSTRUCTION);
SAME_NUMBER(CUDA_ERROR_MISALIGNED_ADDRESS);
SAME_NUMBER(CUDA_ERROR_INVALID_ADDRESS_SPACE);
SAME_NUMBER(CUDA_ERROR_INVALID_PC);
SAME_NUMBER(CUDA_ERROR_LAUNCH_FAILED);
SAME_NUMBER(CUDA_ERROR_NOT_SUPPORTED);
SAME_NUMBER(CUDA_ERROR_SYSTEM_NOT_READY);
SAME_NUMBER(CUDA_ERROR_SYSTEM_DRIVER_MISMATCH);
SAME_NUMBER(CUDA_ERROR_UNKNOWN);
#if CUDA_VERSION >= 13050
SAME_NUMBER(CUDA_ERROR_INSUFFICIENT_LOADER_VERSION);
#endif
#if CUDA_VERSION >= 13000 /* earlier headers lack some of them */
SAME_NUMBER(CUDA_ERROR_CONTAINED);
SAME_NUMBER(CUDA_ERROR_TENSOR_MEMORY_LEAK);
SAME_NUMBER(CUDA_ERROR_JIT_COMPILATION_DISABLED);
SAME_NUMBER(CUDA_ERROR_COMPAT_NOT_SUPPORTED_ON_DEVICE);
SAME_NUMBER(CUDA_ERROR_MPS_CONNECTION_FAILED);
SAME_NUMBER(CUDA_ERROR_MPS_RPC_FAILURE);
SAME_NUMBER(CUDA_ERROR_MPS_SERVER_NOT_READY);
SAME_NUMBER(CUDA_ERROR_MPS_MAX_CLIENTS_REACHED);
SAME_NUMBER(CUDA_ERROR_MPS_MAX_CONNECTIONS_REACHED);
SAME_NUMBER(CUDA_ERROR_MPS_CLIENT_TERMINATED);
SAME_NUMBER(CUDA_ERROR_EXTERNAL_DEVICE);
#endif
SAME_NUMBER(CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT);
SAME_NUMBER(CU_DEVICE_ATTRIBUTE_INTEGRATED);
SAME_NUMBER(CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR);
SAME_NUMBER(CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR);
SAME_NUMBER(CU_FUNC_ATTRIBUTE_MAX_DYNAMIC_SHARED_SIZE_BYTES);
SAME_NUMBER(CU_CTX_SCHED_BLOCKING_SYNC);
SAME_NUMBER(CU_STREAM_NON_BLOCKING);
SAME_NUMBER(CU_EVENT_BLOCKING_SYNC);
SAME_NUMBER(CU_EVENT_DISABLE_TIMING);
SAME_NUMBER(CU_STREAM_CAPTURE_MODE_THREAD_LOCAL);
SAME_NUMBER(CU_MEMORYTYPE_HOST);
SAME_NUMBER(CU_MEMORYTYPE_DEVICE);

#define SAME_PLACE(ours, theirs)                                                                   \
    _Static_assert(offsetof(struct gm_cuda_rows, ours) == offsetof(CUDA_MEMCPY2D, theirs), #theirs)
_Static_assert(sizeof(struct gm_cuda_rows) == sizeof(CUDA_MEMCPY2D), "rows");
SAME_PLACE(source.memory_type, srcMemoryType);
SAME_PLACE(source.device, srcDevice);
SAME_PLACE(source.pitch_bytes, srcPitch);
SAME_PLACE(target.memory_type, dstMemoryType);
SAME_PLACE(target.host, dstHost);
SAME_PLACE(target.pitch_bytes, dstPitch);
SAME_PLACE(width_bytes, WidthInBytes);
SAME_PLACE(row_count, Height);

/* ---- cuBLASLt ---- */

#include "backends/cuda/api/api_lt.h"

SAME_NUMBER(CUBLAS_STATUS_SUCCESS);
SAME_NUMBER(CUBLAS_STATUS_ALLOC_FAILED);
SAME_NUMBER(CUDA_R_32F);
SAME_NUMBER(CUDA_R_16BF);
SAME_NUMBER(CUBLAS_COMPUTE_32F);
SAME_NUMBER(CUBLAS_OP_N);
SAME_NUMBER(CUBLAS_OP_T);
SAME_NUMBER(CUBLASLT_MATMUL_DESC_TRANSA);
SAME_NUMBER(CUBLASLT_MATMUL_DESC_TRANSB);
SAME_NUMBER(CUBLASLT_MATMUL_DESC_EPILOGUE);
SAME_NUMBER(CUBLASLT_MATMUL_DESC_BIAS_POINTER);
SAME_NUMBER(CUBLASLT_EPILOGUE_DEFAULT);
SAME_NUMBER(CUBLASLT_EPILOGUE_BIAS);
SAME_NUMBER(CUBLASLT_MATRIX_LAYOUT_BATCH_COUNT);
SAME_NUMBER(CUBLASLT_MATRIX_LAYOUT_STRIDED_BATCH_OFFSET);
SAME_NUMBER(CUBLASLT_MATMUL_PREF_MAX_WORKSPACE_BYTES);

#define SAME_FIELD(ours, theirs)                                                                   \
    _Static_assert(offsetof(gm_lt_choice, ours) ==                                                 \
                       offsetof(cublasLtMatmulHeuristicResult_t, theirs),                          \
                   #theirs)
_Static_assert(sizeof(gm_lt_algorithm) == sizeof(cublasLtMatmulAlgo_t), "algorithm");
_Static_assert(sizeof(gm_lt_choice) == sizeof(cublasLtMatmulHeuristicResult_t), "choice");
SAME_FIELD(algorithm, algo);
SAME_FIELD(workspace_bytes, workspaceSize);
SAME_FIELD(state, state);
SAME_FIELD(waves, wavesCount);

/* From here on the handles are NVIDIA's. */
#define gm_lt_product           cublasLtMatmulDesc_t
#define gm_lt_layout            cublasLtMatrixLayout_t
#define gm_lt_preference        cublasLtMatmulPreference_t
#define gm_lt_algorithm         cublasLtMatmulAlgo_t
#define gm_lt_choice            cublasLtMatmulHeuristicResult_t
#define GM_LT(name, parameters) SAME_FUNCTION(name, parameters);
#include "backends/cuda/api/lt.def"
#undef GM_LT
