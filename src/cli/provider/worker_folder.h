/* Gives a provider's verbs, such as `account` and `terms`, the broker and the key of a worker. */
#ifndef GM_CLI_PROVIDER_WORKER_FOLDER_H
#define GM_CLI_PROVIDER_WORKER_FOLDER_H

#include "features/call/args.h"
#include "roles/client/config.h"

/* clang-format off */
#define GM_WORKER_FOLDER_OPTION                                                                    \
    {"--dir", "DIR",                                                                               \
     "use the broker and the key of the worker in this folder (default: those of gradmill join, "  \
     "or else those of the worker that gradmill top shows)", NULL}
/* clang-format on */

/* With --dir on the command line, that worker's broker and key become the options' defaults. They
   override the environment, which may name a buyer's key. If nothing names a key or a broker, the
   worker from gm_service_worker_find is used. `texts` must outlive `args`. */
enum gm_status gm_worker_folder_defaults_apply(struct gm_args *args, struct gm_config *texts,
                                               struct gm_error *err) GM_MUST_USE;

#endif
