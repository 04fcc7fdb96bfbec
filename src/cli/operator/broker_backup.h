/* gradmill broker backup | restore | check | move: commands that act on a broker's folder. */
#ifndef GM_CLI_OPERATOR_BROKER_BACKUP_H
#define GM_CLI_OPERATOR_BROKER_BACKUP_H

#include "features/call/args.h"

enum gm_status gm_broker_backup_run(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;

#endif
