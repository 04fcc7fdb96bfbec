/* Adds files to the blob store that another process has put into its folder. Unlike the store's own
   files they may be half written, so each is accepted only once its contents match the hash in its
   name. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/data/blob/blob_folder.h"
#include "training/data/blob/blob_store_impl.h"

enum { READ_BYTES = 1 << 20 };

struct scan {
    struct gm_blob_store *store;
    const atomic_bool *stop;
    uint8_t *room; /* a read buffer of READ_BYTES */
    struct gm_error *err;
};

/* ---- references that the store itself holds, to protect blobs from being swept ---- */

void gm_blob_entry_spare(struct gm_blob_store *store, struct gm_blob_entry *entry)
{
    entry->holds += !entry->spared;
    store->spared_count += !entry->spared;
    entry->spared = true;
}

void gm_blob_store_spare(struct gm_blob_store *store, const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    if (entry != NULL)
        gm_blob_entry_spare(store, entry);
    (void)pthread_mutex_unlock(&store->lock);
}

void gm_blob_store_unspare(struct gm_blob_store *store,
                           bool (*take)(void *ctx, const struct gm_hash *root), void *ctx)
{
    (void)pthread_mutex_lock(&store->lock);
    for (size_t i = 0; i < store->table.bucket_count && store->spared_count > 0; i++) {
        for (struct gm_blob_entry *at = store->table.buckets[i]; at != NULL; at = at->next) {
            if (!at->spared || (take != NULL && !take(ctx, &at->root)))
                continue;
            at->holds -= take == NULL;
            at->spared = false;
            store->spared_count--;
        }
    }
    (void)pthread_mutex_unlock(&store->lock);
}

/* ---- one file ---- */

static bool is_stopped(const struct scan *scan)
{
    return scan->stop != NULL && atomic_load(scan->stop);
}

static bool range_has_hash(const struct scan *scan, struct gm_file *opened, uint64_t offset_bytes,
                           uint64_t size_bytes, const struct gm_hash *root, bool *wrong)
{
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    for (uint64_t at = 0; at < size_bytes; at += READ_BYTES) {
        const size_t size = size_bytes - at < READ_BYTES ? (size_t)(size_bytes - at) : READ_BYTES;
        if (is_stopped(scan) ||
            gm_blob_pread(opened, "", scan->room, size, offset_bytes + at, NULL) != GM_OK)
            return false;
        gm_blake3_update(&hasher, scan->room, size);
    }
    const struct gm_hash found = gm_blake3_final(&hasher);
    *wrong = !gm_hash_equal(&found, root);
    return !*wrong;
}

static bool pack_has_hashes(const struct scan *scan, struct gm_file *opened, struct gm_bytes list,
                            bool *wrong)
{
    uint64_t offset_bytes = list.size_bytes;
    for (size_t at = GM_BLOB_PACK_HEAD_BYTES; at < list.size_bytes; at += GM_BLOB_PACK_ITEM_BYTES) {
        struct gm_hash root;
        memcpy(root.bytes, list.data + at, GM_HASH_SIZE);
        const uint64_t size_bytes = gm_load_u64(list.data + at + GM_HASH_SIZE);
        if (!range_has_hash(scan, opened, offset_bytes, size_bytes, &root, wrong))
            return false;
        offset_bytes += size_bytes;
    }
    return true;
}

static bool is_known(struct gm_blob_store *store, const struct gm_hash *name, bool pack)
{
    (void)pthread_mutex_lock(&store->lock);
    const struct gm_blob_entry *entry = gm_blob_table_find(&store->table, name);
    const bool known = pack ? gm_blob_pack_find(store, name) != NULL
                            : entry != NULL && (!entry->partial || entry->open);
    (void)pthread_mutex_unlock(&store->lock);
    return known;
}

/* Adds a verified file to the table as a complete blob. The caller holds store->naming, and has
   checked that the blob is new. */
static void complete_blob_register(struct gm_blob_store *store, const struct gm_hash *root,
                                   uint64_t size_bytes)
{
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_entry *entry = gm_blob_table_find(&store->table, root);
    const bool pieces = entry != NULL;
    if (entry == NULL)
        entry = gm_blob_table_add(&store->table, root);
    if (entry != NULL) {
        store->used_bytes += size_bytes - entry->size_bytes;
        entry->size_bytes = size_bytes;
        entry->partial = false;
        entry->serial = ++store->serial;
        gm_blob_table_synced(&store->table, entry, false);
        gm_blob_entry_spare(store, entry);
    }
    (void)pthread_mutex_unlock(&store->lock);
    if (pieces)
        gm_blob_pieces_unlink(store, root);
}

/* Adds a verified pack file and its blobs to the table, except blobs that are being uploaded. The
   caller holds store->naming, and has checked that the pack is new. */
static void pack_register(struct gm_blob_store *store, const struct gm_hash *name,
                          uint64_t size_bytes, struct gm_bytes list)
{
    uint64_t offset_bytes = list.size_bytes;
    (void)pthread_mutex_lock(&store->lock);
    struct gm_blob_pack *pack = gm_blob_pack_add(store, name, size_bytes);
    store->used_bytes += pack != NULL ? size_bytes : 0;
    store->serial++;
    (void)pthread_mutex_unlock(&store->lock);
    if (pack == NULL)
        return;
    for (size_t at = GM_BLOB_PACK_HEAD_BYTES; at < list.size_bytes; at += GM_BLOB_PACK_ITEM_BYTES) {
        struct gm_hash root;
        struct gm_blob_entry *entry;
        bool pieces;
        memcpy(root.bytes, list.data + at, GM_HASH_SIZE);
        const uint64_t bytes = gm_load_u64(list.data + at + GM_HASH_SIZE);
        (void)pthread_mutex_lock(&store->lock);
        if (gm_blob_pack_take(store, pack, &root, offset_bytes, bytes, &entry, &pieces) == GM_OK)
            gm_blob_entry_spare(store, entry);
        (void)pthread_mutex_unlock(&store->lock);
        if (pieces)
            gm_blob_pieces_unlink(store, &root);
        offset_bytes += bytes;
    }
    gm_blob_pack_settle(store, pack);
}

/* Returns a fingerprint of the file's metadata, which changes when the file is written or
   replaced. */
static uint64_t file_fingerprint(const struct gm_file_info *info)
{
    const uint64_t facts[] = {info->id.number, info->size_bytes, info->changed_ns};
    return gm_load_u64(gm_blake3(facts, sizeof facts).bytes);
}

static void file_verify_and_register(const struct scan *scan, struct gm_file *opened,
                                     const char *file, const struct gm_hash *name, bool pack)
{
    struct gm_blob_store *store = scan->store;
    uint64_t *rejected = &store->rejected[name->bytes[0]];
    struct gm_file_info info, named;
    struct gm_buf list;
    bool wrong = false;
    if (gm_file_info(opened, &info, NULL) != GM_OK || info.kind != GM_KIND_FILE ||
        *rejected == file_fingerprint(&info))
        return;
    const uint64_t size_bytes = info.size_bytes;
    gm_buf_init(&list, SIZE_MAX);
    const bool right = pack ? gm_blob_pack_list(opened, name, size_bytes, &list) &&
                                  pack_has_hashes(scan, opened, gm_buf_view(&list), &wrong)
                            : range_has_hash(scan, opened, 0, size_bytes, name, &wrong);
    if (wrong)
        *rejected = file_fingerprint(&info);
    /* The store may have written or removed a file of this name meanwhile. */
    (void)pthread_mutex_lock(&store->naming);
    if (right && !is_known(store, name, pack) &&
        gm_dir_file_info(store->dir, file, &named, NULL) == GM_OK &&
        named.id.number == info.id.number) {
        if (pack)
            pack_register(store, name, size_bytes, gm_buf_view(&list));
        else
            complete_blob_register(store, name, size_bytes);
    }
    (void)pthread_mutex_unlock(&store->naming);
    gm_buf_fini(&list);
}

/* Adopts the file if it is a blob or pack that the store does not know. An unreadable one is tried
   again by the next scan. */
static enum gm_status file_scan(const struct scan *scan, const char *file)
{
    char hex[GM_HASH_HEX_SIZE];
    struct gm_hash name;
    (void)snprintf(hex, sizeof hex, "%.64s", file);
    if (!gm_hash_from_hex(&name, hex))
        return GM_OK;
    const bool pack = strcmp(file + 64, ".pack") == 0;
    if ((!pack && file[64] != '\0') || is_known(scan->store, &name, pack))
        return GM_OK;
    struct gm_file *opened;
    struct gm_error why;
    const enum gm_status status = gm_dir_file_open(
        scan->store->dir, file, GM_FILE_READ | GM_FILE_NO_FOLLOW | GM_FILE_NO_WAIT, &opened, &why);
    if (status == GM_NOT_FOUND)
        return GM_OK;
    if (status == GM_OK)
        file_verify_and_register(scan, opened, file, &name, pack);
    else if (scan->err != NULL)
        *scan->err = why;
    gm_file_close(&opened);
    return status;
}

/* ---- the folder ---- */

/* Visits all files even if some fail. */
static enum gm_status folder_files_visit(const struct scan *scan,
                                         enum gm_status (*visit)(const struct scan *, const char *))
{
    struct gm_names names;
    enum gm_status status = gm_dir_names(scan->store->dir, &names, scan->err);
    for (size_t i = 0; i < names.count && !is_stopped(scan); i++) {
        const enum gm_status own = names.names[i][0] == '.' ? GM_OK : visit(scan, names.names[i]);
        status = own != GM_OK ? own : status;
    }
    gm_names_fini(&names);
    return status;
}

static enum gm_status file_copy(const struct scan *scan, struct gm_file *opened,
                                uint64_t size_bytes, const char *path)
{
    struct gm_file_writer writer;
    GM_TRY(gm_file_writer_open(&writer, path, 0600, scan->err));
    for (uint64_t at = 0; at < size_bytes; at += READ_BYTES) {
        const size_t size = size_bytes - at < READ_BYTES ? (size_t)(size_bytes - at) : READ_BYTES;
        enum gm_status status = gm_blob_pread(opened, path, scan->room, size, at, scan->err);
        if (status == GM_OK)
            status = gm_file_writer_write(&writer, scan->room, size, scan->err);
        if (status != GM_OK) {
            gm_file_writer_discard(&writer);
            return status;
        }
    }
    return gm_file_writer_commit(&writer, scan->err);
}

/* Copies a file from the store's old folder into the new one at the same path, unless it is already
   there. */
static enum gm_status file_migrate(const struct scan *scan, const char *file)
{
    struct gm_file_info info, there;
    enum gm_status status = GM_OK;
    if (gm_dir_file_info(scan->store->dir, file, &info, NULL) != GM_OK || info.kind != GM_KIND_FILE)
        return GM_OK;
    char *path = gm_path_join(scan->store->folder, file);
    if (path == NULL)
        return gm_error_set(scan->err, GM_NO_MEMORY, "not enough memory");
    if (gm_path_info(path, &there, NULL) != GM_OK || there.size_bytes < info.size_bytes) {
        struct gm_file *opened;
        status = gm_dir_file_open(scan->store->dir, file, GM_FILE_READ | GM_FILE_NO_FOLLOW, &opened,
                                  scan->err);
        if (status == GM_OK)
            status = file_copy(scan, opened, info.size_bytes, path);
        gm_file_close(&opened);
    }
    gm_mem_free(path);
    return status;
}

static bool is_receiving(struct gm_blob_store *store)
{
    bool open = false;
    (void)pthread_mutex_lock(&store->lock);
    for (size_t i = 0; i < store->table.bucket_count; i++) {
        for (const struct gm_blob_entry *at = store->table.buckets[i]; at != NULL; at = at->next)
            open = open || at->open;
    }
    (void)pthread_mutex_unlock(&store->lock);
    return open;
}

/* Switches the store to a new folder that has been mounted or moved to its path, since the open
   handle still refers to the old one. Uploads in progress write to the old folder, so the switch is
   left for a scan that finds none. */
static enum gm_status replaced_folder_switch(const struct scan *scan)
{
    struct gm_blob_store *store = scan->store;
    struct gm_file_info old, now;
    enum gm_status status = GM_OK;
    struct gm_dir *named;
    GM_TRY(gm_dir_open(store->folder, &named, scan->err));
    (void)pthread_mutex_lock(&store->naming);
    if (gm_dir_info(named, &now, NULL) == GM_OK && gm_dir_info(store->dir, &old, NULL) == GM_OK &&
        !gm_file_id_equal(now.id, old.id) && !is_receiving(store)) {
        status = old.name_count == 0 ? GM_OK : folder_files_visit(scan, file_migrate);
        if (status == GM_OK)
            status = gm_blob_folder_make(store->folder, scan->err);
        if (status == GM_OK && !is_stopped(scan))
            status = gm_dir_handle_retarget(store->dir, named, scan->err);
    }
    (void)pthread_mutex_unlock(&store->naming);
    gm_dir_close(&named);
    return status;
}

enum gm_status gm_blob_store_rescan(struct gm_blob_store *store, const atomic_bool *stop,
                                    struct gm_error *err)
{
    const struct scan scan = {store, stop, gm_mem_new(READ_BYTES, 1), err};
    if (scan.room == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
    enum gm_status status = replaced_folder_switch(&scan);
    if (status == GM_OK)
        status = folder_files_visit(&scan, file_scan);
    gm_mem_free(scan.room);
    return status;
}
