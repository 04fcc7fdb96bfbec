#include "roles/limits/server/whereabouts.h"

#include <string.h>

#include "foundations/base/os/machine.h"

static bool path_make(char out[static GM_PATH_MAX], const char *folder, const char *name)
{
    return snprintf(out, GM_PATH_MAX, "%s/%s", folder, name) < GM_PATH_MAX;
}

/* The file is locked under a temporary name and then renamed, so that a command which probes the
   lock cannot keep the worker from taking it. */
void gm_whereabouts_publish(struct gm_whereabouts *out, const char *folder)
{
    char draft[GM_PATH_MAX];
    struct gm_machine_names here;
    out->file = NULL;
    gm_machine_names_read(&here);
    if (!path_make(out->path, folder, "host") || !path_make(draft, folder, "host.new") ||
        gm_file_open(draft, GM_FILE_WRITE | GM_FILE_CREATE | GM_FILE_TRUNCATE | GM_FILE_NO_FOLLOW,
                     &out->file, NULL) != GM_OK)
        return;
    (void)!gm_file_try_lock(out->file, NULL);
    if (gm_file_write_all(out->file, here.host, strlen(here.host), NULL) != GM_OK ||
        gm_file_sync(out->file, NULL) != GM_OK || gm_path_rename(draft, out->path, NULL) != GM_OK) {
        gm_file_close(&out->file);
        gm_path_discard(draft);
    }
}

void gm_whereabouts_withdraw(struct gm_whereabouts *whereabouts)
{
    if (whereabouts->file != NULL)
        gm_path_discard(whereabouts->path);
    gm_file_close(&whereabouts->file);
}

bool gm_whereabouts_exist(const char *folder)
{
    char path[GM_PATH_MAX];
    return path_make(path, folder, "host") && gm_path_exists(path);
}

/* Returns whether a worker holds the lock on the folder's "host" file, and reads its content into
   `host` if it exists. The file is opened for writing, which locks on NFS require. */
static bool is_locked(const char *folder, char host[static GM_MACHINE_TEXT_SIZE])
{
    char path[GM_PATH_MAX];
    struct gm_file *file;
    size_t size_bytes;
    if (!path_make(path, folder, "host") ||
        gm_file_open(path, GM_FILE_READ | GM_FILE_WRITE | GM_FILE_NO_FOLLOW, &file, NULL) != GM_OK)
        return false;
    if (gm_file_read_at(file, 0, host, GM_MACHINE_TEXT_SIZE - 1, &size_bytes, NULL) != GM_OK)
        size_bytes = 0;
    host[size_bytes] = '\0';
    const bool locked = gm_file_try_lock(file, NULL) == GM_BUSY;
    gm_file_close(&file);
    return locked;
}

enum gm_status gm_whereabouts_unreachable_error(const char *folder, struct gm_error *err)
{
    char host[GM_MACHINE_TEXT_SIZE] = "";
    struct gm_machine_names here;
    gm_machine_names_read(&here);
    const bool locked = is_locked(folder, host);
    const bool elsewhere = host[0] != '\0' && strcmp(host, here.host) != 0;
    if (locked && elsewhere)
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: its worker runs on another machine, %s: run this command there",
                            folder, host);
    if (locked)
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: its worker runs, but cannot be reached through this folder",
                            folder);
    /* Some cluster file systems keep locks per node, so the worker may still run although its lock
       looks free. */
    if (elsewhere)
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s: its worker was started on another machine, %s, and either still "
                            "runs or was killed: run this command there",
                            folder, host);
    return gm_error_set(err, GM_NOT_FOUND, "%s: no worker runs in this folder", folder);
}
