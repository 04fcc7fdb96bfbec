/* The CPU backend, for the registry. */
#ifndef GM_CPU_CPU_H
#define GM_CPU_CPU_H

#include "backends/common/backend.h"

extern const struct gm_backend gm_backend_cpu;

#endif
