/* Profile int8/1 on the devices of OpenCL. */
#include "backends/opencl/device.h"
#include "gm_test.h"
#include "int8_products.h"
#include "kit.h"

Test(int8, every_kind_of_opencl_kernel_has_the_bits_of_the_specification)
{
    struct test_devices all;
    test_devices_of("opencl", true, &all);
    for (uint32_t i = 0; i < all.count; i++) {
        struct gm_device *device = test_device_open(&all.devices[i]);
        cr_assert_str_eq(device->reason, "");
        for (device->int8 = 0; device->int8 <= device->int8_most; device->int8++) {
            gm_opencl_device_of(device)->tuning.scratch_bytes = 0;
            int8_products_check(device);
            int8_gradients_check(device);
            int8_segments_check(device);
            /* A tiny scratch limit forces the narrowest slices of the weights. */
            gm_opencl_device_of(device)->tuning.scratch_bytes = 1;
            int8_products_check(device);
        }
        device->ops->close(device);
    }
}
