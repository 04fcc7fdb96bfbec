/* Reads DIR/worker.json (provider/folder.h) for `gradmill account` and `gradmill payout`. */
#ifndef GM_CLI_PROVIDER_WORKER_FOLDER_H
#define GM_CLI_PROVIDER_WORKER_FOLDER_H

#include "call/args.h"
#include "client/config.h"

/* clang-format off */
#define GM_WORKER_FOLDER_OPTION                                                                    \
    {"--dir", "DIR",                                                                               \
     "use the broker and the key of the worker in this folder (default: those of gradmill join, "  \
     "or else the service's)", NULL}
/* clang-format on */

/* With --dir on the command line, that worker's broker and key become the options' defaults. They
   override the environment, which may name a buyer's key. If nothing names a key or a broker, the
   service's folder is used. `texts` must outlive `args`. */
enum gm_status gm_worker_folder_defaults_apply(struct gm_args *args, struct gm_config *texts,
                                               struct gm_error *err) GM_MUST_USE;

#endif
