/* Tests int8/1 matmuls on the fake CUDA driver, with each kind of instruction that a GPU may
   offer. */
#include <stdlib.h>
#include <string.h>

#include "../common/int8_products.h"
#include "backends/common/selftest/selftest.h"
#include "backends/cuda/device.h"
#include "gm_test.h"
#include "kit.h"

static void expect_int8_matches_spec(enum gm_int8_way way, uint32_t compute_units,
                                     const char *kernel)
{
    struct gm_device *device = cuda_open(NULL);
    struct gm_tuning *tuning = &gm_cuda_device_of(device)->tuning;
    device->int8 = way;
    tuning->compute_units = compute_units;
    int8_products_check(device);
    int8_gradients_check(device);
    /* A tiny scratch limit forces the narrowest slices of the weights. */
    tuning->scratch_bytes = 1;
    int8_products_check(device);
    int8_gradients_check(device);
    cr_assert_gt(cuda_counter(kernel), 0);
    device->ops->close(device);
}

Test(cuda_int8, large_tiles_on_tensor_cores)
{
    expect_int8_matches_spec(GM_INT8_MMA, 1, "gm_k_tensor_int8_128");
}

Test(cuda_int8, small_tiles_on_tensor_cores)
{
    expect_int8_matches_spec(GM_INT8_MMA, 128, "gm_k_tensor_int8_64");
}

Test(cuda_int8, dot_products)
{
    expect_int8_matches_spec(GM_INT8_DOTS, 1, "gm_k_int8_matmul_dots");
}

Test(cuda_int8, more_terms_than_a_segment_has)
{
    struct gm_device *device = cuda_open(NULL);
    int8_segments_check(device);
    device->ops->close(device);
}

static void expect_int8_method_chosen(const char *capability, const char *wrong,
                                      enum gm_int8_way most, const char *reason)
{
    struct gm_error err = {0};
    setenv("GM_FAKE_CUDA_CAPABILITY", capability, 1);
    setenv("GM_FAKE_CUDA_WRONG", wrong, 1);
    struct gm_device *device = cuda_open(NULL);
    cr_assert_eq(gm_selftest_int8_apply(device, &err), GM_OK, "%s", err.text);
    /* The int8 dot product instructions are also timed, so f32 may be chosen instead. */
    cr_assert(device->int8 == most || (most == GM_INT8_DOTS && device->int8 == GM_INT8_FLOATS));
    cr_assert(reason == NULL ? !strstr(device->reason, "int8")
                             : strstr(device->reason, reason) != NULL,
              "%s", device->reason);
    device->ops->close(device);
}

Test(cuda_int8, turing_uses_its_tensor_cores)
{
    expect_int8_method_chosen("75", "", GM_INT8_MMA, NULL);
}

Test(cuda_int8, volta_has_none_for_it)
{
    expect_int8_method_chosen("70", "", GM_INT8_DOTS, NULL);
}

Test(cuda_int8, a_wrong_kernel_is_named_and_leaves_the_tensor_cores)
{
    expect_int8_method_chosen("75", "gm_k_tensor_thin", GM_INT8_MMA, "gm_k_tensor_thin failed");
}

Test(cuda_int8, wrong_matmuls_cost_the_tensor_cores)
{
    expect_int8_method_chosen("75", "gm_k_tensor_int8_*", GM_INT8_DOTS,
                              "int8/1: its tensor cores failed");
}

Test(cuda_int8, wrong_dot_products_leave_f32)
{
    expect_int8_method_chosen("70", "gm_k_int8_matmul_dots", GM_INT8_FLOATS,
                              "its dot products failed");
}
