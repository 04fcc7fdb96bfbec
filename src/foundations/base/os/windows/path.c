/* Queries about paths, and the creation of links. spelling.c converts the form of paths, and
   rename.c renames and removes files. */
#include "foundations/base/os/path.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/windows/native.h"

/* Opens a file or folder that exists. */
static DWORD path_open(const char *path, DWORD access, DWORD flags, HANDLE *out)
{
    wchar_t wide[GM_WIDE_PATH_MAX];
    const DWORD code = gm_wide_from_path(path, wide);
    return code != ERROR_SUCCESS ? code
                                 : gm_handle_open(wide, access, OPEN_EXISTING,
                                                  flags | FILE_FLAG_BACKUP_SEMANTICS, false, out);
}

/* Some RAM disk drivers cannot report an open file's final path. There the path is only made
   absolute. */
enum gm_status gm_path_resolve(const char *path, char out[static GM_PATH_MAX], struct gm_error *err)
{
    wchar_t wide[GM_WIDE_PATH_MAX];
    HANDLE handle;
    GM_TRY(gm_error_win32(err, path_open(path, FILE_READ_ATTRIBUTES, 0, &handle), path,
                          "cannot find"));
    const DWORD length = GetFinalPathNameByHandleW(handle, wide, ARRAYSIZE(wide), VOLUME_NAME_DOS);
    (void)CloseHandle(handle);
    DWORD code =
        length > 0 && length < ARRAYSIZE(wide) ? ERROR_SUCCESS : gm_wide_from_path(path, wide);
    if (code == ERROR_SUCCESS)
        code = gm_path_from_wide(wide, out);
    GM_TRY(gm_error_win32(err, code, path, "cannot find"));
    const size_t size = strlen(out);
    if (size > gm_path_root_length(out) && out[size - 1] == '/')
        out[size - 1] = '\0';
    return GM_OK;
}

enum gm_status gm_path_current(char out[static GM_PATH_MAX], struct gm_error *err)
{
    wchar_t wide[GM_WIDE_PATH_MAX];
    const DWORD code = gm_wide_from_path(".", wide);
    return gm_error_win32(err, code != ERROR_SUCCESS ? code : gm_path_from_wide(wide, out), ".",
                          "cannot find");
}

/* ---- querying a path ---- */

/* Reading attributes needs only access rights that never conflict with another program's open
   handle. */
static enum gm_status info_read(const char *path, DWORD flags, struct gm_file_info *out,
                                struct gm_error *err)
{
    HANDLE handle;
    *out = (struct gm_file_info){0};
    DWORD code = path_open(path, FILE_READ_ATTRIBUTES | READ_CONTROL, flags, &handle);
    if (code == ERROR_ACCESS_DENIED)
        code = path_open(path, FILE_READ_ATTRIBUTES, flags, &handle);
    if (code == ERROR_SUCCESS) {
        code = gm_handle_info(handle, out);
        (void)CloseHandle(handle);
    }
    return gm_error_win32(err, code, path, "cannot stat");
}

enum gm_status gm_path_info(const char *path, struct gm_file_info *out, struct gm_error *err)
{
    return info_read(path, 0, out, err);
}

enum gm_status gm_path_link_info(const char *path, struct gm_file_info *out, struct gm_error *err)
{
    return info_read(path, FILE_FLAG_OPEN_REPARSE_POINT, out, err);
}

static bool path_opens(const char *path, DWORD access, DWORD flags)
{
    HANDLE handle;
    return path_open(path, access, flags, &handle) == ERROR_SUCCESS && CloseHandle(handle);
}

bool gm_path_exists(const char *path)
{
    return path_opens(path, FILE_READ_ATTRIBUTES, 0);
}

bool gm_path_is_readable(const char *path)
{
    return path_opens(path, GENERIC_READ, 0);
}

/* A program may be named without its ".exe", here as in gm_child_spawn. */
bool gm_path_is_program(const char *path)
{
    char whole[GM_PATH_MAX];
    const char *ending = strrchr(gm_path_name(path), '.');
    const bool has_ending = ending != NULL && _stricmp(ending, ".exe") == 0;
    return snprintf(whole, sizeof whole, "%s%s", path, has_ending ? "" : ".exe") < GM_PATH_MAX &&
           gm_path_is_file(whole);
}

bool gm_path_is_taken(const char *path)
{
    return path_opens(path, FILE_READ_ATTRIBUTES, FILE_FLAG_OPEN_REPARSE_POINT);
}

/* GetDiskFreeSpaceExW needs a folder, and for the root of a share also a trailing separator. */
enum gm_status gm_path_disk_space(const char *path, struct gm_disk *out, struct gm_error *err)
{
    char folder[GM_PATH_MAX + 1];
    wchar_t wide[GM_WIDE_PATH_MAX];
    ULARGE_INTEGER available, size, free;
    *out = (struct gm_disk){0};
    GM_TRY(gm_error_reword(err, gm_path_resolve(path, folder, err), path, "cannot stat"));
    if (gm_path_is_folder(folder))
        memcpy(folder + strlen(folder), "/", 2);
    else
        folder[gm_path_name(folder) - folder] = '\0';
    DWORD code = gm_wide_from_path(folder, wide);
    if (code == ERROR_SUCCESS)
        code = gm_win32_error_code(GetDiskFreeSpaceExW(wide, &available, &size, &free));
    /* Under a disk quota, `size` is the user's quota but `free` is the whole disk's, so it is
       capped. */
    if (code == ERROR_SUCCESS)
        *out = (struct gm_disk){.size_bytes = size.QuadPart,
                                .free_bytes = gm_u64_min(free.QuadPart, size.QuadPart),
                                .available_bytes = available.QuadPart};
    return gm_error_win32(err, code, path, "cannot stat");
}

/* ---- links ---- */

enum gm_status gm_path_link(const char *from, const char *to, struct gm_error *err)
{
    wchar_t old[GM_WIDE_PATH_MAX], fresh[GM_WIDE_PATH_MAX];
    unsigned waited_ms = 0;
    DWORD code = gm_wide_from_path(from, old);
    if (code == ERROR_SUCCESS && (code = gm_wide_from_path(to, fresh)) == ERROR_SUCCESS) {
        do {
            code = gm_win32_error_code(CreateHardLinkW(fresh, old, NULL));
        } while (code == ERROR_SHARING_VIOLATION && gm_locked_file_backoff(&waited_ms));
    }
    return gm_error_win32(err, code, to, "cannot link");
}

/* Only administrators and users in developer mode may create symbolic links. Wine reports success
   without creating one, so the result is checked. */
static bool symbolic_link_make(const char *target, bool to_folder, const char *path)
{
    wchar_t text[GM_WIDE_PATH_MAX], link[GM_WIDE_PATH_MAX];
    const DWORD flags = SYMBOLIC_LINK_FLAG_ALLOW_UNPRIVILEGED_CREATE |
                        (to_folder ? SYMBOLIC_LINK_FLAG_DIRECTORY : 0);
    if (gm_path_is_taken(path) || gm_wide_from_path(path, link) != ERROR_SUCCESS ||
        (gm_path_is_absolute(target)
             ? gm_wide_from_path(target, text)
             : gm_wide_from_text(target, text, ARRAYSIZE(text))) != ERROR_SUCCESS)
        return false;
    for (wchar_t *at = text; (at = wcschr(at, L'/')) != NULL;)
        *at = L'\\';
    return CreateSymbolicLinkW(link, text, flags) && gm_path_is_taken(path);
}

enum gm_status gm_path_symlink_or_link(const char *target, const char *path, struct gm_error *err)
{
    char real[GM_PATH_MAX];
    const int folder_length = gm_path_is_absolute(target) ? 0 : (int)(gm_path_name(path) - path);
    if (snprintf(real, sizeof real, "%.*s%s", folder_length, path, target) >= GM_PATH_MAX)
        return gm_error_win32(err, ERROR_FILENAME_EXCED_RANGE, path, "cannot link");
    return symbolic_link_make(target, gm_path_is_folder(real), path)
               ? GM_OK
               : gm_path_link(real, path, err);
}

/* Flushing a folder makes NTFS write its journal. Errors are ignored, since a user may lack the
   right to flush, and other file systems may not support it. */
void gm_folder_flush(const char *path)
{
    HANDLE handle;
    if (path_open(path, FILE_ADD_FILE, 0, &handle) != ERROR_SUCCESS)
        return;
    (void)FlushFileBuffers(handle);
    (void)CloseHandle(handle);
}

enum gm_status gm_path_name_sync(const char *path, struct gm_error *err)
{
    char *folder = gm_path_folder(path);
    if (folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    gm_folder_flush(folder);
    gm_mem_free(folder);
    return GM_OK;
}
