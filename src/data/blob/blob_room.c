/* How much a store can hold, and the part of it that other files take for a while. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "data/blob/blob_store_impl.h"

enum gm_status gm_blob_store_room(struct gm_blob_store *store, uint64_t *size_bytes,
                                  struct gm_error *err)
{
    struct statvfs disk;
    if (faccessat(store->folder_fd, ".", W_OK, AT_EACCESS) != 0 ||
        fstatvfs(store->folder_fd, &disk) != 0)
        return gm_error_errno(err, errno, store->folder, "cannot write");
    (void)pthread_mutex_lock(&store->lock);
    /* Some network file systems report no size. */
    *size_bytes = disk.f_blocks == 0 ? UINT64_MAX
                                     : store->used_bytes + (uint64_t)disk.f_bavail * disk.f_frsize;
    if (store->quota_bytes != 0)
        *size_bytes = gm_u64_min(
            *size_bytes, store->quota_bytes - gm_u64_min(store->beside_bytes, store->quota_bytes));
    (void)pthread_mutex_unlock(&store->lock);
    return GM_OK;
}

/* The descriptor keeps its number, because other threads may be using it. */
enum gm_status gm_blob_store_recreate(struct gm_blob_store *store, bool *deleted,
                                      struct gm_error *err)
{
    struct stat info;
    *deleted = fstat(store->folder_fd, &info) != 0 || info.st_nlink == 0;
    if (!*deleted)
        return GM_OK;
    GM_TRY(gm_dir_make(store->folder, 0755, err));
    const int fd = open(store->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool taken = fd >= 0 && dup2(fd, store->folder_fd) >= 0 &&
                       fcntl(store->folder_fd, F_SETFD, FD_CLOEXEC) == 0;
    const int error_number = errno;
    if (fd >= 0)
        (void)close(fd);
    return taken ? GM_OK : gm_error_errno(err, error_number, store->folder, "cannot open");
}

enum gm_status gm_blob_store_reserve(struct gm_blob_store *store, uint64_t size_bytes,
                                     struct gm_error *err)
{
    (void)pthread_mutex_lock(&store->lock);
    const enum gm_status status = gm_blob_reserve_locked(store, size_bytes, err);
    (void)pthread_mutex_unlock(&store->lock);
    return status;
}

void gm_blob_store_unreserve(struct gm_blob_store *store, uint64_t size_bytes)
{
    (void)pthread_mutex_lock(&store->lock);
    store->used_bytes -= size_bytes;
    (void)pthread_mutex_unlock(&store->lock);
}
