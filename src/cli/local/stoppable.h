/* Calls a function of the library on the verb's operand, so that Ctrl-C cancels it. */
#ifndef GM_CLI_LOCAL_STOPPABLE_H
#define GM_CLI_LOCAL_STOPPABLE_H

#include "cli/call.h"

enum gm_status gm_cli_call_stoppable(struct gm_cli_call *call,
                                     gradmill_status (*function)(gradmill_context *, const char *,
                                                                 gradmill_options)) GM_MUST_USE;

#endif
