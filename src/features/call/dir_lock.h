/* A lock that lets only one process use a folder at a time. */
#ifndef GM_CALL_DIR_LOCK_H
#define GM_CALL_DIR_LOCK_H

#include "foundations/base/os/file.h"

struct gm_dir_lock {
    struct gm_file *file; /* The lock file, or NULL unless the lock is held. */
};

/* Locks the folder, or returns GM_BUSY if another process has. The lock ends with the process,
   however that exits. On a file system without locks, this returns GM_OK and leaves `file` NULL. */
enum gm_status gm_dir_lock_take(struct gm_dir_lock *lock, const char *folder,
                                struct gm_error *err) GM_MUST_USE;
void gm_dir_lock_release(struct gm_dir_lock *lock);

#endif
