#include "training/data/blob/blob_store.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/data/blob/blob_folder.h"
#include "training/data/blob/blob_store_impl.h"

char *gm_blob_file_name(char out[GM_BLOB_NAME_CHARS], const struct gm_hash *root,
                        const char *suffix)
{
    char hex[GM_HASH_HEX_SIZE];
    (void)snprintf(out, GM_BLOB_NAME_CHARS, "%s%s", gm_hash_hex(hex, root), suffix);
    return out;
}

char *gm_blob_entry_file(char out[GM_BLOB_NAME_CHARS], const struct gm_blob_entry *entry)
{
    const struct gm_blob_pack *pack = entry->pack;
    return gm_blob_file_name(out, pack != NULL ? &pack->name : &entry->root,
                             pack != NULL ? ".pack" : "");
}

static bool fits(const struct gm_blob_store *store, uint64_t size_bytes)
{
    uint64_t total;
    return gm_u64_add(store->used_bytes, size_bytes, &total) &&
           gm_u64_add(total, store->beside_bytes, &total) &&
           (store->quota_bytes == 0 || total <= store->quota_bytes);
}

enum gm_status gm_blob_reserve_locked(struct gm_blob_store *store, uint64_t size_bytes,
                                      struct gm_error *err)
{
    if (fits(store, size_bytes)) {
        store->used_bytes += size_bytes;
        return GM_OK;
    }
    char more[GM_TEXT_SIZE_CHARS], used[GM_TEXT_SIZE_CHARS], quota[GM_TEXT_SIZE_CHARS];
    return gm_error_set(err, GM_NO_SPACE, "%s: %s more do not fit: %s of the quota of %s are used",
                        store->folder, gm_text_from_size(more, size_bytes),
                        gm_text_from_size(used, store->used_bytes + store->beside_bytes),
                        gm_text_from_size(quota, store->quota_bytes));
}

enum gm_status gm_blob_pread(struct gm_file *opened, const char *name, void *out,
                             uint64_t size_bytes, uint64_t offset_bytes, struct gm_error *err)
{
    struct gm_error why;
    size_t got;
    const enum gm_status status =
        gm_file_read_at(opened, offset_bytes, out, (size_t)size_bytes, &got, &why);
    if (status == GM_OK)
        return got == size_bytes
                   ? GM_OK
                   : gm_error_set(err, GM_INVALID, "%s: shorter than it should be", name);
    if (gm_error_is_disk_damage(&why))
        return gm_error_set(err, GM_INVALID, "%s: damaged: the disk cannot read it", name);
    if (err != NULL)
        *err = why;
    return gm_error_reword(err, status, name, "cannot read");
}

/* ---- opening ---- */

void gm_blob_pieces_unlink(struct gm_blob_store *store, const struct gm_hash *root)
{
    char name[GM_BLOB_NAME_CHARS];
    gm_dir_file_discard(store->dir, gm_blob_file_name(name, root, ".have"));
    gm_dir_file_discard(store->dir, gm_blob_file_name(name, root, ".part"));
}

enum file_kind { FILE_WHOLE, FILE_PACK, FILE_PARTIAL };

/* "<hex>", "<hex>.pack" or "<hex>.part", a file: true. What writers left behind is removed here. */
static bool is_blob_file(struct gm_blob_store *store, const char *name, struct gm_hash *root,
                         enum file_kind *kind, uint64_t *size_bytes)
{
    char hex[GM_HASH_HEX_SIZE];
    (void)snprintf(hex, sizeof hex, "%.64s", name);
    if (strncmp(name, ".new-", 5) == 0)
        gm_dir_file_discard(store->dir, name);
    if (!gm_hash_from_hex(root, hex))
        return false;
    const char *suffix = name + 64;
    struct gm_file_info info;
    *kind = strcmp(suffix, ".part") == 0   ? FILE_PARTIAL
            : strcmp(suffix, ".pack") == 0 ? FILE_PACK
                                           : FILE_WHOLE;
    if (strcmp(suffix, ".have") == 0) { /* of no use without its bytes */
        char part[GM_BLOB_NAME_CHARS];
        gm_blob_file_name(part, root, ".part");
        if (gm_dir_file_info(store->dir, part, &info, NULL) == GM_NOT_FOUND)
            gm_dir_file_discard(store->dir, name);
        return false;
    }
    if ((*suffix != '\0' && *kind == FILE_WHOLE) ||
        gm_dir_file_info(store->dir, name, &info, NULL) != GM_OK || info.kind != GM_KIND_FILE)
        return false;
    *size_bytes = info.size_bytes;
    return *kind == FILE_PARTIAL || info.written_unix_s <= store->settled_unix_s;
}

static enum gm_status file_count(struct gm_blob_store *store, const char *name,
                                 struct gm_error *err)
{
    struct gm_hash root;
    enum file_kind kind;
    uint64_t size_bytes;
    if (!is_blob_file(store, name, &root, &kind, &size_bytes))
        return GM_OK;
    if (kind == FILE_PACK)
        return gm_blob_pack_count(store, &root, size_bytes, err);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, &root);
    if (entry != NULL && kind == FILE_PARTIAL) { /* a crash came between its name and their end */
        gm_blob_pieces_unlink(store, &root);
        return GM_OK;
    }
    if (entry != NULL && entry->partial) {
        gm_blob_pieces_unlink(store, &root);
        store->used_bytes -= entry->size_bytes;
    } else if (entry != NULL) { /* it lies in a pack, too */
        gm_blob_pack_settle(store, gm_blob_pack_leave(entry));
    } else {
        entry = gm_blob_table_add(&store->table, &root);
    }
    if (entry == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
    entry->size_bytes = size_bytes;
    entry->partial = kind == FILE_PARTIAL;
    gm_blob_table_synced(&store->table, entry, true); /* it survived */
    entry->serial = ++store->serial;
    store->used_bytes += size_bytes;
    return GM_OK;
}

static enum gm_status folder_count(struct gm_blob_store *store, struct gm_error *err)
{
    struct gm_names names;
    enum gm_status status = gm_dir_names(store->dir, &names, err);
    for (size_t i = 0; i < names.count && status == GM_OK; i++)
        status = file_count(store, names.names[i], err);
    gm_names_fini(&names);
    return status;
}

static enum gm_status store_open(const char *folder, uint64_t quota_bytes, uint64_t settled_unix_s,
                                 struct gm_blob_store **out, struct gm_error *err)
{
    *out = NULL;
    GM_TRY(gm_blob_folder_make(folder, err));
    struct gm_blob_store *store = gm_mem_new(1, sizeof *store);
    if (store == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    (void)pthread_mutex_init(&store->naming, NULL);
    (void)pthread_mutex_init(&store->lock, NULL);
    store->quota_bytes = quota_bytes;
    store->settled_unix_s = settled_unix_s;
    store->folder = gm_mem_copy_text(folder);
    enum gm_status status = store->folder != NULL
                                ? gm_dir_open(folder, &store->dir, err)
                                : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    if (status == GM_OK)
        status = folder_count(store, err);
    if (status != GM_OK) {
        gm_blob_store_close(store);
        return status;
    }
    *out = store;
    return GM_OK;
}

enum gm_status gm_blob_store_open(const char *folder, uint64_t quota_bytes,
                                  struct gm_blob_store **out, struct gm_error *err)
{
    return store_open(folder, quota_bytes, UINT64_MAX, out, err);
}

enum gm_status gm_blob_store_open_spared(const char *folder, uint64_t quota_bytes,
                                         uint64_t settled_unix_s, struct gm_blob_store **out,
                                         struct gm_error *err)
{
    GM_TRY(store_open(folder, quota_bytes, settled_unix_s, out, err));
    struct gm_blob_store *store = *out;
    for (size_t i = 0; i < store->table.bucket_count; i++) {
        for (struct gm_blob_entry *at = store->table.buckets[i]; at != NULL; at = at->next)
            gm_blob_entry_spare(store, at);
    }
    const enum gm_status status = gm_blob_store_rescan(store, NULL, err);
    if (status != GM_OK) {
        gm_blob_store_close(store);
        *out = NULL;
    }
    return status;
}

void gm_blob_store_close(struct gm_blob_store *store)
{
    if (store == NULL)
        return;
    gm_dir_close(&store->dir);
    gm_file_close(&store->recent.opened);
    gm_blob_table_clear(&store->table);
    for (size_t i = 0; i < GM_BLOB_PACK_BUCKETS; i++) {
        while (store->packs[i] != NULL) {
            struct gm_blob_pack *pack = store->packs[i];
            store->packs[i] = pack->next;
            gm_mem_free(pack);
        }
    }
    (void)pthread_mutex_destroy(&store->naming);
    (void)pthread_mutex_destroy(&store->lock);
    gm_mem_free(store->folder);
    gm_mem_free(store);
}

void gm_blob_store_mirror(struct gm_blob_store *store, const struct gm_blob_mirror *mirror)
{
    char name[GM_BLOB_NAME_CHARS];
    store->mirror = *mirror;
    for (size_t i = 0; i < store->table.bucket_count; i++) {
        for (struct gm_blob_entry *at = store->table.buckets[i]; at != NULL; at = at->next)
            gm_blob_table_synced(&store->table, at,
                                 mirror->has(mirror->ctx, gm_blob_entry_file(name, at)));
    }
}

bool gm_blob_store_mirrors(struct gm_blob_store *store, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&store->lock);
    const struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    const bool there = store->mirror.put != NULL && entry != NULL && !entry->partial &&
                       entry->pack == NULL && entry->synced;
    (void)pthread_mutex_unlock(&store->lock);
    return there;
}

/* ---- reading ---- */

bool gm_blob_store_has(struct gm_blob_store *store, const struct gm_hash *root,
                       uint64_t *size_bytes)
{
    (void)pthread_mutex_lock(&store->lock);
    const struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    bool whole = entry != NULL && !entry->partial;
    if (whole && size_bytes != NULL)
        *size_bytes = entry->size_bytes;
    (void)pthread_mutex_unlock(&store->lock);
    return whole;
}

/* ---- keeping ---- */

void gm_blob_file_remove(struct gm_blob_store *store, const char *name)
{
    gm_dir_file_discard(store->dir, name);
    if (store->mirror.gone != NULL)
        store->mirror.gone(store->mirror.ctx, name);
}

static void files_remove(struct gm_blob_store *store, const struct gm_blob_entry *entry)
{
    char name[GM_BLOB_NAME_CHARS];
    if (entry->partial)
        gm_blob_pieces_unlink(store, &entry->root);
    else
        gm_blob_file_remove(store, gm_blob_file_name(name, &entry->root, ""));
}

void gm_blob_entry_drop(struct gm_blob_store *store, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    if (entry == NULL || entry->holds > 0 || entry->open) {
        (void)pthread_mutex_unlock(&store->lock);
        return;
    }
    const struct gm_blob_entry gone = *entry;
    struct gm_blob_pack *pack = entry->pack == NULL ? NULL : gm_blob_pack_leave(entry);
    struct gm_file *opened = gm_blob_recent_forget(store, &gone.root);
    gm_blob_table_remove(&store->table, &gone.root);
    (void)pthread_mutex_unlock(&store->lock);
    gm_file_close(&opened);
    if (pack != NULL) {
        gm_blob_pack_settle(store, pack);
        return;
    }
    files_remove(store, &gone);
    (void)pthread_mutex_lock(&store->lock);
    store->used_bytes -= gone.size_bytes;
    (void)pthread_mutex_unlock(&store->lock);
}

bool gm_blob_store_hold(struct gm_blob_store *store, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    if (entry != NULL)
        entry->holds++;
    (void)pthread_mutex_unlock(&store->lock);
    return entry != NULL;
}

void gm_blob_store_release(struct gm_blob_store *store, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    assert(entry != NULL && entry->holds > 0);
    entry->holds--;
    const bool last = entry->holds == 0 && !entry->open;
    (void)pthread_mutex_unlock(&store->lock);
    if (!last)
        return;
    (void)pthread_mutex_lock(&store->naming);
    gm_blob_entry_drop(store, root);
    (void)pthread_mutex_unlock(&store->naming);
}

bool gm_blob_store_idle(struct gm_blob_store *store, struct gm_hash *root)
{
    const struct gm_blob_entry *entry = NULL;
    (void)pthread_mutex_lock(&store->lock);
    for (size_t i = 0; i < store->table.bucket_count && entry == NULL; i++) {
        entry = store->table.buckets[i];
        while (entry != NULL && (entry->holds > 0 || entry->open))
            entry = entry->next;
    }
    if (entry != NULL)
        *root = entry->root;
    (void)pthread_mutex_unlock(&store->lock);
    return entry != NULL;
}

void gm_blob_store_sweep(struct gm_blob_store *store)
{
    struct gm_hash root;
    (void)pthread_mutex_lock(&store->naming);
    while (gm_blob_store_idle(store, &root))
        gm_blob_entry_drop(store, &root);
    (void)pthread_mutex_unlock(&store->naming);
}

uint64_t gm_blob_store_used_bytes(struct gm_blob_store *store)
{
    (void)pthread_mutex_lock(&store->lock);
    uint64_t used_bytes = store->used_bytes;
    (void)pthread_mutex_unlock(&store->lock);
    return used_bytes;
}

bool gm_blob_store_count_beside(struct gm_blob_store *store, uint64_t size_bytes)
{
    (void)pthread_mutex_lock(&store->lock);
    store->beside_bytes = size_bytes;
    bool fit = fits(store, 0);
    (void)pthread_mutex_unlock(&store->lock);
    return fit;
}

void gm_blob_store_quota_set(struct gm_blob_store *store, uint64_t quota_bytes)
{
    store->quota_bytes = quota_bytes;
}

uint64_t gm_blob_store_quota_bytes(const struct gm_blob_store *store)
{
    return store->quota_bytes;
}
