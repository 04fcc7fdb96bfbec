/* The OpenCL backend, for the registry. Works from OpenCL 1.2 on; the library is looked for when it
   is needed, and a machine without one has no such devices.

   A device's options.level says how programs are lowered: "plain" runs the kernels that every
   device runs, "gpu" and "vector" the ones made for graphics processors and for processors; NULL
   chooses by the kind of the device. options.thread_count is kept to where a driver can cut a
   processor into parts, and means nothing for other devices. */
#ifndef GM_OPENCL_OPENCL_H
#define GM_OPENCL_OPENCL_H

#include "backends/common/backend.h"

extern const struct gm_backend gm_backend_opencl;

#endif
