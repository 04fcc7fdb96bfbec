/* Files that somebody else puts into the folder. Unlike the store's own they may be half written,
   so each counts only once its bytes have the hash that names it. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "data/blob/blob_store_impl.h"
#include "trust/blake3/blake3.h"

enum { READ_BYTES = 1 << 20 };

struct scan {
    struct gm_blob_store *store;
    const atomic_bool *stop;
    uint8_t *room; /* READ_BYTES */
    struct gm_error *err;
};

/* ---- sparing ---- */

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

static bool range_has_hash(const struct scan *scan, int fd, uint64_t offset_bytes,
                           uint64_t size_bytes, const struct gm_hash *root, bool *wrong)
{
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    for (uint64_t at = 0; at < size_bytes; at += READ_BYTES) {
        const size_t size = size_bytes - at < READ_BYTES ? (size_t)(size_bytes - at) : READ_BYTES;
        if (is_stopped(scan) ||
            gm_blob_pread(fd, "", scan->room, size, offset_bytes + at, NULL) != GM_OK)
            return false;
        gm_blake3_update(&hasher, scan->room, size);
    }
    const struct gm_hash found = gm_blake3_final(&hasher);
    *wrong = !gm_hash_equal(&found, root);
    return !*wrong;
}

static bool pack_has_hashes(const struct scan *scan, int fd, struct gm_bytes list, bool *wrong)
{
    uint64_t offset_bytes = list.size_bytes;
    for (size_t at = GM_BLOB_PACK_HEAD_BYTES; at < list.size_bytes; at += GM_BLOB_PACK_ITEM_BYTES) {
        struct gm_hash root;
        memcpy(root.bytes, list.data + at, GM_HASH_SIZE);
        const uint64_t size_bytes = gm_load_u64(list.data + at + GM_HASH_SIZE);
        if (!range_has_hash(scan, fd, offset_bytes, size_bytes, &root, wrong))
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

/* `naming` is held, and the blob is not known. */
static void whole_enter(struct gm_blob_store *store, const struct gm_hash *root,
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

/* `naming` is held, and the pack is not known. A blob that is being uploaded is left to that. */
static void pack_enter(struct gm_blob_store *store, const struct gm_hash *name, uint64_t size_bytes,
                       struct gm_bytes list)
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

/* Differs once the file has been written to or replaced. */
static uint64_t stamp_of(const struct stat *info)
{
    const uint64_t facts[] = {info->st_ino, (uint64_t)info->st_size, (uint64_t)info->st_ctim.tv_sec,
                              (uint64_t)info->st_ctim.tv_nsec};
    return gm_load_u64(gm_blake3(facts, sizeof facts).bytes);
}

static void file_adopt(const struct scan *scan, int fd, const char *file,
                       const struct gm_hash *name, bool pack)
{
    struct gm_blob_store *store = scan->store;
    uint64_t *rejected = &store->rejected[name->bytes[0]];
    struct stat info, named;
    struct gm_buf list;
    bool wrong = false;
    if (fstat(fd, &info) != 0 || !S_ISREG(info.st_mode) || *rejected == stamp_of(&info))
        return;
    const uint64_t size_bytes = (uint64_t)info.st_size;
    gm_buf_init(&list, SIZE_MAX);
    const bool right = pack ? gm_blob_pack_list(fd, name, size_bytes, &list) &&
                                  pack_has_hashes(scan, fd, gm_buf_view(&list), &wrong)
                            : range_has_hash(scan, fd, 0, size_bytes, name, &wrong);
    if (wrong)
        *rejected = stamp_of(&info);
    /* The store may have written or removed a file of this name meanwhile. */
    (void)pthread_mutex_lock(&store->naming);
    if (right && !is_known(store, name, pack) &&
        fstatat(store->folder_fd, file, &named, AT_SYMLINK_NOFOLLOW) == 0 &&
        named.st_ino == info.st_ino) {
        if (pack)
            pack_enter(store, name, size_bytes, gm_buf_view(&list));
        else
            whole_enter(store, name, size_bytes);
    }
    (void)pthread_mutex_unlock(&store->naming);
    gm_buf_fini(&list);
}

/* What cannot be read now is tried again by the next scan. */
static enum gm_status file_look(const struct scan *scan, const char *file)
{
    char hex[GM_HASH_HEX_SIZE];
    struct gm_hash name;
    (void)snprintf(hex, sizeof hex, "%.64s", file);
    if (!gm_hash_from_hex(&name, hex))
        return GM_OK;
    const bool pack = strcmp(file + 64, ".pack") == 0;
    if ((!pack && file[64] != '\0') || is_known(scan->store, &name, pack))
        return GM_OK;
    const int fd =
        openat(scan->store->folder_fd, file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return errno == ENOENT ? GM_OK : gm_error_errno(scan->err, errno, file, "cannot open");
    file_adopt(scan, fd, file, &name, pack);
    (void)close(fd);
    return GM_OK;
}

/* ---- the folder ---- */

/* Visits all files even if some fail. */
static enum gm_status folder_each(const struct scan *scan,
                                  enum gm_status (*visit)(const struct scan *, const char *))
{
    const int fd = openat(scan->store->folder_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    enum gm_status status = GM_OK;
    if (folder == NULL) {
        status = gm_error_errno(scan->err, errno, scan->store->folder, "cannot list");
        if (fd >= 0)
            (void)close(fd);
        return status;
    }
    for (const struct dirent *at = readdir(folder); at != NULL && !is_stopped(scan);
         at = readdir(folder)) {
        const enum gm_status own = at->d_name[0] == '.' ? GM_OK : visit(scan, at->d_name);
        status = own != GM_OK ? own : status;
    }
    (void)closedir(folder);
    return status;
}

static enum gm_status file_copy(const struct scan *scan, int fd, uint64_t size_bytes,
                                const char *path)
{
    struct gm_file_writer writer;
    GM_TRY(gm_file_writer_open(&writer, path, 0600, scan->err));
    for (uint64_t at = 0; at < size_bytes; at += READ_BYTES) {
        const size_t size = size_bytes - at < READ_BYTES ? (size_t)(size_bytes - at) : READ_BYTES;
        enum gm_status status = gm_blob_pread(fd, path, scan->room, size, at, scan->err);
        if (status == GM_OK)
            status = gm_file_writer_write(&writer, scan->room, size, scan->err);
        if (status != GM_OK) {
            gm_file_writer_discard(&writer);
            return status;
        }
    }
    return gm_file_writer_commit(&writer, scan->err);
}

/* Copies a file of the former folder to the one that has its path now, unless it is there. */
static enum gm_status file_carry(const struct scan *scan, const char *file)
{
    struct stat info, there;
    enum gm_status status = GM_OK;
    if (fstatat(scan->store->folder_fd, file, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(info.st_mode))
        return GM_OK;
    char *path = gm_path_join(scan->store->folder, file);
    if (path == NULL)
        return gm_error_set(scan->err, GM_NO_MEMORY, "not enough memory");
    if (stat(path, &there) != 0 || there.st_size < info.st_size) {
        const int fd = openat(scan->store->folder_fd, file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        status = fd < 0 ? gm_error_errno(scan->err, errno, file, "cannot open")
                        : file_copy(scan, fd, (uint64_t)info.st_size, path);
        if (fd >= 0)
            (void)close(fd);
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

/* The descriptor still names the old folder after another was mounted or moved to its path. An
   open partial writes to the old one, so the change waits until there is none. */
static enum gm_status folder_follow(const struct scan *scan)
{
    struct gm_blob_store *store = scan->store;
    struct stat old, now;
    enum gm_status status = GM_OK;
    const int fd = open(store->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return gm_error_errno(scan->err, errno, store->folder, "cannot open");
    (void)pthread_mutex_lock(&store->naming);
    if (fstat(fd, &now) == 0 && fstat(store->folder_fd, &old) == 0 &&
        (now.st_dev != old.st_dev || now.st_ino != old.st_ino) && !is_receiving(store)) {
        status = old.st_nlink == 0 ? GM_OK : folder_each(scan, file_carry);
        if (status == GM_OK && !is_stopped(scan) &&
            (dup2(fd, store->folder_fd) < 0 || fcntl(store->folder_fd, F_SETFD, FD_CLOEXEC) < 0))
            status = gm_error_errno(scan->err, errno, store->folder, "cannot open");
    }
    (void)pthread_mutex_unlock(&store->naming);
    (void)close(fd);
    return status;
}

enum gm_status gm_blob_store_rescan(struct gm_blob_store *store, const atomic_bool *stop,
                                    struct gm_error *err)
{
    const struct scan scan = {store, stop, gm_mem_new(READ_BYTES, 1), err};
    if (scan.room == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", store->folder);
    enum gm_status status = folder_follow(&scan);
    if (status == GM_OK)
        status = folder_each(&scan, file_look);
    gm_mem_free(scan.room);
    return status;
}
