#include "backends/cuda/launch.h"

#include <assert.h>

#include "backends/cuda/kernels/tensor_attention.h"
#include "backends/cuda/kernels/tensor_warpgroups.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

/* Large blocks start faster; but few items, each with much to do, had better be spread over the
   whole device. */
static unsigned block_items(const struct gm_cuda_device *device, uint64_t count, uint64_t rows)
{
    uint64_t wanted = 2 * (uint64_t)device->tuning.compute_units;
    unsigned items = GM_CUDA_BLOCK_ITEMS_MAX;
    while (
        items > GM_CUDA_BLOCK_ITEMS_MIN &&
        (count <= items / 2 || (rows < wanted && gm_u64_divide_up(count, items) * rows < wanted)))
        items /= 2;
    return items;
}

static unsigned columns_of(uint64_t columns)
{
    assert(columns > 0 && columns <= GM_CUDA_GRID_COLUMNS_MAX);
    return (unsigned)columns;
}

/* `items` of 0 means a plain kernel. */
static struct gm_cuda_launch launch_of(const struct gm_cuda_device *device, unsigned items,
                                       uint64_t count, uint64_t rows)
{
    const unsigned block = items != 0 ? items : block_items(device, count, rows);
    return (struct gm_cuda_launch){
        .columns = columns_of(items != 0 ? count : gm_u64_divide_up(count, block)),
        .block_items = block,
        .rows = rows,
        .rows_max = GM_CUDA_GRID_ROWS_MAX};
}

unsigned gm_cuda_local_bytes(enum gm_kernel kernel)
{
    switch (kernel) {
    case GM_KERNEL_tensor_matmul_warpgroups:
        return GM_TW_LOCAL_BYTES;
    case GM_KERNEL_tensor_attention_128:
    case GM_KERNEL_tensor_attention_grad_q_128:
    case GM_KERNEL_tensor_attention_grad_kv_128:
        return GM_TA_LOCAL_BYTES;
    default:
        return 0;
    }
}

void gm_cuda_launch_init(const struct gm_cuda_device *device, enum gm_kernel kernel, uint64_t count,
                         uint64_t rows, struct gm_cuda_launch *out)
{
    *out = launch_of(device, gm_kernel_group_items(kernel), count, rows);
    out->function = device->kernels[kernel];
    out->name = gm_kernel_name(kernel);
    out->local_bytes = gm_cuda_local_bytes(kernel);
}

static const struct {
    const char *name;
    unsigned items;
} SPECIALS[GM_CUDA_SPECIAL_COUNT] = {
#define GM_CUDA_SPECIAL(name, items) [GM_CUDA_SPECIAL_##name] = {"gm_k_" #name, (items)},
#include "backends/cuda/specials.def"
#undef GM_CUDA_SPECIAL
};

const char *gm_cuda_special_name(enum gm_cuda_special special)
{
    return SPECIALS[special].name;
}

void gm_cuda_launch_special(const struct gm_cuda_device *device, enum gm_cuda_special special,
                            uint64_t count, uint64_t rows, struct gm_cuda_launch *out)
{
    *out = launch_of(device, SPECIALS[special].items, count, rows);
    out->function = device->specials[special];
    out->name = SPECIALS[special].name;
}

enum gm_status gm_cuda_launch_tell(struct gm_cuda_device *device, struct CUstream_st *stream,
                                   const char *name, uint64_t start_ns, struct gm_error *err)
{
    const struct gm_device_watch *watch = device->base.watch;
    if (watch == NULL || watch->kernel == NULL)
        return GM_OK;
    /* It is told of a launch that loses the device, too. */
    const unsigned code = device->driver.cuStreamSynchronize(stream);
    watch->kernel(watch->ctx, name, start_ns, gm_clock_monotonic_ns());
    return gm_cuda_check(device, code, "cuStreamSynchronize", err);
}

enum gm_status gm_cuda_launch(struct gm_cuda_device *device, struct CUstream_st *stream,
                              const struct gm_cuda_launch *launch, struct gm_error *err)
{
    const uint64_t start_ns = device->base.watch != NULL ? gm_clock_monotonic_ns() : 0;
    for (uint64_t row = 0; row < launch->rows; row += launch->rows_max) {
        const unsigned rows = (unsigned)gm_u64_min(launch->rows - row, launch->rows_max);
        *launch->row_first = row;
        GM_CU_TRY(err, device, cuLaunchKernel, launch->function, launch->columns, rows, 1,
                  launch->block_items, 1, 1, launch->local_bytes, stream, launch->params, NULL);
    }
    return gm_cuda_launch_tell(device, stream, launch->name, start_ns, err);
}
