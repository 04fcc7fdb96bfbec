/* DIR/worker.json says which broker and key the worker in DIR uses, for `gradmill account --dir`.
 */
#ifndef GM_LENDING_FOLDER_H
#define GM_LENDING_FOLDER_H

#include "features/call/args.h"
#include "features/call/dir_lock.h"
#include "roles/client/market.h"

/* Writes worker.json. `args` are the worker's options, and `market` has the broker's address and
   key that they led to. */
enum gm_status gm_worker_json_write(const struct gm_args *args, const struct gm_market *market,
                                    struct gm_error *err) GM_MUST_USE;

/* Locks a worker's folder. Returns GM_EXISTS if no worker has used it, and it has something under a
   name that a worker would replace or delete. */
enum gm_status gm_worker_folder_lock(struct gm_dir_lock *lock, const char *dir,
                                     struct gm_error *err) GM_MUST_USE;

#endif
