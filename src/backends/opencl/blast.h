/* Products of matrices by CLBlast, for profile fast/1, where that library is installed. It knows
   the tile sizes of several hundred devices; its kernels are built when first needed, and some
   shapes make it take memory inside a run. */
#ifndef GM_OPENCL_BLAST_H
#define GM_OPENCL_BLAST_H

#include <stdbool.h>
#include <stddef.h>

#include "backends/common/lower/lower.h"
#include "backends/opencl/api.h"

struct gm_opencl_blast {
    /* As CLBlastSgemm, CLBlastSgemmStridedBatched, CLBlastClearCache of clblast_c.h; the first is
       NULL where there is no library. */
    int (*gemm)(int layout, int a_transpose, int b_transpose, size_t m, size_t n, size_t k,
                float alpha, struct gm_cl_mem *a, size_t a_offset, size_t a_ld, struct gm_cl_mem *b,
                size_t b_offset, size_t b_ld, float beta, struct gm_cl_mem *c, size_t c_offset,
                size_t c_ld, struct gm_cl_queue **queue, struct gm_cl_event **event);
    int (*gemm_batched)(int layout, int a_transpose, int b_transpose, size_t m, size_t n, size_t k,
                        float alpha, struct gm_cl_mem *a, size_t a_offset, size_t a_ld,
                        size_t a_stride, struct gm_cl_mem *b, size_t b_offset, size_t b_ld,
                        size_t b_stride, float beta, struct gm_cl_mem *c, size_t c_offset,
                        size_t c_ld, size_t c_stride, size_t batch_count,
                        struct gm_cl_queue **queue, struct gm_cl_event **event);
    int (*clear_cache)(void);
};

/* Without the library `gemm` stays NULL. */
void gm_opencl_blast_load(struct gm_opencl_blast *blast);

/* A matrix in device memory, `offset` elements in. */
struct gm_opencl_matrix {
    struct gm_cl_mem *mem;
    uint64_t offset;
};

/* Enqueues on the device's queue `batch` products in f32, of the shape that `args` gives. */
enum gm_status gm_opencl_blast_matmul(const struct gm_opencl_blast *blast,
                                      const struct gm_opencl_api *api,
                                      const struct gm_matmul_args *args, size_t batch,
                                      const struct gm_opencl_matrix *a,
                                      const struct gm_opencl_matrix *b,
                                      const struct gm_opencl_matrix *y,
                                      struct gm_error *err) GM_MUST_USE;

#endif
