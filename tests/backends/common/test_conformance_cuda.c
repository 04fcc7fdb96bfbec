/* Every device that CUDA has here, by the conformance suite. */
#include "conform.h"
#include "gm_test.h"

Test(conformance, cuda_devices_are_exact)
{
    struct test_devices devices;
    test_devices_of("cuda", true, &devices);
    conform_exact(&devices);
}

Test(conformance, cuda_devices_add_as_tensor_cores_do)
{
    struct test_devices devices;
    test_devices_of("cuda", false, &devices);
    conform_tensor(&devices);
}

Test(conformance, cuda_devices_are_inside_the_bounds_of_fast)
{
    struct test_devices devices;
    test_devices_of("cuda", false, &devices);
    conform_fast(&devices, NULL);
}
