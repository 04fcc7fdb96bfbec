/* Lets a subcommand call the library. Its command line becomes the call's options, and "log" events
   go to standard error. */
#ifndef GM_CLI_CALL_H
#define GM_CLI_CALL_H

#include "features/call/option_list.h"
#include "features/call/record.h"

struct gm_cli_call {
    const struct gm_args *args;
    /* An optional callback that sees each event first, and returns true if it has handled it. */
    bool (*show)(struct gm_cli_call *call, const gradmill_record *event);
    void *ctx;
    /* gm_cli_call_run sets the members below. */
    gradmill_context *context;
    gradmill_options options;
    struct gm_error *err;
};

/* Runs `work` with a library context and the given options that are in `table`, which may be
   NULL. */
enum gm_status gm_cli_call_run(struct gm_cli_call *call, const struct gm_option *table,
                               enum gm_status (*work)(struct gm_cli_call *call),
                               struct gm_error *err) GM_MUST_USE;
/* Converts a library function's status, and copies its error message to call->err. */
enum gm_status gm_cli_status(struct gm_cli_call *call, gradmill_status status) GM_MUST_USE;

#endif
