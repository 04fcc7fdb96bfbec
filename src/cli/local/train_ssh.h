/* Implements `gradmill train --ssh` and `train --sweep`, with the same output as `submit --out`. */
#ifndef GM_CLI_LOCAL_TRAIN_SSH_H
#define GM_CLI_LOCAL_TRAIN_SSH_H

#include "features/call/args.h"

enum gm_status gm_cli_train_over_ssh(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;

#endif
