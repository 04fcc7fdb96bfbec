/* Many base models have rows for the marks of a chat template that were never trained: zeros, or
   all alike. An adapter that leaves the head frozen cannot make such a token the likeliest. */
#ifndef GM_TRAIN_UNTRAINED_ROWS_H
#define GM_TRAIN_UNTRAINED_ROWS_H

#include "train/compose/compose.h"

/* Warns of each such token that the job's data has in the loss. Reads a few hundred rows. */
enum gm_status gm_untrained_rows_warn(const struct gm_composed *composed,
                                      const struct gm_weights *base,
                                      struct gm_error *err) GM_MUST_USE;

#endif
