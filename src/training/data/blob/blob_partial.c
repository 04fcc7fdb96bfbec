/* A blob that arrives in pieces. "<hex>.part" has the blob's full size from the start; "<hex>.have"
   has one byte per piece, 1 when it was written. Neither is synced on the way: a later process
   checks every piece that claims to be there. */
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/data/blob/blob_store_impl.h"

struct gm_blob_partial {
    struct gm_blob_store *store;
    struct gm_hash root;
    uint64_t size_bytes;
    uint64_t piece_count;
    struct gm_hash *values; /* NULL for one piece or none */
    struct gm_file *part_file;
    struct gm_file *have_file;
    pthread_mutex_t lock; /* over what follows */
    uint8_t *have;        /* piece_count, 0 or 1 */
};

static void partial_free(struct gm_blob_partial *partial)
{
    gm_file_close(&partial->part_file);
    gm_file_close(&partial->have_file);
    (void)pthread_mutex_destroy(&partial->lock);
    gm_mem_free(partial->values);
    gm_mem_free(partial->have);
    gm_mem_free(partial);
}

/* Takes room for a new entry; one that is there may have been started with another size, by a
   sender whose claims did not hold. The lock is held. */
static enum gm_status size_reserve(struct gm_blob_store *store, struct gm_blob_entry *entry,
                                   uint64_t size_bytes, struct gm_error *err)
{
    uint64_t old_bytes = entry == NULL ? 0 : entry->size_bytes;
    store->used_bytes -= old_bytes;
    enum gm_status status = gm_blob_reserve_locked(store, size_bytes, err);
    if (status != GM_OK)
        store->used_bytes += old_bytes;
    else if (entry != NULL)
        entry->size_bytes = size_bytes;
    return status;
}

/* Finds or makes the entry, marks it open and holds it. *doubtful: what claims to be there was not
   checked by this process, or as a blob of another size. `naming` is held. */
static enum gm_status entry_claim(struct gm_blob_partial *partial, bool *doubtful,
                                  struct gm_error *err)
{
    struct gm_blob_store *store = partial->store;
    char name[GM_BLOB_NAME_CHARS];
    gm_blob_file_name(name, &partial->root, "");
    enum gm_status status = GM_OK;
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, &partial->root);
    *doubtful = entry == NULL || !entry->checked || entry->size_bytes != partial->size_bytes;
    if (entry != NULL && !entry->partial)
        status = gm_error_set(err, GM_EXISTS, "blob %s is here already", name);
    else if (entry != NULL && entry->open)
        status = gm_error_set(err, GM_BUSY, "blob %s is being received", name);
    else
        status = size_reserve(store, entry, partial->size_bytes, err);
    if (status == GM_OK && entry == NULL) {
        entry = gm_blob_table_add(&store->table, &partial->root);
        if (entry == NULL) {
            store->used_bytes -= partial->size_bytes;
            status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
        } else {
            entry->size_bytes = partial->size_bytes;
            entry->partial = true;
        }
    }
    if (status == GM_OK) {
        entry->open = true;
        entry->checked = false;
        entry->holds++;
    }
    (void)pthread_mutex_unlock(&store->lock);
    return status;
}

/* Undoes entry_claim; an entry that nobody holds goes with its files. */
static void entry_unclaim(struct gm_blob_partial *partial)
{
    struct gm_blob_store *store = partial->store;
    (void)pthread_mutex_lock(&store->naming);
    (void)pthread_mutex_lock(&store->lock);
    gm_blob_table_find(&store->table, &partial->root)->open = false;
    (void)pthread_mutex_unlock(&store->lock);
    (void)pthread_mutex_unlock(&store->naming);
    gm_blob_store_release(store, &partial->root);
}

static enum gm_status file_open(struct gm_blob_partial *partial, const char *suffix,
                                uint64_t size_bytes, struct gm_file **file, struct gm_error *err)
{
    char name[GM_BLOB_NAME_CHARS];
    GM_TRY(gm_dir_file_open(partial->store->dir, gm_blob_file_name(name, &partial->root, suffix),
                            GM_FILE_READ | GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_NO_FOLLOW, file,
                            err));
    return gm_error_reword(err, gm_file_resize(*file, size_bytes, err), name,
                           "cannot set the size of");
}

static enum gm_status file_write(struct gm_file *file, const char *name, const void *data,
                                 size_t size_bytes, uint64_t offset_bytes, struct gm_error *err)
{
    return gm_error_reword(err, gm_file_write_at(file, offset_bytes, data, size_bytes, err), name,
                           "cannot write");
}

/* Believes no piece that does not check out, and says so in the file of pieces. */
static enum gm_status pieces_check(struct gm_blob_partial *partial, struct gm_error *err)
{
    const uint8_t no = 0;
    uint8_t *piece = gm_mem_new(1, GM_BLOB_PIECE_BYTES);
    if (piece == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", partial->store->folder);
    char name[GM_BLOB_NAME_CHARS];
    gm_blob_file_name(name, &partial->root, ".part");
    enum gm_status status = GM_OK;
    for (uint64_t i = 0; i < partial->piece_count && status == GM_OK; i++) {
        struct gm_bytes bytes = {piece, gm_blob_piece_bytes(partial->size_bytes, i)};
        if (partial->have[i] == 0)
            continue;
        status = gm_blob_pread(partial->part_file, name, piece, bytes.size_bytes,
                               i * GM_BLOB_PIECE_BYTES, err);
        if (status == GM_OK && gm_blob_piece_check(&partial->root, partial->size_bytes,
                                                   partial->values, i, bytes, NULL) != GM_OK) {
            partial->have[i] = 0;
            status = file_write(partial->have_file, name, &no, 1, i, err);
        }
    }
    gm_mem_free(piece);
    return status;
}

static enum gm_status files_open(struct gm_blob_partial *partial, struct gm_error *err)
{
    char name[GM_BLOB_NAME_CHARS];
    GM_TRY(file_open(partial, ".part", partial->size_bytes, &partial->part_file, err));
    GM_TRY(file_open(partial, ".have", partial->piece_count, &partial->have_file, err));
    return gm_blob_pread(partial->have_file, gm_blob_file_name(name, &partial->root, ".have"),
                         partial->have, partial->piece_count, 0, err);
}

static enum gm_status partial_begin(struct gm_blob_partial *partial, const struct gm_hash *values,
                                    uint64_t count, struct gm_error *err)
{
    struct gm_blob_store *store = partial->store;
    partial->have = gm_mem_new(partial->piece_count, 1);
    if (count > 0)
        partial->values = gm_mem_new(count, sizeof *values);
    if (partial->have == NULL || (count > 0 && partial->values == NULL))
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
    if (count > 0)
        memcpy(partial->values, values, count * sizeof *values);
    bool doubtful = false;
    (void)pthread_mutex_lock(&store->naming);
    enum gm_status status = entry_claim(partial, &doubtful, err);
    const bool claimed = status == GM_OK;
    if (claimed)
        status = files_open(partial, err);
    (void)pthread_mutex_unlock(&store->naming);
    if (status == GM_OK && doubtful)
        status = pieces_check(partial, err);
    if (claimed && status != GM_OK)
        entry_unclaim(partial);
    return status;
}

enum gm_status gm_blob_partial_open(struct gm_blob_store *store, const struct gm_hash *root,
                                    uint64_t size_bytes, const struct gm_hash *values,
                                    uint64_t count, struct gm_blob_partial **out,
                                    struct gm_error *err)
{
    *out = NULL;
    GM_TRY(gm_blob_list_check(root, size_bytes, values, count, err));
    /* A blob without pieces is checked by none. */
    struct gm_hash nothing = gm_blake3(NULL, 0);
    if (size_bytes == 0 && !gm_hash_equal(root, &nothing))
        return gm_error_set(err, GM_UNTRUSTED, "an empty blob does not have this hash");
    struct gm_blob_partial *partial = gm_mem_new(1, sizeof *partial);
    if (partial == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
    *partial = (struct gm_blob_partial){.store = store,
                                        .root = *root,
                                        .size_bytes = size_bytes,
                                        .piece_count = gm_blob_piece_count(size_bytes)};
    (void)pthread_mutex_init(&partial->lock, NULL);
    enum gm_status status = partial_begin(partial, values, count, err);
    if (status != GM_OK) {
        partial_free(partial);
        return status;
    }
    *out = partial;
    return GM_OK;
}

uint64_t gm_blob_partial_missing(struct gm_blob_partial *partial, uint64_t from)
{
    uint64_t i = from;
    (void)pthread_mutex_lock(&partial->lock);
    while (i < partial->piece_count && partial->have[i] != 0)
        i++;
    (void)pthread_mutex_unlock(&partial->lock);
    return i < partial->piece_count ? i : UINT64_MAX;
}

enum gm_status gm_blob_partial_room_check(struct gm_blob_partial *partial, struct gm_error *err)
{
    uint64_t needed_bytes = 0;
    for (uint64_t i = 0; (i = gm_blob_partial_missing(partial, i)) != UINT64_MAX; i++)
        needed_bytes += gm_blob_piece_bytes(partial->size_bytes, i);
    return gm_file_room_check(partial->part_file, partial->store->folder, needed_bytes, err);
}

enum gm_status gm_blob_partial_put(struct gm_blob_partial *partial, uint64_t index,
                                   struct gm_bytes piece, struct gm_error *err)
{
    GM_TRY(gm_blob_piece_check(&partial->root, partial->size_bytes, partial->values, index, piece,
                               err));
    const uint8_t yes = 1;
    const char *folder = partial->store->folder;
    GM_TRY(file_write(partial->part_file, folder, piece.data, piece.size_bytes,
                      index * GM_BLOB_PIECE_BYTES, err));
    GM_TRY(file_write(partial->have_file, folder, &yes, 1, index, err));
    gm_file_write_ahead(partial->part_file);
    (void)pthread_mutex_lock(&partial->lock);
    partial->have[index] = 1;
    (void)pthread_mutex_unlock(&partial->lock);
    return GM_OK;
}

/* Gives the whole blob its name. `naming` is held. */
static enum gm_status blob_name(const struct gm_blob_partial *partial, struct gm_error *err)
{
    char part[GM_BLOB_NAME_CHARS], whole[GM_BLOB_NAME_CHARS], have[GM_BLOB_NAME_CHARS];
    struct gm_dir *dir = partial->store->dir;
    GM_TRY(gm_dir_file_rename(dir, gm_blob_file_name(part, &partial->root, ".part"),
                              gm_blob_file_name(whole, &partial->root, ""), err));
    gm_dir_file_discard(dir, gm_blob_file_name(have, &partial->root, ".have"));
    return GM_OK;
}

enum gm_status gm_blob_partial_close(struct gm_blob_partial *partial, struct gm_error *err)
{
    struct gm_blob_store *store = partial->store;
    enum gm_status status = GM_OK;
    const bool whole = gm_blob_partial_missing(partial, 0) == UINT64_MAX;
    (void)pthread_mutex_lock(&store->naming);
    if (whole)
        status = blob_name(partial, err);
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, &partial->root);
    entry->open = false;
    entry->partial = !whole || status != GM_OK;
    entry->checked = entry->partial;
    if (!entry->partial) {
        gm_blob_table_synced(&store->table, entry, false);
        entry->serial = ++store->serial;
    }
    (void)pthread_mutex_unlock(&store->lock);
    gm_blob_entry_drop(store, &partial->root); /* if it was let go of while it was open */
    (void)pthread_mutex_unlock(&store->naming);
    partial_free(partial);
    return status;
}
