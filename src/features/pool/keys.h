/* Where the private pool of `train --ssh` keeps its secrets. The pool is beside --out, which is
   chosen for its size and may be on a file system where every user can read every file. The secrets
   therefore go into the user's state folder, under gradmill/pools/ID, and a marker file in the pool
   holds only that id.

   A pool of an earlier release has an empty marker and holds its secrets itself. So does the pool
   of a user who has no state folder. */
#ifndef GM_POOL_KEYS_H
#define GM_POOL_KEYS_H

#include "foundations/base/names.h"
#include "foundations/base/os/path.h"

/* Finds the folder with the keys of the pool in `folder`, which must be absolute. Returns
   GM_NOT_FOUND if the keys are gone or on another machine, and GM_EXISTS if another copy of the
   pool uses them. `out` is empty after a failure. */
enum gm_status gm_pool_keys_find(const char *folder, char out[static GM_PATH_MAX],
                                 struct gm_error *err) GM_MUST_USE;
/* Works like gm_pool_keys_find, for a caller that holds the pool's lock. It also creates a new
   pool's marker and key folder, and records the new location of a pool that was moved. */
enum gm_status gm_pool_keys_folder_ensure(const char *folder, char out[static GM_PATH_MAX],
                                          struct gm_error *err) GM_MUST_USE;

/* Stores a value of --ssh in the key folder, so that the host can later be cleaned without being
   named again. */
enum gm_status gm_pool_host_remember(const char *keys, const char *argument,
                                     struct gm_error *err) GM_MUST_USE;
/* Appends every value of --ssh that was stored for the pool. */
enum gm_status gm_pool_hosts_recall(const char *keys, struct gm_names *out,
                                    struct gm_error *err) GM_MUST_USE;

#endif
