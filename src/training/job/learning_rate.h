/* The kernels' learning rate schedule, callable from host code. It has a file of its own because
   tensors/op.h and the kernels' header define the same names. */
#ifndef GM_JOB_LEARNING_RATE_H
#define GM_JOB_LEARNING_RATE_H

#include <stdint.h>

/* Returns the learning rate that GM_OP_LEARNING_RATE computes with these attributes. */
float gm_learning_rate_at(uint32_t kind, float lr, float min_lr, uint32_t warmup_steps,
                          uint32_t total_steps, uint32_t step);

#endif
