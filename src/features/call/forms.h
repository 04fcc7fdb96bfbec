/* Many verbs have several forms, such as `fetch` with and without --state, and a form need not use
   all of the verb's options. One table lists the options that each form ignores, so that the user
   is warned before the command begins. A combination that a verb refuses needs no row. */
#ifndef GM_CALL_FORMS_H
#define GM_CALL_FORMS_H

#include "features/call/args.h"

/* Warns about each option on the command line that has no effect. Environment variables are not
   reported, since they are set for many commands at once. `named` is a form of the command that
   only the caller can recognize, such as "for a job", or else "". */
void gm_forms_tell(const struct gm_args *args, const char *named,
                   void (*tell)(void *ctx, const char *line), void *ctx);

#endif
