/* Running a program on a device with tensors in host memory. */
#ifndef GM_CONFORMANCE_HOST_RUN_H
#define GM_CONFORMANCE_HOST_RUN_H

#include "backends/common/exec.h"

/* `inputs`: as many as the program has from TENSOR or DATA, in order; `outputs`: room for all. The
   device's output buffers begin as garbage, so that what is not written shows. With GM_OK and
   GM_DIVERGED the outputs are filled, and the caller frees them (gm_host_tensors_fini); with any
   other status none is allocated. */
enum gm_status gm_host_run(struct gm_device *device, const struct gm_program *program,
                           enum gm_profile profile, const struct gm_exec_args *args,
                           const struct gm_tensor *inputs, struct gm_tensor *outputs,
                           struct gm_error *err) GM_MUST_USE;

#endif
