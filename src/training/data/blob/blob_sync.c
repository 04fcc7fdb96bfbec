/* Making blobs survive a power cut. The lock is not held while the disk is at work: who only asks
   whether a blob is there must not wait for it. */
#include "foundations/base/file.h"
#include "training/data/blob/blob_store_impl.h"

enum { FILES_AT_ONCE = 64 };

/* Files that are not known to be on the disk. */
struct unsynced {
    size_t count;
    uint64_t serials[FILES_AT_ONCE];
    char names[FILES_AT_ONCE][GM_BLOB_NAME_CHARS];
};

static bool listed(const struct unsynced *list, const struct gm_blob_entry *entry)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->serials[i] == entry->serial)
            return true;
    }
    return false;
}

static void unsynced_find(struct gm_blob_store *store, struct unsynced *list)
{
    list->count = 0;
    (void)pthread_mutex_lock(&store->lock);
    const struct gm_blob_entry *entry = store->table.unsynced;
    for (; entry != NULL && list->count < FILES_AT_ONCE; entry = entry->unsynced_next) {
        if (entry->partial || listed(list, entry))
            continue;
        gm_blob_entry_file(list->names[list->count], entry);
        list->serials[list->count++] = entry->serial;
    }
    (void)pthread_mutex_unlock(&store->lock);
}

/* One that was removed meanwhile needs no disk. */
static enum gm_status file_sync(struct gm_blob_store *store, const char *name, struct gm_error *err)
{
    struct gm_file *file;
    struct gm_error why;
    enum gm_status status =
        gm_dir_file_open(store->dir, name, GM_FILE_READ | GM_FILE_NO_FOLLOW, &file, &why);
    if (status == GM_NOT_FOUND)
        return GM_OK;
    if (status == GM_OK)
        status = gm_file_sync(file, &why);
    gm_file_close(&file);
    if (status != GM_OK && err != NULL)
        *err = why;
    return status;
}

static enum gm_status files_sync(struct gm_blob_store *store, const struct unsynced *list,
                                 struct gm_error *err)
{
    for (size_t i = 0; i < list->count; i++)
        GM_TRY(file_sync(store, list->names[i], err));
    if (list->count > 0)
        GM_TRY(gm_dir_sync(store->dir, err));
    if (list->count == 0 || store->mirror.put == NULL)
        return GM_OK;
    const char *names[FILES_AT_ONCE];
    for (size_t i = 0; i < list->count; i++)
        names[i] = list->names[i];
    return store->mirror.put(store->mirror.ctx, names, list->count, err);
}

static void synced_mark(struct gm_blob_store *store, const struct unsynced *list)
{
    (void)pthread_mutex_lock(&store->lock);
    for (struct gm_blob_entry *entry = store->table.unsynced, *next; entry != NULL; entry = next) {
        next = entry->unsynced_next;
        if (!entry->partial && listed(list, entry))
            gm_blob_table_synced(&store->table, entry, true);
    }
    (void)pthread_mutex_unlock(&store->lock);
}

enum gm_status gm_blob_store_sync(struct gm_blob_store *store, struct gm_error *err)
{
    struct unsynced list;
    do {
        unsynced_find(store, &list);
        GM_TRY(files_sync(store, &list, err));
        synced_mark(store, &list);
    } while (list.count == FILES_AT_ONCE);
    return GM_OK;
}
