#include "foundations/base/os/dir.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/file_name.h"
#include "foundations/base/os/windows/native.h"

enum { UNIQUE_LETTERS = 6 };

/* An open folder is only a path, since a handle would keep its parent folders from being moved. */
struct gm_dir {
    SRWLOCK guard; /* protects `path` */
    char path[GM_PATH_MAX];
    HANDLE lock; /* NULL until gm_dir_try_lock has succeeded */
    char name[];
};

/* Creating a folder that already exists, such as a drive's root, may also fail for lack of rights,
   so any failure on an existing path is reported as ERROR_ALREADY_EXISTS. A device such as "aux"
   seems to exist everywhere, but it is its name that is at fault. */
static DWORD folder_make(const char *path, bool is_private)
{
    wchar_t wide[GM_WIDE_PATH_MAX];
    DWORD code = gm_wide_from_path(path, wide);
    if (code == ERROR_SUCCESS)
        code = gm_win32_error_code(
            CreateDirectoryW(wide, is_private ? gm_security_private_attributes() : NULL));
    if (code == ERROR_SUCCESS || !gm_path_is_taken(path))
        return code;
    const char *name = gm_path_name(path);
    return gm_path_is_folder(path) || gm_file_name_is_safe(name, strlen(name))
               ? ERROR_ALREADY_EXISTS
               : ERROR_INVALID_NAME;
}

enum gm_status gm_dir_create(const char *path, gm_file_mode mode, struct gm_error *err)
{
    return gm_error_win32(err, folder_make(path, (mode & 077) == 0), path, "cannot create folder");
}

enum gm_status gm_dir_create_unique(char *path, struct gm_error *err)
{
    DWORD code;
    do {
        gm_random_letters_fill(path + strlen(path) - UNIQUE_LETTERS, UNIQUE_LETTERS);
        code = folder_make(path, true);
    } while (code == ERROR_ALREADY_EXISTS);
    return gm_error_win32(err, code, path, "cannot create folder");
}

enum gm_status gm_dir_write_check(const char *path, struct gm_error *err)
{
    wchar_t wide[GM_WIDE_PATH_MAX];
    HANDLE handle;
    DWORD code = gm_wide_from_path(path, wide);
    if (code == ERROR_SUCCESS)
        code = gm_handle_open(wide, FILE_ADD_FILE, OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS, false,
                              &handle);
    if (code == ERROR_SUCCESS)
        (void)CloseHandle(handle);
    return gm_error_win32(err, code, path, "cannot write");
}

/* ---- listing ---- */

static DWORD names_read(const char *path, struct gm_names *out)
{
    wchar_t all[GM_WIDE_PATH_MAX + 2];
    WIN32_FIND_DATAW entry;
    DWORD code = gm_wide_from_path(path, all);
    if (code != ERROR_SUCCESS)
        return code;
    const size_t length = wcslen(all);
    memcpy(all + length - (all[length - 1] == L'\\'), L"\\*", sizeof L"\\*");
    HANDLE search = FindFirstFileExW(all, FindExInfoBasic, &entry, FindExSearchNameMatch, NULL,
                                     FIND_FIRST_EX_LARGE_FETCH);
    if (search == INVALID_HANDLE_VALUE) { /* The root of an empty drive has not even ".". */
        code = GetLastError();
        return code == ERROR_FILE_NOT_FOUND && gm_path_is_folder(path) ? ERROR_SUCCESS : code;
    }
    while (code == ERROR_SUCCESS) {
        char name[3 * MAX_PATH];
        code = gm_text_from_wide(entry.cFileName, name, sizeof name);
        if (code == ERROR_SUCCESS && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
            gm_names_add(out, name) != GM_OK)
            code = ERROR_NOT_ENOUGH_MEMORY;
        if (code == ERROR_SUCCESS)
            code = gm_win32_error_code(FindNextFileW(search, &entry));
    }
    (void)FindClose(search);
    return code == ERROR_NO_MORE_FILES ? ERROR_SUCCESS : code;
}

enum gm_status gm_dir_list(const char *path, struct gm_names *out, struct gm_error *err)
{
    *out = (struct gm_names){0};
    const DWORD code = names_read(path, out);
    if (code == ERROR_SUCCESS)
        gm_names_sort(out, 0);
    else
        gm_names_fini(out);
    return gm_error_win32(err, code, path, "cannot list");
}

struct ancestor {
    struct gm_file_id id;
    const struct ancestor *parent;
};

/* Appends `path` and all folders below it. The recursion extends `path` in place, so the buffer's
   size bounds the depth. */
static enum gm_status tree_walk(char path[static GM_PATH_MAX], const struct ancestor *parent,
                                struct gm_names *out)
{
    struct gm_file_info info;
    struct gm_names names;
    if (gm_path_info(path, &info, NULL) != GM_OK || info.kind != GM_KIND_FOLDER)
        return GM_OK;
    for (const struct ancestor *at = parent; at != NULL; at = at->parent) {
        if (gm_file_id_equal(at->id, info.id))
            return GM_OK;
    }
    const struct ancestor self = {info.id, parent};
    const size_t length = strlen(path), room = GM_PATH_MAX - length;
    const char *separator = path[length - 1] == '/' ? "" : "/";
    GM_TRY(gm_names_add(out, path));
    enum gm_status status = gm_dir_list(path, &names, NULL) == GM_NO_MEMORY ? GM_NO_MEMORY : GM_OK;
    for (size_t i = 0; i < names.count && status == GM_OK; i++) {
        if ((size_t)snprintf(path + length, room, "%s%s", separator, names.names[i]) < room)
            status = tree_walk(path, &self, out);
    }
    gm_names_fini(&names);
    return status;
}

enum gm_status gm_dir_tree_find(const char *path, struct gm_names *out)
{
    char walked[GM_PATH_MAX];
    return snprintf(walked, sizeof walked, "%s", path) < GM_PATH_MAX ? tree_walk(walked, NULL, out)
                                                                     : GM_OK;
}

/* ---- an open folder ---- */

enum gm_status gm_dir_open(const char *path, struct gm_dir **out, struct gm_error *err)
{
    const size_t name_size = strlen(path) + 1;
    struct gm_dir *dir = gm_mem_new(1, sizeof *dir + name_size);
    *out = NULL;
    if (dir == NULL)
        return gm_error_win32(err, ERROR_NOT_ENOUGH_MEMORY, path, "cannot open");
    InitializeSRWLock(&dir->guard);
    memcpy(dir->name, path, name_size);
    enum gm_status status = gm_path_resolve(path, dir->path, err);
    if (status == GM_OK && !gm_path_is_folder(dir->path))
        status = gm_error_win32(err, ERROR_DIRECTORY, path, "cannot open");
    if (status == GM_OK)
        *out = dir;
    else
        gm_mem_free(dir);
    return gm_error_reword(err, status, path, "cannot open");
}

void gm_dir_close(struct gm_dir **dir)
{
    if (*dir != NULL && (*dir)->lock != NULL)
        (void)CloseHandle((*dir)->lock);
    gm_mem_free(*dir);
    *dir = NULL;
}

enum gm_status gm_dir_handle_retarget(struct gm_dir *dir, const struct gm_dir *other,
                                      struct gm_error *err)
{
    (void)err;
    AcquireSRWLockExclusive(&dir->guard);
    memcpy(dir->path, other->path, sizeof dir->path);
    ReleaseSRWLockExclusive(&dir->guard);
    return GM_OK;
}

/* Returns the path of `name` inside the folder. The buffer has one extra byte, so that a truncated
   path is still too long to open. */
#define INSIDE(dir, name) path_inside(dir, name, (char[GM_PATH_MAX + 1]){""})

static const char *path_inside(struct gm_dir *dir, const char *name,
                               char out[static GM_PATH_MAX + 1])
{
    AcquireSRWLockShared(&dir->guard);
    (void)snprintf(out, GM_PATH_MAX + 1, "%s/%s", dir->path, name);
    ReleaseSRWLockShared(&dir->guard);
    return out;
}

enum gm_status gm_dir_names(struct gm_dir *dir, struct gm_names *out, struct gm_error *err)
{
    return gm_error_reword(err, gm_dir_list(INSIDE(dir, "."), out, err), dir->name, "cannot list");
}

enum gm_status gm_dir_info(struct gm_dir *dir, struct gm_file_info *out, struct gm_error *err)
{
    return gm_error_reword(err, gm_path_info(INSIDE(dir, "."), out, err), dir->name, "cannot stat");
}

enum gm_status gm_dir_sync(struct gm_dir *dir, struct gm_error *err)
{
    (void)err;
    gm_folder_flush(INSIDE(dir, "."));
    return GM_OK;
}

/* A folder has no bytes to lock. The lock is instead a mutex that is named after the folder's file
   id, and exists as long as some process has it open. */
enum gm_status gm_dir_try_lock(struct gm_dir *dir, struct gm_error *err)
{
    char name[80];
    struct gm_file_info info;
    if (dir->lock != NULL)
        return GM_OK;
    GM_TRY(gm_dir_info(dir, &info, err));
    (void)snprintf(name, sizeof name, "Global\\gradmill-folder-%" PRIx64 "-%" PRIx64, info.id.disk,
                   info.id.number);
    HANDLE lock = CreateMutexA(NULL, FALSE, name);
    const DWORD code = GetLastError();
    if (lock != NULL && code != ERROR_ALREADY_EXISTS) {
        dir->lock = lock;
        return GM_OK;
    }
    if (lock != NULL)
        (void)CloseHandle(lock);
    return code == ERROR_ALREADY_EXISTS || code == ERROR_ACCESS_DENIED
               ? gm_error_set(err, GM_BUSY, "%s: locked by another process", dir->name)
               : gm_error_set(err, GM_UNSUPPORTED, "%s: its file system has no locks", dir->name);
}

enum gm_status gm_dir_writable_disk_space(struct gm_dir *dir, struct gm_disk *out,
                                          struct gm_error *err)
{
    const char *path = INSIDE(dir, ".");
    *out = (struct gm_disk){0};
    GM_TRY(gm_error_reword(err, gm_dir_write_check(path, err), dir->name, "cannot write"));
    return gm_error_reword(err, gm_path_disk_space(path, out, err), dir->name, "cannot stat");
}

enum gm_status gm_dir_file_open(struct gm_dir *dir, const char *name, unsigned flags,
                                struct gm_file **out, struct gm_error *err)
{
    return gm_file_open_named(INSIDE(dir, name), name, flags, out, err);
}

enum gm_status gm_dir_file_info(struct gm_dir *dir, const char *name, struct gm_file_info *out,
                                struct gm_error *err)
{
    return gm_error_reword(err, gm_path_link_info(INSIDE(dir, name), out, err), name,
                           "cannot stat");
}

enum gm_status gm_dir_file_rename(struct gm_dir *dir, const char *from, const char *to,
                                  struct gm_error *err)
{
    return gm_error_reword(err, gm_path_rename(INSIDE(dir, from), INSIDE(dir, to), err), to,
                           "cannot rename into place");
}

void gm_dir_file_discard(struct gm_dir *dir, const char *name)
{
    gm_path_discard(INSIDE(dir, name));
}
