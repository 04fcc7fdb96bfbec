/* Every device that OpenCL has here, by the conformance suite; for the tensor profiles see
   test_conformance_tensor.c. */
#include "conform.h"
#include "gm_test.h"
#include "gm_trials.h"

Test(conformance, opencl_devices_with_every_kind_of_kernels_are_exact)
{
    struct test_devices devices;
    test_devices_of("opencl", !gm_trials_few(), &devices);
    for (uint32_t i = 0; gm_trials_few() && i < devices.count; i++)
        devices.devices[i].level = "gpu"; /* a driver takes minutes to build each kind */
    if (gm_trials_few())
        conform_each_kernel(&devices);
    else
        conform_exact(&devices);
}

Test(conformance, opencl_devices_are_inside_the_bounds_of_fast)
{
    struct test_devices devices;
    test_devices_of("opencl", false, &devices);
    conform_fast(&devices, "matmul");
}
