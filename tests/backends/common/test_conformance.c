/* Every level of the processor with any number of threads, by the conformance suite;
   of few trials the best level alone. */
#include "conform.h"
#include "gm_test.h"
#include "gm_trials.h"

Test(conformance, every_cpu_level_with_any_number_of_threads_is_exact)
{
    struct test_devices devices;
    if (gm_trials_few())
        test_devices_of("cpu", false, &devices);
    else
        test_devices_cpu(&devices);
    conform_exact(&devices);
}

/* Levels share what fast/1 does; one is enough. */
Test(conformance, the_cpu_is_inside_the_bounds_of_fast)
{
    struct test_devices devices;
    test_devices_of("cpu", false, &devices);
    conform_fast(&devices, NULL);
}
