/* What a person should hear of a job before it runs: what was read, what was chosen where the job
   file says nothing, and where another numeric profile would be faster. */
#ifndef GM_TRAIN_COMPOSE_WORDS_H
#define GM_TRAIN_COMPOSE_WORDS_H

#include "train/compose/compose.h"

/* Calls `say` with one line after the other. */
void gm_composed_tell(const struct gm_composed *composed, void (*say)(void *ctx, const char *line),
                      void *ctx);
/* Only the lines about data that is not used as it stands, which gm_composed_tell says, too. */
void gm_composed_warn(const struct gm_composed *composed, void (*say)(void *ctx, const char *line),
                      void *ctx);
/* As gm_composed_tell, and each of those lines begins with GM_WARNING. */
void gm_composed_tell_marked(const struct gm_composed *composed,
                             void (*say)(void *ctx, const char *line), void *ctx);
/* Says a line if `devices`, a name or a count, would emulate the job's tensor cores.
   `native` is the profile that their own compute, or the exact one. */
void gm_composed_tell_native(const struct gm_recipe *recipe, bool adapter, enum gm_profile native,
                             const char *devices, void (*say)(void *ctx, const char *line),
                             void *ctx);

#endif
