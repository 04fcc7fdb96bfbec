/* Reading parts of whole blobs. */
#include <inttypes.h>
#include <string.h>

#include "foundations/base/file.h"
#include "training/data/blob/blob_store_impl.h"

/* Where a whole blob lies. */
struct place {
    const char *file; /* the store's name of it, or this one */
    char name[GM_BLOB_NAME_CHARS];
    uint64_t offset_bytes, size_bytes;
    struct gm_file *opened; /* NULL: to be opened */
    bool recent;            /* `opened` is the store's */
};

/* The file is the caller's to close from now on, without the lock; NULL: there is none. */
static struct gm_file *recent_take(struct gm_blob_recent *recent)
{
    struct gm_file *opened = recent->opened;
    recent->opened = NULL;
    return opened;
}

struct gm_file *gm_blob_recent_forget(struct gm_blob_store *store, const struct gm_hash *root)
{
    struct gm_blob_recent *recent = &store->recent;
    if (recent->opened == NULL || !gm_hash_equal(&recent->root, root))
        return NULL;
    if (recent->readers == 0)
        return recent_take(recent);
    recent->gone = true;
    return NULL;
}

/* With its file, if that is open. */
static bool place_find(struct gm_blob_store *store, const struct gm_hash *root, struct place *out)
{
    struct gm_blob_recent *recent = &store->recent;
    (void)pthread_mutex_lock(&store->lock);
    const struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    bool whole = entry != NULL && !entry->partial;
    if (whole) {
        out->offset_bytes = entry->offset_bytes;
        out->size_bytes = entry->size_bytes;
        out->recent = recent->opened != NULL && !recent->gone && gm_hash_equal(&recent->root, root);
        out->opened = out->recent ? recent->opened : NULL;
        out->file = out->recent ? recent->file : gm_blob_entry_file(out->name, entry);
        recent->readers += out->recent;
    }
    (void)pthread_mutex_unlock(&store->lock);
    return whole;
}

/* Opens the file, and leaves it to the store unless that is still reading another. */
static enum gm_status place_open(struct gm_blob_store *store, const struct gm_hash *root,
                                 struct place *place, struct gm_error *err)
{
    struct gm_blob_recent *recent = &store->recent;
    if (place->opened != NULL)
        return GM_OK;
    GM_TRY(gm_dir_file_open(store->dir, place->file, GM_FILE_READ | GM_FILE_NO_FOLLOW,
                            &place->opened, err));
    struct gm_file *former = NULL;
    (void)pthread_mutex_lock(&store->lock);
    const struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    if (recent->readers == 0 && entry != NULL && entry->pack == NULL) {
        former = recent_take(recent);
        *recent = (struct gm_blob_recent){.root = *root, .opened = place->opened, .readers = 1};
        memcpy(recent->file, place->name, sizeof recent->file);
        place->recent = true;
    }
    (void)pthread_mutex_unlock(&store->lock);
    gm_file_close(&former);
    return GM_OK;
}

static void place_close(struct gm_blob_store *store, const struct place *place)
{
    struct gm_blob_recent *recent = &store->recent;
    struct gm_file *opened = place->opened;
    if (place->recent) {
        (void)pthread_mutex_lock(&store->lock);
        recent->readers--;
        opened = recent->readers == 0 && recent->gone ? recent_take(recent) : NULL;
        (void)pthread_mutex_unlock(&store->lock);
    }
    gm_file_close(&opened);
}

enum gm_status gm_blob_store_read(struct gm_blob_store *store, const struct gm_hash *root,
                                  uint64_t offset_bytes, void *out, uint64_t size_bytes,
                                  struct gm_error *err)
{
    char name[GM_BLOB_NAME_CHARS];
    struct place place;
    if (!place_find(store, root, &place))
        return gm_error_set(err, GM_NOT_FOUND, "blob %s is not in %s",
                            gm_blob_file_name(name, root, ""), store->folder);
    enum gm_status status = place_open(store, root, &place, err);
    if (status != GM_OK)
        return status;
    if (offset_bytes > place.size_bytes || size_bytes > place.size_bytes - offset_bytes)
        status = gm_error_set(
            err, GM_INVALID, "blob %s: %" PRIu64 " bytes at %" PRIu64 " asked for, it has %" PRIu64,
            gm_blob_file_name(name, root, ""), size_bytes, offset_bytes, place.size_bytes);
    else
        status = gm_blob_pread(place.opened, place.file, out, size_bytes,
                               place.offset_bytes + offset_bytes, err);
    place_close(store, &place);
    return status;
}

enum gm_status gm_blob_store_reader(void *store, const struct gm_hash *root, uint64_t offset_bytes,
                                    void *out, uint64_t size_bytes, struct gm_error *err)
{
    return gm_blob_store_read(store, root, offset_bytes, out, size_bytes, err);
}
