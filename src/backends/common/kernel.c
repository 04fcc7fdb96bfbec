#include "backends/common/kernel.h"

#include <assert.h>

static const struct {
    const char *name;
    struct gm_kernel_row row;
} KERNELS[GM_KERNEL_ALL_COUNT] = {
#define GM_KERNEL_ROW(id, ...) [GM_KERNEL_##id] = {.name = "gm_k_" #id},
#include "kernels/kernels.def"
#undef GM_KERNEL_ROW
#define GM_GROUP_ROW(id, ...) [GM_KERNEL_##id] = {"gm_k_" #id, {.threads = __VA_ARGS__}},
#include "kernels/groups.def"
#include "kernels/tensor.def"
#include "kernels/vector.def"
#undef GM_GROUP_ROW
    [GM_KERNEL_library_matmul] = {"library",
                                  {.threads = 1,
                                   .role = GM_ROLE_MATMUL,
                                   .can = GM_CAN_TURN | GM_CAN_ADD | GM_CAN_TOTAL}},
};

const char *gm_kernel_name(enum gm_kernel kernel)
{
    assert(kernel < GM_KERNEL_ALL_COUNT);
    return KERNELS[kernel].name;
}

const struct gm_kernel_row *gm_kernel_row(enum gm_kernel kernel)
{
    assert(kernel < GM_KERNEL_ALL_COUNT);
    return &KERNELS[kernel].row;
}

unsigned gm_kernel_group_items(enum gm_kernel kernel)
{
    return gm_kernel_row(kernel)->threads;
}

bool gm_kernel_is_for(enum gm_kernel kernel, const struct gm_tuning *tuning)
{
    const struct gm_kernel_row *row = gm_kernel_row(kernel);
    if (kernel == GM_KERNEL_library_matmul)
        return tuning->library;
    if (kernel > GM_KERNEL_library_matmul)
        return tuning->kind == GM_TUNING_VECTOR;
    if (!gm_kernel_is_tensor(kernel))
        return kernel < GM_KERNEL_COUNT || tuning->kind == GM_TUNING_GPU;
    const unsigned profiles =
        (tuning->tensor != 0 ? GM_FOR_BF16 : 0) | (tuning->int8 == GM_INT8_MMA ? GM_FOR_INT8 : 0);
    return (row->profiles & profiles) != 0 && !tuning->failed.has[kernel] &&
           (row->only == 0 || row->only == tuning->architecture);
}

bool gm_kernel_has_rival(enum gm_kernel kernel, const struct gm_tuning *tuning)
{
    const struct gm_kernel_row *row = gm_kernel_row(kernel);
    if (row->cols == 0 || !gm_kernel_is_for(kernel, tuning))
        return false;
    for (enum gm_kernel other = GM_KERNEL_TENSOR_FIRST; other < GM_KERNEL_TENSOR_END; other++) {
        if (other != kernel && gm_kernel_is_for(other, tuning) &&
            gm_kernel_row(other)->role == row->role && gm_kernel_row(other)->dims == row->dims)
            return true;
    }
    return false;
}
