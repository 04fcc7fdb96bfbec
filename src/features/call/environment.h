/* Sets options from environment variables, such as --threads from GRADMILL_THREADS. */
#ifndef GM_CALL_ENVIRONMENT_H
#define GM_CALL_ENVIRONMENT_H

#include "features/call/args.h"

/* Fills in absent options from their variables, unless the user has given an alternative option. */
void gm_environment_options_apply(struct gm_args *args);
/* Warns of each variable that is named like an absent option but sets none, since its user may rely
 * on it for a limit. */
void gm_environment_ignored_tell(const struct gm_args *args,
                                 void (*tell)(void *ctx, const char *line), void *ctx);
/* If an error's text begins with an option that a variable has set, appends the variable's name. */
void gm_environment_blame(const struct gm_args *args, struct gm_error *err);

#endif
