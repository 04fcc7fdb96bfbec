/* An exported graph transposes, sums and broadcasts by products with constant matrices. PyTorch
   does none of that by products, and so keeps it in f32 under autocast, but a profile rounds the
   operands of every product. Whether that matters depends on the values, so it is measured. */
#ifndef GM_TRAIN_LOCAL_EXPORTED_PRECISION_H
#define GM_TRAIN_LOCAL_EXPORTED_PRECISION_H

#include "train/compose/compose.h"

/* Computes the gradient of the first few samples on the CPU, in f32 and with only those products
   rounded. GM_UNSUPPORTED: the two differ too much for the job's profile to be used. That verdict
   is the same on every machine. The job gets a warning if the profile as a whole changes the
   gradient as much, which is measured where that is cheap. An outline will do for `composed`, and
   passes if its weights are missing. Any other job passes at once. */
enum gm_status gm_exported_precision_check(const struct gm_composed *composed,
                                           struct gm_error *err) GM_MUST_USE;

#endif
