#include "backends/cuda/launch.h"

#include <assert.h>

#include "backends/cuda/tensor_warpgroups.h"

static uint64_t ceil_div(uint64_t a, uint64_t b)
{
    return (a + b - 1) / b;
}

/* Large blocks start faster; but few items, each with much to do, had better be spread over the
   whole device. */
static unsigned block_items(const struct gm_cuda_device *device, uint64_t count, uint64_t rows)
{
    uint64_t wanted = 2 * (uint64_t)device->tuning.compute_units;
    unsigned items = GM_CUDA_BLOCK_ITEMS_MAX;
    while (items > GM_CUDA_BLOCK_ITEMS_MIN &&
           (count <= items / 2 || (rows < wanted && ceil_div(count, items) * rows < wanted)))
        items /= 2;
    return items;
}

static unsigned columns_of(uint64_t columns)
{
    assert(columns > 0 && columns <= GM_CUDA_GRID_COLUMNS_MAX);
    return (unsigned)columns;
}

void gm_cuda_launch_plain(const struct gm_cuda_device *device, struct CUfunc_st *function,
                          uint64_t count, uint64_t rows, struct gm_cuda_launch *out)
{
    unsigned items = block_items(device, count, rows);
    *out = (struct gm_cuda_launch){.function = function,
                                   .columns = columns_of(ceil_div(count, items)),
                                   .block_items = items,
                                   .rows = rows};
}

void gm_cuda_launch_init(const struct gm_cuda_device *device, enum gm_kernel kernel, uint64_t count,
                         uint64_t rows, struct gm_cuda_launch *out)
{
    struct CUfunc_st *function = device->kernels[kernel];
    unsigned items = gm_kernel_group_items(kernel);
    if (items == 0)
        gm_cuda_launch_plain(device, function, count, rows, out);
    else
        *out = (struct gm_cuda_launch){
            .function = function, .columns = columns_of(count), .block_items = items, .rows = rows};
    if (kernel == GM_KERNEL_tensor_matmul_warpgroups)
        out->local_bytes = GM_TW_LOCAL_BYTES;
}

void gm_cuda_launch_special(const struct gm_cuda_device *device, enum gm_cuda_special special,
                            uint64_t columns, uint64_t rows, struct gm_cuda_launch *out)
{
    static const unsigned items[GM_CUDA_SPECIAL_COUNT] = {
#define GM_CUDA_SPECIAL(name, items) [GM_CUDA_SPECIAL_##name] = (items),
#include "backends/cuda/specials.def"
#undef GM_CUDA_SPECIAL
    };
    assert(items[special] != 0);
    *out = (struct gm_cuda_launch){.function = device->specials[special],
                                   .columns = columns_of(columns),
                                   .block_items = items[special],
                                   .rows = rows};
}

enum gm_status gm_cuda_launch(struct gm_cuda_device *device, struct CUstream_st *stream,
                              const struct gm_cuda_launch *launch, struct gm_error *err)
{
    for (uint64_t row = 0; row < launch->rows; row += GM_CUDA_GRID_ROWS_MAX) {
        uint64_t left = launch->rows - row;
        unsigned rows =
            left < GM_CUDA_GRID_ROWS_MAX ? (unsigned)left : (unsigned)GM_CUDA_GRID_ROWS_MAX;
        *launch->row_first = row;
        GM_CU_TRY(err, device, cuLaunchKernel, launch->function, launch->columns, rows, 1,
                  launch->block_items, 1, 1, launch->local_bytes, stream, launch->params, NULL);
    }
    return GM_OK;
}
