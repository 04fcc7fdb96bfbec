/* Starting kernels. */
#ifndef GM_CUDA_LAUNCH_H
#define GM_CUDA_LAUNCH_H

#include "backends/cuda/device.h"

/* One kernel over `columns` by `rows` blocks. A grid has at most GM_CUDA_GRID_ROWS_MAX rows, so
   more of them go in parts, and the kernel's last parameter is the first row of its part. */
struct gm_cuda_launch {
    struct CUfunc_st *function;
    const char *name;
    unsigned columns;
    unsigned block_items;
    unsigned local_bytes; /* of a block, beyond what the kernel declares */
    uint64_t rows;
    uint64_t rows_max;   /* of a part */
    void **params;       /* one pointer to each parameter's value */
    uint64_t *row_first; /* the value of the last one, written before each part */
};

/* The dynamic shared memory that the kernel needs. */
unsigned gm_cuda_local_bytes(enum gm_kernel kernel);

/* All but the parameters, for `count` by `rows` work-items of a plain kernel or groups of a group
   kernel. */
void gm_cuda_launch_init(const struct gm_cuda_device *device, enum gm_kernel kernel, uint64_t count,
                         uint64_t rows, struct gm_cuda_launch *out);
/* The same for a kernel of specials.def. */
void gm_cuda_launch_special(const struct gm_cuda_device *device, enum gm_cuda_special special,
                            uint64_t count, uint64_t rows, struct gm_cuda_launch *out);
const char *gm_cuda_special_name(enum gm_cuda_special special);
/* Waits for the stream and tells the device's watch of what has run there, if it wants to know. */
enum gm_status gm_cuda_launch_tell(struct gm_cuda_device *device, struct CUstream_st *stream,
                                   const char *name, uint64_t start_ns,
                                   struct gm_error *err) GM_MUST_USE;
/* Enqueues it. */
enum gm_status gm_cuda_launch(struct gm_cuda_device *device, struct CUstream_st *stream,
                              const struct gm_cuda_launch *launch,
                              struct gm_error *err) GM_MUST_USE;

#endif
