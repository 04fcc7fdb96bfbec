/* A graph exported from PyTorch transposes, sums and broadcasts by matmuls with constant matrices.
   PyTorch itself uses no matmuls for these, and so keeps them in f32 under autocast, but our
   reduced-precision profiles round the operands of every matmul. Whether that matters depends on
   the values, so this module measures it. */
#ifndef GM_TRAIN_LOCAL_EXPORTED_PRECISION_H
#define GM_TRAIN_LOCAL_EXPORTED_PRECISION_H

#include "train/compose/compose.h"

/* Computes the gradient of the first few samples on the CPU twice: in f32, and with only the
   matmuls by constants rounded. Returns GM_UNSUPPORTED if the two differ too much for the job's
   profile; that verdict is the same on every machine. Where it is cheap to measure, the job also
   gets a warning if the whole profile changes the gradient as much. `composed` may be an outline,
   which passes if its weights are missing. A job in f32, or one without an exported model, passes
   at once. */
enum gm_status gm_exported_precision_check(const struct gm_composed *composed,
                                           struct gm_error *err) GM_MUST_USE;

#endif
