#include "roles/broker/server/backup/snapshot.h"

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/own/own.h"
#include "foundations/base/scratch.h"

/* Adds the transparency log to the snapshot. The checkpoint is copied first, because the entries
   that it signs never disappear. A partial tile file can be replaced by a fuller one meanwhile, so
   the linking repeats until no file was missed. */
static enum gm_status log_capture(const struct gm_snapshot *still, struct gm_link_tree *tree,
                                  const char *log_folder, struct gm_error *err)
{
    char *key = gm_path_join(log_folder, "log.key");
    char *from = gm_path_join(log_folder, "public");
    char *log = gm_path_join(still->folder, "log");
    char *to = log == NULL ? NULL : gm_path_join(log, "public");
    enum gm_status status = GM_OK;
    if (key == NULL || from == NULL || to == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", log_folder);
    else if (gm_path_exists(key)) { /* A broker that charges no price has no transparency log. */
        status = gm_dir_make(to, 0755, err);
        if (status == GM_OK)
            status = gm_link_tree_file_copy(tree, from, to, "checkpoint", err);
        for (tree->missed = true; status == GM_OK && tree->missed;) {
            tree->missed = false;
            status = gm_link_tree_path_add(tree, log_folder, log, "public", err);
        }
        if (status == GM_OK)
            status = gm_link_tree_path_add(tree, log_folder, log, "log.key", err);
    }
    gm_mem_free(key);
    gm_mem_free(from);
    gm_mem_free(log);
    gm_mem_free(to);
    return status;
}

/* Adds the database and the files that it names to the snapshot. Most blobs are linked before the
   database is locked, so that the running broker waits only briefly. */
static enum gm_status database_capture(struct gm_snapshot *still, struct gm_link_tree *tree,
                                       const char *folder, const char *path, struct gm_error *err)
{
    struct gm_store *pause;
    GM_TRY(gm_link_tree_path_add(tree, folder, still->folder, "blobs", err));
    GM_TRY(gm_store_sqlite_pause(path, &pause, err));
    enum gm_status status = gm_store_sqlite_look(path, &still->state, err);
    if (status == GM_OK)
        status = gm_link_tree_path_add(tree, folder, still->folder, "blobs", err);
    gm_store_close(pause);
    return status == GM_OK ? gm_link_tree_path_add(tree, folder, still->folder, "fraud", err)
                           : status;
}

static enum gm_status snapshot_fill(struct gm_snapshot *still, const char *folder,
                                    const char *log_folder, const char *path,
                                    const atomic_bool *stop, struct gm_error *err)
{
    struct gm_link_tree tree = {.stop = stop};
    gm_tree_remove(still->folder); /* A process that was killed may have left its snapshot here. */
    GM_TRY(gm_dir_make(still->folder, 0700, err));
    /* The log is captured before the database, which then has every entry that the log has signed,
       since entries are stored before they are signed. */
    if (log_folder != NULL)
        GM_TRY(log_capture(still, &tree, log_folder, err));
    return database_capture(still, &tree, folder, path, err);
}

enum gm_status gm_snapshot_take(struct gm_snapshot *still, const char *folder,
                                const char *log_folder, const atomic_bool *stop,
                                struct gm_error *err)
{
    static const struct gm_own files[] = {{"still", .beside = "still.lock"}, {.name = NULL}};
    *still = (struct gm_snapshot){.folder = NULL};
    GM_TRY(gm_own_check(folder, files, NULL, err));
    char *path = gm_path_join(folder, "state.db");
    char *lock = gm_path_join(folder, "still.lock");
    enum gm_status status = GM_OK;
    still->folder = gm_path_join(folder, "still");
    if (path == NULL || lock == NULL || still->folder == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    else if (!gm_path_exists(path))
        status = gm_error_set(err, GM_NOT_FOUND, "%s: not a broker's folder: it has no state.db",
                              folder);
    else if ((status = gm_file_lock(lock, &still->lock, err)) == GM_BUSY)
        status = gm_error_set(err, status, "%s: a backup or a check is under way", folder);
    if (status == GM_OK) {
        status = snapshot_fill(still, folder, log_folder, path, stop, err);
    } else {
        /* Without the lock, the folder may be another process's snapshot and must not be
           removed. */
        gm_mem_free(still->folder);
        still->folder = NULL;
    }
    gm_mem_free(path);
    gm_mem_free(lock);
    if (status != GM_OK)
        gm_snapshot_drop(still);
    return status;
}

void gm_snapshot_drop(struct gm_snapshot *still)
{
    gm_store_close(still->state);
    if (still->folder != NULL)
        gm_tree_remove(still->folder);
    gm_mem_free(still->folder);
    gm_file_close(&still->lock);
    *still = (struct gm_snapshot){.folder = NULL};
}
