/* Uses the conformance suite to check that the CPU and OpenCL devices emulate the rounding of
   tensor cores. The devices are tested together, since the reference takes most of the time.
   test_golden.c has quicker known-answer tests of the same. */
#include "conform.h"
#include "gm_test.h"

Test(conformance, every_device_adds_as_tensor_cores_do)
{
    struct test_devices devices;
    test_devices_each(&devices);
    conform_tensor(&devices);
}
