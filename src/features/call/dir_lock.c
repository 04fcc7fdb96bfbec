#include "features/call/dir_lock.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"

enum gm_status gm_dir_lock_take(struct gm_dir_lock *lock, const char *folder, struct gm_error *err)
{
    char *path = gm_path_join(folder, "lock");
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_file_lock(path, &lock->file, err);
    gm_mem_free(path);
    return status == GM_BUSY
               ? gm_error_set(err, GM_BUSY, "%s: another gradmill process is using this folder",
                              folder)
               : status;
}

void gm_dir_lock_release(struct gm_dir_lock *lock)
{
    gm_file_close(&lock->file);
}
