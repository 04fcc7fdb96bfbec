/* The messages that a user sees before a job runs: what was read, which defaults were chosen, and
   where another numeric profile would be faster. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_WORDS_H
#define GM_TRAINER_COMPOSE_COMPOSE_WORDS_H

#include "training/trainer/compose/compose.h"

/* Describes the job by calling `say` once for each line. */
void gm_composed_describe(const struct gm_composed *composed,
                          void (*say)(void *ctx, const char *line), void *ctx);
/* Reports only the warnings about data that is not used unchanged. gm_composed_describe includes
   these lines too. */
void gm_composed_warn(const struct gm_composed *composed, void (*say)(void *ctx, const char *line),
                      void *ctx);
/* Like gm_composed_describe, but the lines that are warnings begin with GM_WARNING. */
void gm_composed_describe_marked(const struct gm_composed *composed,
                                 void (*say)(void *ctx, const char *line), void *ctx);
/* Reports one line if `devices` (a name or a count) would have to emulate the tensor cores of the
   job's profile. `native` is the profile of their own tensor cores, or else the exact profile.
   `samples` says that the job samples answers, which it cannot in int8. */
void gm_composed_emulation_warn(const struct gm_recipe *recipe, bool samples,
                                enum gm_profile native, const char *devices,
                                void (*say)(void *ctx, const char *line), void *ctx);

#endif
