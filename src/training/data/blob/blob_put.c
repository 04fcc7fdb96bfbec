#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/data/blob/blob_store_impl.h"

struct gm_blob_writer {
    struct gm_blob_store *store;
    struct gm_blake3 hasher;
    uint64_t size_bytes;
    struct gm_file *file;
    char *path; /* of the temporary file */
};

enum gm_status gm_blob_writer_new(struct gm_blob_store *store, struct gm_blob_writer **out,
                                  struct gm_error *err)
{
    *out = NULL;
    struct gm_blob_writer *writer = gm_mem_new(1, sizeof *writer);
    char *path = gm_path_join(store->folder, ".new-XXXXXX");
    if (writer == NULL || path == NULL) {
        gm_mem_free(writer);
        gm_mem_free(path);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
    }
    writer->store = store;
    writer->path = path;
    gm_blake3_init(&writer->hasher);
    const enum gm_status status = gm_file_open_unique(path, store->folder, &writer->file, err);
    if (status != GM_OK) {
        gm_mem_free(path);
        gm_mem_free(writer);
        return gm_error_reword(err, status, store->folder, "cannot create a file in it");
    }
    *out = writer;
    return GM_OK;
}

void gm_blob_store_cancel_on(struct gm_blob_store *store, const atomic_bool *cancelled)
{
    store->cancelled = cancelled;
}

const atomic_bool *gm_blob_store_cancelled(const struct gm_blob_store *store)
{
    return store->cancelled;
}

enum gm_status gm_blob_writer_write(struct gm_blob_writer *writer, const void *data,
                                    uint64_t size_bytes, struct gm_error *err)
{
    struct gm_blob_store *store = writer->store;
    if (store->cancelled != NULL && atomic_load(store->cancelled))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    (void)pthread_mutex_lock(&store->lock);
    enum gm_status status = gm_blob_reserve_locked(store, size_bytes, err);
    (void)pthread_mutex_unlock(&store->lock);
    if (status != GM_OK)
        return status;
    uint64_t offset_bytes = writer->size_bytes;
    writer->size_bytes += size_bytes; /* reserved from now on, written or not */
    GM_TRY(gm_file_write_at(writer->file, offset_bytes, data, (size_t)size_bytes, err));
    gm_blake3_update(&writer->hasher, data, (size_t)size_bytes);
    return GM_OK;
}

/* Whether the blob has to be given this file: it is not here yet. GM_BUSY: its pieces arrive.
   `naming` is held. */
static enum gm_status blob_look(struct gm_blob_store *store, const struct gm_hash *root,
                                bool *wanted, bool *pieces)
{
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    const bool open = entry != NULL && entry->open;
    *pieces = entry != NULL && entry->partial;
    *wanted = entry == NULL || entry->partial;
    if (!*wanted)
        entry->holds++;
    (void)pthread_mutex_unlock(&store->lock);
    return open ? GM_BUSY : GM_OK;
}

/* The file has the blob's name: so say the books. False: there is no memory for them. */
static bool blob_enter(struct gm_blob_writer *writer, const struct gm_hash *root)
{
    struct gm_blob_store *store = writer->store;
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    if (entry == NULL)
        entry = gm_blob_table_add(&store->table, root);
    if (entry != NULL) {
        store->used_bytes -= entry->size_bytes; /* of pieces that are not needed any more */
        entry->size_bytes = writer->size_bytes;
        entry->partial = false;
        gm_blob_table_synced(&store->table, entry, false);
        entry->serial = ++store->serial;
        entry->holds++;
        writer->size_bytes = 0; /* the entry accounts for it */
    }
    (void)pthread_mutex_unlock(&store->lock);
    return entry != NULL;
}

/* Renames the file to its name, or leaves it when that blob is here already. `naming` is held. */
static enum gm_status blob_name(struct gm_blob_writer *writer, const struct gm_hash *root,
                                struct gm_error *err)
{
    struct gm_blob_store *store = writer->store;
    char name[GM_BLOB_NAME_CHARS];
    const char *temporary = gm_path_name(writer->path);
    bool wanted, pieces;
    gm_blob_file_name(name, root, "");
    if (blob_look(store, root, &wanted, &pieces) != GM_OK)
        return gm_error_set(err, GM_BUSY, "blob %s is being received", name);
    if (!wanted)
        return GM_OK;
    GM_TRY(gm_dir_file_rename(store->dir, temporary, name, err));
    writer->path[0] = '\0'; /* it has its name: nothing to remove */
    if (!blob_enter(writer, root)) {
        gm_dir_file_discard(store->dir, name);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
    }
    if (pieces)
        gm_blob_pieces_unlink(store, root);
    return GM_OK;
}

enum gm_status gm_blob_writer_commit(struct gm_blob_writer *writer, struct gm_hash *root,
                                     struct gm_error *err)
{
    *root = gm_blake3_final(&writer->hasher);
    (void)pthread_mutex_lock(&writer->store->naming);
    enum gm_status status = blob_name(writer, root, err);
    (void)pthread_mutex_unlock(&writer->store->naming);
    gm_blob_writer_discard(writer);
    return status;
}

void gm_blob_writer_discard(struct gm_blob_writer *writer)
{
    if (writer == NULL)
        return;
    gm_file_close(&writer->file);
    if (writer->path[0] != '\0')
        gm_path_discard(writer->path);
    (void)pthread_mutex_lock(&writer->store->lock);
    writer->store->used_bytes -= writer->size_bytes;
    (void)pthread_mutex_unlock(&writer->store->lock);
    gm_mem_free(writer->path);
    gm_mem_free(writer);
}

enum gm_status gm_blob_store_put(struct gm_blob_store *store, struct gm_bytes bytes,
                                 struct gm_hash *root, struct gm_error *err)
{
    struct gm_blob_writer *writer;
    GM_TRY(gm_blob_writer_new(store, &writer, err));
    enum gm_status status = gm_blob_writer_write(writer, bytes.data, bytes.size_bytes, err);
    if (status != GM_OK) {
        gm_blob_writer_discard(writer);
        return status;
    }
    return gm_blob_writer_commit(writer, root, err);
}
