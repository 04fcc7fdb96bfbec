/* Reads DIR/worker.json (api/worker/folder.h) for `gradmill account --dir`. */
#ifndef GM_CLI_PROVIDER_WORKER_FOLDER_H
#define GM_CLI_PROVIDER_WORKER_FOLDER_H

#include "api/args.h"
#include "client/config.h"
#include "client/market.h"

/* As gm_market_keys; with --dir on the command line, they are that worker's, and only the command
   line overrides them. `texts` must outlive the market. */
enum gm_status gm_worker_folder_keys(const struct gm_args *args, struct gm_config *texts,
                                     struct gm_market *out, struct gm_error *err) GM_MUST_USE;

#endif
