/* A backup is a folder laid out like a broker's, plus a note that says whose it is. The files are
   copied first, then the database that refers to them, and then unused files are deleted. So
   whenever a backup is interrupted, the database in it has all its files. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/own/own.h"
#include "roles/broker/server/backup/backup.h"
#include "roles/broker/server/backup/pool_files.h"
#include "roles/broker/server/backup/snapshot.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "training/data/blob/blob_folder.h"

/* These files, called notes, each hold one path and a newline. */
#define OF "backup-of"   /* This note in a backup names the broker's folder. */
#define AT "last-backup" /* This note in the broker's folder names its newest backup. */
/* A broker that runs with --log leaves this empty file in its folder. */
#define NEEDS_LOG "needs-log"

enum { NOTE_BYTES_MAX = 4096 };

/* ---- notes ---- */

static enum gm_status path_file_write(const char *folder, const char *name, const char *about,
                                      struct gm_error *err)
{
    char real[GM_PATH_MAX];
    GM_TRY(gm_path_resolve(about, real, err));
    char *path = gm_path_join(folder, name);
    if (path == NULL)
        return gm_error_no_memory(err);
    struct gm_buf text;
    gm_buf_init(&text, NOTE_BYTES_MAX);
    gm_buf_append(&text, real, strlen(real));
    gm_buf_append(&text, "\n", 1);
    const enum gm_status status = gm_file_write(path, 0600, gm_buf_view(&text), err);
    gm_buf_fini(&text);
    gm_mem_free(path);
    return status;
}

/* Reads the path in a note, or gives "" if there is no such note. */
static void path_file_read(const char *folder, const char *name, char out[static NOTE_BYTES_MAX])
{
    char *path = gm_path_join(folder, name);
    struct gm_buf text;
    gm_buf_init(&text, NOTE_BYTES_MAX - 1);
    out[0] = '\0';
    if (path != NULL && gm_file_read(path, &text, NULL) == GM_OK && text.size_bytes > 0) {
        memcpy(out, text.data, text.size_bytes);
        out[text.size_bytes] = '\0';
        out[strcspn(out, "\n")] = '\0';
    }
    gm_buf_fini(&text);
    gm_mem_free(path);
}

enum gm_status gm_broker_way_back(const char *folder, enum gm_status status, struct gm_error *err)
{
    char backup[NOTE_BYTES_MAX];
    char what[GM_ERROR_TEXT_SIZE];
    if (status != GM_INVALID || err == NULL)
        return status;
    (void)snprintf(what, sizeof what, "%s", err->text);
    const bool is_named =
        /* An error about the database's contents does not name the file, so its path is added. */
        strstr(what, folder) != NULL;
    path_file_read(folder, AT, backup);
    return gm_error_set(err, status,
                        "%s%s%.200s. gradmill broker restore %s %s restores the newest backup",
                        is_named ? "" : folder, is_named ? "" : "/state.db: ", what,
                        backup[0] == '\0' ? "BACKUP" : backup, folder);
}

/* ---- shared by backup and restore ---- */

/* Locks the target folder, so that no broker and no other backup writes there. */
static enum gm_status target_lock(const char *folder, struct gm_file **lock, struct gm_error *err)
{
    char *path = gm_path_join(folder, "state.db.lock");
    const enum gm_status status =
        path != NULL ? gm_file_lock(path, lock, err) : gm_error_set(err, GM_NO_MEMORY, "no memory");
    gm_mem_free(path);
    return status == GM_BUSY ? gm_error_set(err, status, "%s: in use by a broker", folder) : status;
}

static enum gm_status state_database_copy(struct gm_store *state, const char *folder,
                                          const atomic_bool *stop, struct gm_error *err)
{
    char *path = gm_path_join(folder, "state.db");
    const enum gm_status status =
        path != NULL ? gm_store_sqlite_copy(state, path, stop, err) : gm_error_no_memory(err);
    gm_mem_free(path);
    return status;
}

static char *log_path(const struct gm_backup *keep)
{
    return keep->log_folder != NULL ? gm_mem_copy_text(keep->log_folder)
                                    : gm_path_join(keep->folder, "log");
}

/* Without --log, the copy would lack the log's key and the newest part of the ledger. */
static enum gm_status log_expect(const struct gm_backup *keep, const char *from,
                                 struct gm_error *err)
{
    if (keep->log_folder != NULL ||
        !gm_path_exists(gm_path_make((char[GM_PATH_MAX]){0}, from, NEEDS_LOG)))
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "%s: this broker ran with --log, so name that folder here too", from);
}

/* ---- backup ---- */

static enum gm_status backup_folder_claim(const struct gm_backup *keep, struct gm_error *err)
{
    char owner[NOTE_BYTES_MAX], real[GM_PATH_MAX];
    GM_TRY(gm_error_reword(err, gm_path_resolve(keep->folder, real, err), keep->folder,
                           "cannot open"));
    path_file_read(keep->backup, OF, owner);
    enum gm_status status = GM_OK;
    if (owner[0] != '\0' && strcmp(owner, real) != 0)
        status = gm_error_set(err, GM_EXISTS, "%s: holds the backup of %s: name another folder",
                              keep->backup, owner);
    else if (owner[0] == '\0' && !gm_link_tree_is_empty(keep->backup))
        status = gm_error_set(err, GM_EXISTS,
                              "%s: not empty, and not a backup: name another folder", keep->backup);
    else if (owner[0] == '\0' && (status = gm_dir_make(keep->backup, 0700, err)) == GM_OK)
        status = path_file_write(keep->backup, OF, keep->folder, err);
    return status == GM_OK ? gm_blob_folder_make(keep->backup, err) : status;
}

static enum gm_status log_checkpoint_copy(struct gm_link_tree *tree, const char *from,
                                          const char *to, struct gm_error *err)
{
    char *there = gm_path_join(from, "log/public");
    char *here = gm_path_join(to, "log/public");
    enum gm_status status = there == NULL || here == NULL ? gm_error_no_memory(err) : GM_OK;
    if (status == GM_OK && gm_path_exists(there))
        status = gm_link_tree_file_copy(tree, there, here, "checkpoint", err);
    gm_mem_free(there);
    gm_mem_free(here);
    return status;
}

static enum gm_status snapshot_copy(const struct gm_snapshot *still, struct gm_backup *keep,
                                    struct gm_error *err)
{
    static const char *const parts[] = {"blobs", "fraud", "log"};
    struct gm_link_tree tree = {.stop = keep->stop}, mark = {.stop = NULL};
    GM_TRY(gm_link_tree_path_add(&mark, keep->folder, keep->backup, NEEDS_LOG, err));
    gm_link_tree_prune(keep->folder, keep->backup, NEEDS_LOG);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        GM_TRY(gm_link_tree_path_add(&tree, still->folder, keep->backup, parts[i], err));
    GM_TRY(state_database_copy(still->state, keep->backup, keep->stop, err));
    GM_TRY(log_checkpoint_copy(&tree, still->folder, keep->backup, err));
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        gm_link_tree_prune(still->folder, keep->backup, parts[i]);
    keep->file_count = tree.file_count;
    keep->size_bytes = tree.size_bytes;
    return path_file_write(keep->folder, AT, keep->backup, err);
}

enum gm_status gm_broker_backup(struct gm_backup *keep, struct gm_error *err)
{
    struct gm_snapshot still;
    struct gm_file *lock = NULL;
    GM_TRY(log_expect(keep, keep->folder, err));
    char *log = log_path(keep);
    enum gm_status status = log == NULL ? gm_error_no_memory(err) : backup_folder_claim(keep, err);
    if (status == GM_OK)
        status = target_lock(keep->backup, &lock, err);
    if (status == GM_OK)
        status = gm_pool_files_check(keep->folder, keep->backup, err);
    if (status == GM_OK)
        status = gm_snapshot_take(&still, keep->folder, log, keep->stop, err);
    if (status == GM_OK) {
        status = snapshot_copy(&still, keep, err);
        gm_snapshot_drop(&still);
    }
    /* The state is saved even where the keys cannot be. */
    if (status == GM_OK)
        status = gm_pool_files_copy(keep->folder, keep->backup, true, err);
    gm_file_close(&lock);
    gm_mem_free(log);
    return status;
}

/* ---- restore ---- */

static enum gm_status move_if_there(const char *from, const char *to, struct gm_error *err)
{
    struct gm_error why;
    const enum gm_status status = gm_path_rename(from, to, &why);
    if (status == GM_OK || status == GM_NOT_FOUND)
        return GM_OK;
    if (err != NULL)
        *err = why;
    return gm_error_reword(err, status, from, "cannot move");
}

/* Renames a damaged state.db, along with SQLite's -shm and -wal files, to make room for the
   restored one. */
static enum gm_status damaged_state_move(const char *folder, struct gm_error *err)
{
    static const char *const ends[] = {"-shm", "-wal", ""};
    char from[] = "state.db-wal";
    char to[] = "state.db.damaged-wal";
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < sizeof ends / sizeof *ends && status == GM_OK; i++) {
        (void)snprintf(from, sizeof from, "state.db%s", ends[i]);
        (void)snprintf(to, sizeof to, "state.db.damaged%s", ends[i]);
        char *old = gm_path_join(folder, from);
        char *new = gm_path_join(folder, to);
        status =
            old != NULL && new != NULL ? move_if_there(old, new, err) : gm_error_no_memory(err);
        gm_mem_free(old);
        gm_mem_free(new);
    }
    return status;
}

static enum gm_status target_check(const struct gm_backup *keep, struct gm_error *err)
{
    struct gm_broker_health health = {.first_is_enough = true};
    const enum gm_status status = gm_broker_check(keep->folder, keep->stop, &health, err);
    if (status == GM_NOT_FOUND)
        return GM_OK;
    GM_TRY(status);
    return health.damage_count > 0
               ? GM_OK
               : gm_error_set(err, GM_EXISTS,
                              "%s: its state is not damaged and was left alone. Move state.db away "
                              "to restore the backup anyway",
                              keep->folder);
}

/* Restores the transparency log unless it is there. Its key is copied last, so a log that has a key
   is complete. */
static enum gm_status log_restore(struct gm_link_tree *tree, const struct gm_backup *keep,
                                  struct gm_error *err)
{
    char *from = gm_path_join(keep->backup, "log");
    char *to = log_path(keep);
    char *key = to == NULL ? NULL : gm_path_join(to, "log.key");
    enum gm_status status = from == NULL || key == NULL ? gm_error_no_memory(err) : GM_OK;
    if (status == GM_OK && gm_path_exists(from) && !gm_path_exists(key)) {
        status = gm_dir_make(to, 0755, err);
        if (status == GM_OK)
            status = gm_link_tree_path_add(tree, from, to, "public", err);
        if (status == GM_OK)
            status = gm_link_tree_path_add(tree, from, to, "log.key", err);
    }
    gm_mem_free(from);
    gm_mem_free(to);
    gm_mem_free(key);
    return status;
}

static enum gm_status state_mark_restored(const char *folder, struct gm_error *err)
{
    struct gm_store *state = NULL;
    char *path = gm_path_join(folder, "state.db");
    enum gm_status status =
        path != NULL ? gm_store_sqlite_open(path, &state, err) : gm_error_no_memory(err);
    gm_mem_free(path);
    if (status == GM_OK)
        status = gm_broker_restore_marker_write(state, err);
    gm_store_close(state);
    return status;
}

static enum gm_status state_restore(struct gm_store *state, struct gm_backup *keep,
                                    struct gm_error *err)
{
    struct gm_link_tree tree = {.stop = keep->stop, .replaces = true};
    GM_TRY(gm_pool_files_copy(keep->backup, keep->folder, false, err));
    GM_TRY(damaged_state_move(keep->folder, err));
    GM_TRY(gm_link_tree_path_add(&tree, keep->backup, keep->folder, NEEDS_LOG, err));
    GM_TRY(gm_link_tree_path_add(&tree, keep->backup, keep->folder, "blobs", err));
    GM_TRY(gm_link_tree_path_add(&tree, keep->backup, keep->folder, "fraud", err));
    GM_TRY(log_restore(&tree, keep, err));
    keep->file_count = tree.file_count;
    keep->size_bytes = tree.size_bytes;
    GM_TRY(state_database_copy(state, keep->folder, keep->stop, err));
    return path_file_write(keep->folder, AT, keep->backup, err);
}

static void damage_error_set(void *ctx, const char *text)
{
    (void)gm_error_set(ctx, GM_INVALID, "%s", text);
}

/* Opens the backup's database and tests it, since the backup may be damaged too. */
static enum gm_status backup_open(const struct gm_backup *keep, struct gm_store **state,
                                  struct gm_error *err)
{
    struct gm_error fault = {.text = ""};
    char *path = gm_path_join(keep->backup, "state.db");
    if (path == NULL)
        return gm_error_no_memory(err);
    enum gm_status status = gm_store_sqlite_look(path, state, err);
    gm_mem_free(path);
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, status, "%s: not a complete backup: it has no state.db",
                            keep->backup);
    GM_TRY(status);
    status = gm_store_sqlite_test(*state, damage_error_set, &fault, err);
    if (status == GM_OK && fault.text[0] != '\0')
        status = gm_error_set(err, GM_INVALID, "%s: this backup is damaged, too: %s", keep->backup,
                              fault.text);
    if (status != GM_OK)
        gm_store_close(*state);
    return status;
}

enum gm_status gm_broker_restore(struct gm_backup *keep, struct gm_error *err)
{
    /* A damaged database can begin with anything, but its broker has left a lock beside it. */
    static const struct gm_own files[] = {{"state.db", .beside = "state.db.lock"},
                                          {"state.db", .beside = "fraud"},
                                          {"state.db.damaged", .beside = "state.db.lock"},
                                          {.name = NULL}};
    struct gm_store *state = NULL;
    struct gm_file *lock = NULL;
    GM_TRY(gm_own_check(keep->folder, files, NULL, err));
    GM_TRY(log_expect(keep, keep->backup, err));
    GM_TRY(backup_open(keep, &state, err));
    enum gm_status status = gm_dir_make(keep->folder, 0700, err);
    if (status == GM_OK)
        status = target_lock(keep->folder, &lock, err);
    if (status == GM_OK)
        status = gm_pool_files_check(keep->backup, keep->folder, err);
    if (status == GM_OK)
        status = target_check(keep, err);
    if (status == GM_OK)
        status = gm_blob_folder_make(keep->folder, err);
    if (status == GM_OK)
        status = state_restore(state, keep, err);
    gm_file_close(&lock);
    gm_store_close(state);
    /* This comes after the unlock, since opening the store takes the folder's lock itself. */
    return status == GM_OK ? state_mark_restored(keep->folder, err) : status;
}
