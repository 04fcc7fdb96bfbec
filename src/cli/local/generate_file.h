/* gradmill generate --prompts: answers to a file of prompts. */
#ifndef GM_CLI_LOCAL_GENERATE_FILE_H
#define GM_CLI_LOCAL_GENERATE_FILE_H

#include "features/call/args.h"

enum gm_status gm_cli_generate_file(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;
/* Returns GM_USAGE if the command line has an option that needs --prompts without it, or one that
   conflicts with it. */
enum gm_status gm_cli_generate_options_check(const struct gm_args *args,
                                             struct gm_error *err) GM_MUST_USE;

#endif
