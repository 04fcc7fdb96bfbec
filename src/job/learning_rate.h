/* The kernels' schedule, for the host. It has a file of its own because core/op.h and the kernels'
   header use the same names. */
#ifndef GM_JOB_LEARNING_RATE_H
#define GM_JOB_LEARNING_RATE_H

#include <stdint.h>

/* What GM_OP_LEARNING_RATE gives with these attributes. */
float gm_learning_rate_at(uint32_t kind, float lr, float min_lr, uint32_t warmup_steps,
                          uint32_t total_steps, uint32_t step);

#endif
