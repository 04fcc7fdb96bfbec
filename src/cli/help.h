/* Prints a subcommand's --help from its table of options. */
#ifndef GM_CLI_HELP_H
#define GM_CLI_HELP_H

#include <stdio.h>

#include "features/call/args.h"

/* Prints the text of --help, or with `all` that of --help-all. */
void gm_args_help(const struct gm_verb_text *text, bool all, FILE *stream);

#endif
