/* Chooses the folder where a worker keeps files that it could download again, if that is not its
   --dir.

   Several workers may name the same --cache, as on a node's scratch disk. Each locks a subfolder,
   and prefers one that an earlier worker has left, because that may already hold a base model. */
#ifndef GM_LENDING_CACHE_H
#define GM_LENDING_CACHE_H

#include "features/call/args.h"
#include "foundations/base/os/file.h"
#include "foundations/base/os/path.h"

struct gm_worker_cache {
    char folder[GM_PATH_MAX];
    /* The lock is NULL without --cache, and on a file system without locks. */
    struct gm_file *lock;
    bool is_apart; /* The folder is a subfolder of --cache. */
};

/* Opens the cache folder that the worker's options `args` name. Without --cache, that is --dir. */
enum gm_status gm_worker_cache_open(struct gm_worker_cache *cache, const struct gm_args *args,
                                    struct gm_error *err) GM_MUST_USE;
/* Unlocks the subfolder for the next worker, or removes it if it has no lock file and so cannot be
   reused. A zeroed cache may be closed too. */
void gm_worker_cache_close(struct gm_worker_cache *cache);

#endif
