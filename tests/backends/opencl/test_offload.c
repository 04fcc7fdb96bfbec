/* Tests offloading, whose copies between host and device memory overlap the kernels on a second
   OpenCL queue. */
#include "../common/offload.h"
#include "backends/opencl/prepared.h"
#include "gm_test.h"
#include "kit.h"

Test(opencl_offload, one_queue_and_two_give_the_same_bits)
{
    const struct gm_device_options options = {.level = "plain",
                                              .host_memory_bytes = OFFLOAD_HOST_BYTES};
    for (int queues = 1; queues <= 2; queues++) {
        struct gm_device *device = kit_open(&options);
        if (queues == 2)
            kit_two_queues(device);
        struct offload o;
        offload_init(&o, device);
        cr_assert_eq(((struct gm_opencl_prepared *)o.prepared)->steps.transfer_count,
                     4 * OFFLOAD_LAYERS);
        for (uint32_t seed = 0; seed < 10; seed++)
            cr_assert(offload_agrees(&o, seed), "%d queues, run %u", queues, seed);
        offload_stretches_check(&o);
        offload_fini(&o);
        device->ops->close(device);
    }
}
