/* Prints the result of `train --dry-run`. */
#ifndef GM_CLI_LOCAL_DRY_RUN_H
#define GM_CLI_LOCAL_DRY_RUN_H

#include <jansson.h>

void gm_dry_run_print(const json_t *report, bool json);

#endif
