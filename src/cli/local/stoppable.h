/* Library calls that Ctrl-C cancels. */
#ifndef GM_CLI_LOCAL_STOPPABLE_H
#define GM_CLI_LOCAL_STOPPABLE_H

#include "cli/call.h"
#include "foundations/base/os/stop.h"

/* Makes Ctrl-C cancel the call, until gm_stop_end. */
enum gm_status gm_cli_stop_start(struct gm_cli_call *call, struct gm_stop *stop) GM_MUST_USE;
/* Calls a library function on the subcommand's operand, and lets Ctrl-C cancel it. */
enum gm_status gm_cli_call_stoppable(struct gm_cli_call *call,
                                     gradmill_status (*function)(gradmill_context *, const char *,
                                                                 gradmill_options)) GM_MUST_USE;
/* Calls gradmill_train, which a batch scheduler may stop too. Returns GM_PREEMPTED if it has, with
   SIGUSR1, or with SIGTERM under a time limit. */
enum gm_status gm_cli_train_stoppable(struct gm_cli_call *call,
                                      const atomic_bool *too_short) GM_MUST_USE;
/* Pass every event of the training call to this. It keeps `too_short` set from the warning that the
   time limit is too short until the first step. */
void gm_cli_shortness_note(atomic_bool *too_short, const gradmill_record *event);

#endif
