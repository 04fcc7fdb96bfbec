/* Lets other subcommands download a model as `gradmill pull` does. */
#ifndef GM_CLI_LOCAL_PULL_H
#define GM_CLI_LOCAL_PULL_H

#include "features/call/args.h"

/* Downloads the model that the first operand names, and shows only the progress. The subcommand
   must have a --json option. */
enum gm_status gm_cli_base_pull(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;

#endif
