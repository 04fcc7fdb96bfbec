/* Computes a blob store's capacity, and reserves part of it for other, temporary files. */
#include "foundations/base/mem.h"
#include "training/data/blob/blob_folder.h"
#include "training/data/blob/blob_store_impl.h"

enum gm_status gm_blob_store_room(struct gm_blob_store *store, uint64_t *size_bytes,
                                  struct gm_error *err)
{
    struct gm_disk disk;
    const enum gm_status status = gm_dir_writable_disk_space(store->dir, &disk, err);
    GM_TRY(gm_error_reword(err, status, store->folder, "cannot write"));
    (void)pthread_mutex_lock(&store->lock);
    /* Some network file systems report no size. */
    *size_bytes = disk.size_bytes == 0 ? UINT64_MAX : store->used_bytes + disk.available_bytes;
    if (store->quota_bytes != 0)
        *size_bytes = gm_u64_min(
            *size_bytes, store->quota_bytes - gm_u64_min(store->beside_bytes, store->quota_bytes));
    (void)pthread_mutex_unlock(&store->lock);
    return GM_OK;
}

/* The existing folder handle is pointed at the new folder instead of being reopened, because other
   threads may be using it. */
enum gm_status gm_blob_store_recreate(struct gm_blob_store *store, bool *deleted,
                                      struct gm_error *err)
{
    struct gm_file_info info;
    struct gm_dir *made;
    *deleted = gm_dir_info(store->dir, &info, NULL) != GM_OK || info.name_count == 0;
    if (!*deleted)
        return GM_OK;
    GM_TRY(gm_blob_folder_make(store->folder, err));
    GM_TRY(gm_dir_open(store->folder, &made, err));
    const enum gm_status status = gm_dir_handle_retarget(store->dir, made, err);
    gm_dir_close(&made);
    return status;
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
