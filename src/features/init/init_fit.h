/* Makes a job fit the memory of its devices with the mildest changes possible: more shards
   (microbatches), then a quantized base, then host memory, and last a sequence length that
   truncates at most 1 % of the records. */
#ifndef GM_INIT_INIT_FIT_H
#define GM_INIT_INIT_FIT_H

#include "features/init/init_draft.h"

/* Changes the draft until it fits the target. *fit says how well it fits, on entry and on return.
   `shards_open` means that the user has not set the number of shards. */
enum gm_status gm_draft_shrink(struct gm_draft *draft, const struct gm_draft_target *target,
                               bool shards_open, enum gm_draft_fit *fit,
                               struct gm_error *err) GM_MUST_USE;

#endif
