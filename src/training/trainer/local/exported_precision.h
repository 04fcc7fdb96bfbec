/* Measures what a lower precision does to the gradient of an exported model, since that depends on
   its weights and data. A graph of version 1 also transposes, sums and broadcasts by matmuls with
   constant matrices, which PyTorch would keep in f32, and which the tensor profiles round. */
#ifndef GM_TRAINER_LOCAL_EXPORTED_PRECISION_H
#define GM_TRAINER_LOCAL_EXPORTED_PRECISION_H

#include "training/trainer/compose/compose.h"

/* Computes the gradient of the first few samples on the CPU twice: in f32, and with only the
   matmuls by constants rounded. Returns GM_UNSUPPORTED if the two differ too much for the job's
   profile; that verdict is the same on every machine. Where it is cheap to measure, the job also
   gets a warning if the whole profile changes the gradient as much. `composed` may be an outline,
   which passes if its weights are missing. A job in f32, or one without an exported model, passes
   at once. Unless it is NULL, `needs_f32_forward` tells whether the warning advises that. */
enum gm_status gm_exported_precision_check(const struct gm_composed *composed,
                                           bool *needs_f32_forward,
                                           struct gm_error *err) GM_MUST_USE;

#endif
