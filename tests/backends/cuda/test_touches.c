/* The byte counts that traffic.h calculates must match what the fake driver sees the kernels read
   and write. */
#include <stdlib.h>

#include "../common/shapes.h"
#include "../common/subject.h"
#include "backends/cuda/device.h"
#include "gm_test.h"
#include "kit.h"
#include "small_models.h"
#include "traffic.h"
#include "training/conformance/resnet/resnet.h"

enum { RUNS = 2 }; /* subject_run runs a program twice. */

static void expect_traffic_as_counted(struct gm_program *program, uint32_t classes,
                                      enum gm_profile profile, enum gm_trace trace,
                                      const char *kernel)
{
    setenv("GM_FAKE_CUDA_CAPABILITY", "89", 1);
    struct gm_device *device = cuda_open(NULL);
    gm_cuda_device_of(device)->tuning.compute_units =
        1; /* With one multiprocessor, even small matmuls use large tiles. */
    struct gm_tuning tuning = gm_cuda_device_of(device)->tuning;
    struct gm_plan *plan;
    tuning.tensor = gm_profile_tc(device->native);
    tuning.int8 = device->int8;
    gm_program_profile_set(program, profile);
    const struct subject subject = {
        .program = program, .profile = profile, .classes = classes, .iterations = 1};
    cr_assert_eq(gm_plan_new(program, trace, &plan, NULL), GM_OK);
    const struct traffic counted = traffic_of(plan, &tuning, &(struct traffic_options){0});
    const uint64_t bytes = cuda_counter("bytes"), kernels = cuda_counter("kernels");
    (void)subject_run(device, &subject, plan);
    const double ratio = (double)(RUNS * counted.bytes) / (double)(cuda_counter("bytes") - bytes);
    cr_assert(ratio > 0.99 && ratio < 1.01, "%.4f of the bytes touched", ratio);
    cr_assert_eq(RUNS * counted.launches, cuda_counter("kernels") - kernels);
    cr_assert_gt(cuda_counter(kernel), 0);
    gm_program_free(program);
    device->ops->close(device);
}

Test(cuda_touches, a_whole_gpt2)
{
    expect_traffic_as_counted(shape_program(&(struct shape){SMALL_GPT2, 1, 64, 0, 0}),
                              SMALL_CLASSES, GM_PROFILE_TENSOR24, GM_TRACE_NONE,
                              "gm_k_tensor_map_sums");
}

Test(cuda_touches, a_traced_adapter)
{
    expect_traffic_as_counted(shape_program(&(struct shape){SMALL_LLAMA, 3, 32, 4, GM_DTYPE_BF16}),
                              SMALL_CLASSES, GM_PROFILE_TENSOR24, GM_TRACE_ROOTS,
                              "gm_k_tensor_chunks_tree");
}

Test(cuda_touches, a_traced_adapter_in_int8)
{
    expect_traffic_as_counted(
        shape_program(&(struct shape){SMALL_WIDE_LLAMA, 2, 64, 4, GM_DTYPE_NF4}), SMALL_CLASSES,
        GM_PROFILE_INT8, GM_TRACE_ROOTS, "gm_k_tensor_thin");
}

Test(cuda_touches, a_traced_adapter_in_f32)
{
    expect_traffic_as_counted(
        shape_program(&(struct shape){SMALL_WIDE_LLAMA, 2, 64, 4, GM_DTYPE_NF4}), SMALL_CLASSES,
        GM_PROFILE_EXACT, GM_TRACE_ROOTS, "gm_k_widen");
}

Test(cuda_touches, a_resnet)
{
    struct gm_program *program;
    cr_assert_eq(gm_resnet_program(2, &program, NULL), GM_OK);
    expect_traffic_as_counted(program, GM_RESNET_CLASSES, GM_PROFILE_TENSOR24, GM_TRACE_NONE,
                              "gm_k_tensor_window_tiles");
}
