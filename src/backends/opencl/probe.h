/* Which devices OpenCL offers on this machine, and what each of them can. */
#ifndef GM_OPENCL_PROBE_H
#define GM_OPENCL_PROBE_H

#include "backends/common/backend.h"
#include "backends/opencl/api.h"

struct gm_opencl_found {
    struct gm_cl_device *device;
    struct gm_device_info info;
    char platform[96];
    bool cpu;                           /* a processor: its memory is the host's */
    bool builds;                        /* has a compiler for OpenCL C 1.2 */
    bool exact;                         /* may try the start-up test of the exact profile */
    bool divides;                       /* rounds divisions and roots correctly by itself */
    bool doubles;                       /* has binary64 */
    bool partitions;                    /* into parts with so many compute units */
    bool keeps_programs;                /* its driver keeps what it built between runs */
    char reason[GM_DEVICE_REASON_SIZE]; /* why it is not exact, or does not build */
    uint64_t memory_bytes_max_once;     /* of one allocation; drivers may allow more, */
    bool asked_for_more;                /* Intel's only where buffers and kernels ask for it */
    bool large_registers;               /* Its compiler can double them, as Intel's does. */
    uint64_t host_flags;                /* that put a buffer in host memory */
};

struct gm_opencl_found_list {
    uint32_t count;
    struct gm_opencl_found found[GM_DEVICES_MAX];
};

/* Every processor, graphics processor and accelerator of every platform; those beyond the list's
   room are left out. No platform is no error. */
enum gm_status gm_opencl_probe(const struct gm_opencl_api *api, struct gm_opencl_found_list *list,
                               struct gm_error *err) GM_MUST_USE;

#endif
