#include "backends/cuda/launch.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

enum { PARAMS_MAX = 32 };

/* Large blocks start faster; but few items, each with much to do, had better be spread over the
   whole device. */
static unsigned block_items(const struct gm_tuning *tuning, uint64_t count, uint64_t rows)
{
    uint64_t wanted = 2 * (uint64_t)tuning->compute_units;
    unsigned items = GM_CUDA_BLOCK_ITEMS_MAX;
    while (
        items > GM_CUDA_BLOCK_ITEMS_MIN &&
        (count <= items / 2 || (rows < wanted && gm_u64_divide_up(count, items) * rows < wanted)))
        items /= 2;
    return items;
}

struct gm_cuda_launch gm_cuda_launch_of(const struct gm_tuning *tuning, const struct gm_step *step,
                                        void *params)
{
    const unsigned items = gm_kernel_group_items(step->kernel);
    const unsigned block = items != 0 ? items : block_items(tuning, step->count, step->rows);
    const uint64_t columns = items != 0 ? step->count : gm_u64_divide_up(step->count, block);
    struct gm_step_part part = gm_step_part_of(step, columns, step->rows);
    assert(columns > 0 && columns <= GM_CUDA_GRID_COLUMNS_MAX);
    if (step->kernel != GM_KERNEL_library_matmul)
        part.rows = gm_u64_min(part.rows, GM_CUDA_GRID_ROWS_MAX);
    return (struct gm_cuda_launch){
        step->kernel, block, columns, step->rows, part, params, step->arg_count + (items == 0)};
}

uint64_t gm_cuda_launch_count(const struct gm_cuda_launch *launch)
{
    return gm_u64_divide_up(launch->columns, launch->part.columns) *
           gm_u64_divide_up(launch->rows, launch->part.rows);
}

static bool is_watched(const struct gm_cuda_device *device)
{
    return device->base.watch != NULL && device->base.watch->kernel != NULL;
}

enum gm_status gm_cuda_launch_begin(struct gm_cuda_device *device, struct CUstream_st *stream,
                                    struct gm_error *err)
{
    if (!is_watched(device))
        return GM_OK;
    for (int i = 0; i < 2; i++) {
        if (device->timing[i] == NULL)
            GM_CU_TRY(err, device, cuEventCreate, &device->timing[i], 0);
    }
    GM_CU_TRY(err, device, cuEventRecord, device->timing[0], stream);
    return GM_OK;
}

enum gm_status gm_cuda_launch_tell(struct gm_cuda_device *device, struct CUstream_st *stream,
                                   const char *name, struct gm_error *err)
{
    float ms = 0;
    if (!is_watched(device))
        return GM_OK;
    /* It is told of a launch that loses the device, too. */
    (void)device->driver.cuEventRecord(device->timing[1], stream);
    const unsigned code = device->driver.cuStreamSynchronize(stream);
    if (code == GM_CUDA_SUCCESS)
        GM_CU_TRY(err, device, cuEventElapsedTime, &ms, device->timing[0], device->timing[1]);
    const uint64_t end_ns = gm_clock_monotonic_ns();
    device->base.watch->kernel(device->base.watch->ctx, name, end_ns - (uint64_t)((double)ms * 1e6),
                               end_ns);
    return gm_cuda_check(device, code, "cuStreamSynchronize", err);
}

enum gm_status gm_cuda_launch(struct gm_cuda_device *device, struct CUstream_st *stream,
                              const struct gm_cuda_launch *launch, struct gm_error *err)
{
    const struct gm_kernel_row *kernel = gm_kernel_row(launch->kernel);
    const uint32_t count = kernel->role != GM_ROLE_NONE ? 1 : launch->param_count;
    uint64_t row, column;
    void *params[PARAMS_MAX];
    assert(count + 2 <= PARAMS_MAX);
    for (uint32_t i = 0; i < count; i++)
        params[i] = (union gm_cuda_param *)launch->params + i;
    params[count] = &row;
    params[count + 1] = &column;
    GM_TRY(gm_cuda_launch_begin(device, stream, err));
    for (row = 0; row < launch->rows; row += launch->part.rows) {
        for (column = 0; column < launch->columns; column += launch->part.columns)
            GM_CU_TRY(err, device, cuLaunchKernel, device->kernels[launch->kernel],
                      (unsigned)gm_u64_min(launch->columns - column, launch->part.columns),
                      (unsigned)gm_u64_min(launch->rows - row, launch->part.rows), 1,
                      launch->block_items, 1, 1, kernel->shared_bytes, stream, params, NULL);
    }
    return gm_cuda_launch_tell(device, stream, gm_kernel_name(launch->kernel), err);
}
