/* The test's interface to the fake driver that interprets PTX. The driver loads all *.ptx files in
   the folder that GM_FAKE_CUDA_PTX names. */
#ifndef GM_TESTS_CUDA_PTX_USAGE_H
#define GM_TESTS_CUDA_PTX_USAGE_H

#include "../fake/fake.h"

/* The driver's two devices. The scout runs no kernel, and only notes which ones are launched. */
enum { PTX_SCOUT, PTX_INTERPRETER, PTX_DEVICE_COUNT };

struct ptx_usage {
    struct ptx_usage *next;
    const char *name;
    uint64_t run_count;
    uint32_t instruction_count, reached_count;
    /* The driver sets this when the kernel is launched on PTX_SCOUT, and the test clears it. */
    bool scouted;
    uint64_t spent; /* the interpreter cost that the test has charged to this kernel */
};

/* The list of all kernels. */
FAKE_EXPORT struct ptx_usage *gm_fake_ptx_usage(void);
/* The work of the interpreter so far, in units of an addition by one warp. */
FAKE_EXPORT uint64_t gm_fake_ptx_cost(void);

#endif
