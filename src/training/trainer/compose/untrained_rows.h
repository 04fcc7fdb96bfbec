/* In many base models, the output head's rows for a chat template's special tokens were never
   trained: they are zero, or all alike. An adapter that leaves the head frozen cannot make such a
   token the likeliest. */
#ifndef GM_TRAINER_COMPOSE_UNTRAINED_ROWS_H
#define GM_TRAINER_COMPOSE_UNTRAINED_ROWS_H

#include "training/trainer/compose/compose.h"

/* Warns about each token that counts in the job's loss but has an untrained row in the base model,
   and refuses the job if that token ends its answers. It reads a few hundred rows of weights. */
enum gm_status gm_untrained_rows_check(struct gm_composed *composed, const struct gm_weights *base,
                                       struct gm_error *err) GM_MUST_USE;

#endif
