/* Renaming and removing files. NTFS can replace or unlink an open file in one step. FAT, network
   shares and Wine cannot, so there the file is first moved aside to a hidden name, and disappears
   when its last user closes it. */
#include <stddef.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/entries_move.h"
#include "foundations/base/os/windows/native.h"

enum { ASIDE_LETTERS = 12 };

/* Windows 10 has these constants, but MinGW's headers lack some of them. */
enum {
    DISPOSITION_INFO_EX = 21,
    DISPOSE_DELETE = 0x1,
    DISPOSE_WHILE_OPEN = 0x2,
    DISPOSE_READ_ONLY = 0x10,
    RENAME_INFO_EX = 22,
    RENAME_REPLACE = 0x1,
    RENAME_WHILE_OPEN = 0x2,
};

static bool is_unsupported(DWORD code)
{
    return code == ERROR_INVALID_PARAMETER || code == ERROR_INVALID_FUNCTION ||
           code == ERROR_NOT_SUPPORTED || code == ERROR_CALL_NOT_IMPLEMENTED;
}

/* Whether the error may mean that another program has the file open. For a rename's target, or a
   file in a renamed folder, Windows reports that as ERROR_ACCESS_DENIED. */
static bool may_be_locked(DWORD code)
{
    return code == ERROR_SHARING_VIOLATION || code == ERROR_ACCESS_DENIED;
}

static bool is_folder(const wchar_t *path)
{
    const DWORD attributes = GetFileAttributesW(path);
    return attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0;
}

/* Opens a file for renaming or deleting, without following a link. */
static DWORD file_open_for_rename(const wchar_t *path, HANDLE *out)
{
    return gm_handle_open(path, DELETE | FILE_READ_ATTRIBUTES, OPEN_EXISTING,
                          FILE_FLAG_OPEN_REPARSE_POINT | FILE_FLAG_BACKUP_SEMANTICS, false, out);
}

/* Gives a file a hidden name in its folder, and writes the new path to `aside`. */
static DWORD file_rename_to_hidden(const wchar_t *path, wchar_t aside[static GM_WIDE_PATH_MAX])
{
    char name[sizeof ".gone-" + ASIDE_LETTERS] = ".gone-";
    const size_t folder_length = (size_t)(wcsrchr(path, L'\\') + 1 - path);
    gm_random_letters_fill(name + strlen(name), ASIDE_LETTERS);
    memcpy(aside, path, folder_length * sizeof *path);
    const DWORD code =
        gm_wide_from_text(name, aside + folder_length, GM_WIDE_PATH_MAX - folder_length);
    return code != ERROR_SUCCESS ? code : gm_win32_error_code(MoveFileExW(path, aside, 0));
}

/* Deletes a file that was moved aside. One that cannot be deleted, such as a running program, stays
   under its hidden name. */
static void hidden_file_delete(const wchar_t *aside)
{
    if (!DeleteFileW(aside) && SetFileAttributesW(aside, FILE_ATTRIBUTE_NORMAL))
        (void)DeleteFileW(aside);
}

/* ---- removing ---- */

/* Removes a file or a link, or with `folder` an empty folder. */
static DWORD name_remove(const char *path, bool folder)
{
    wchar_t wide[GM_WIDE_PATH_MAX], aside[GM_WIDE_PATH_MAX];
    DWORD flags = DISPOSE_DELETE | DISPOSE_WHILE_OPEN | DISPOSE_READ_ONLY;
    struct gm_file_info info;
    HANDLE handle;
    DWORD code = gm_wide_from_path(path, wide);
    if (code != ERROR_SUCCESS || (code = file_open_for_rename(wide, &handle)) != ERROR_SUCCESS)
        return code;
    code = gm_handle_info(handle, &info);
    if (code == ERROR_SUCCESS && (info.kind == GM_KIND_FOLDER) != folder)
        code = folder ? ERROR_DIRECTORY : ERROR_DIRECTORY_NOT_SUPPORTED;
    if (code == ERROR_SUCCESS)
        code = gm_win32_error_code(SetFileInformationByHandle(
            handle, (FILE_INFO_BY_HANDLE_CLASS)DISPOSITION_INFO_EX, &flags, sizeof flags));
    (void)CloseHandle(handle);
    /* If the one-step delete is unsupported, or denied because the file is memory-mapped, fall back
       to the older calls. */
    if (!is_unsupported(code) && code != ERROR_ACCESS_DENIED)
        return code;
    if (is_folder(wide))
        return gm_win32_error_code(RemoveDirectoryW(wide));
    code = file_rename_to_hidden(wide, aside);
    if (code == ERROR_SUCCESS)
        hidden_file_delete(aside);
    return code;
}

enum gm_status gm_path_remove(const char *path, struct gm_error *err)
{
    return gm_error_win32(err, name_remove(path, false), path, "cannot remove");
}

void gm_path_discard(const char *path)
{
    (void)name_remove(path, false);
}

enum gm_status gm_dir_remove(const char *path, struct gm_error *err)
{
    return gm_error_win32(err, name_remove(path, true), path, "cannot remove");
}

/* ---- renaming ---- */

static DWORD rename_in_one_step(HANDLE handle, const wchar_t *to)
{
    const size_t to_bytes = wcslen(to) * sizeof *to, size = sizeof(FILE_RENAME_INFO) + to_bytes;
    const DWORD flags = RENAME_REPLACE | RENAME_WHILE_OPEN;
    FILE_RENAME_INFO *request = gm_mem_new(1, size);
    if (request == NULL)
        return ERROR_NOT_ENOUGH_MEMORY;
    memcpy(request, &flags, sizeof flags);
    request->FileNameLength = (DWORD)to_bytes;
    memcpy((uint8_t *)request + offsetof(FILE_RENAME_INFO, FileName), to, to_bytes);
    const DWORD code = gm_win32_error_code(SetFileInformationByHandle(
        handle, (FILE_INFO_BY_HANDLE_CLASS)RENAME_INFO_EX, request, (DWORD)size));
    gm_mem_free(request);
    return code;
}

static DWORD rename_in_two_steps(const wchar_t *from, const wchar_t *to)
{
    wchar_t aside[GM_WIDE_PATH_MAX];
    if (file_rename_to_hidden(to, aside) != ERROR_SUCCESS)
        return ERROR_ACCESS_DENIED;
    const DWORD code = gm_win32_error_code(MoveFileExW(from, to, MOVEFILE_WRITE_THROUGH));
    if (code == ERROR_SUCCESS)
        hidden_file_delete(aside);
    else
        (void)MoveFileExW(aside, to, 0);
    return code;
}

/* Retries an atomic rename first, and moves the target aside only if it stays open for longer than
   a virus scanner would keep it. */
static DWORD rename_with_retries(const wchar_t *from, const wchar_t *to)
{
    enum { ONE_STEP_PATIENCE_MS = 100 };
    const bool of_folder = is_folder(from);
    for (unsigned waited_ms = 0;;) {
        HANDLE handle;
        DWORD code = file_open_for_rename(from, &handle);
        if (code != ERROR_SUCCESS)
            return code;
        code = rename_in_one_step(handle, to);
        (void)CloseHandle(handle);
        if (is_unsupported(code))
            code = gm_win32_error_code(
                MoveFileExW(from, to, MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH));
        if (may_be_locked(code) && is_folder(to))
            return of_folder ? ERROR_DIR_NOT_EMPTY : ERROR_DIRECTORY_NOT_SUPPORTED;
        if (code == ERROR_ACCESS_DENIED && !of_folder && waited_ms >= ONE_STEP_PATIENCE_MS)
            code = rename_in_two_steps(from, to);
        if (!may_be_locked(code) || !gm_locked_file_backoff(&waited_ms))
            return code;
    }
}

/* Windows cannot move a folder while a file in it is open, as a checkpoint's may be, so such a
   folder is moved entry by entry. */
static DWORD name_change(const char *from, const char *to)
{
    wchar_t old[GM_WIDE_PATH_MAX], fresh[GM_WIDE_PATH_MAX];
    struct gm_file_info info;
    DWORD code = gm_wide_from_path(from, old);
    if (code != ERROR_SUCCESS || (code = gm_wide_from_path(to, fresh)) != ERROR_SUCCESS)
        return code;
    code = rename_with_retries(old, fresh);
    if (code == ERROR_ACCESS_DENIED && gm_path_link_info(from, &info, NULL) == GM_OK &&
        info.kind == GM_KIND_FOLDER)
        code = gm_folder_move_by_entries(from, to);
    return code;
}

/* Waits until no other program locks any entry, so that the move does not stall halfway. */
static DWORD entries_await_unlocked(const char *folder, const struct gm_names *names)
{
    DWORD code = ERROR_SUCCESS;
    for (size_t i = 0; code == ERROR_SUCCESS && i < names->count; i++) {
        wchar_t wide[GM_WIDE_PATH_MAX];
        HANDLE handle;
        char *path = gm_path_join(folder, names->names[i]);
        code = path != NULL ? gm_wide_from_path(path, wide) : ERROR_NOT_ENOUGH_MEMORY;
        if (code == ERROR_SUCCESS && (code = file_open_for_rename(wide, &handle)) == ERROR_SUCCESS)
            (void)CloseHandle(handle);
        gm_mem_free(path);
    }
    return code;
}

DWORD gm_folder_move_by_entries(const char *from, const char *to)
{
    struct gm_error why = {.os_code = ERROR_SUCCESS};
    struct gm_file_info info;
    struct gm_names names = {0};
    const bool listed =
        gm_path_info(from, &info, &why) == GM_OK && gm_dir_list(from, &names, &why) == GM_OK;
    DWORD code = listed ? entries_await_unlocked(from, &names) : (DWORD)why.os_code;
    const bool made = code == ERROR_SUCCESS && gm_dir_create(to, info.mode, &why) == GM_OK;
    if (code == ERROR_SUCCESS && !made)
        code = (DWORD)why.os_code;
    if (code == ERROR_SUCCESS)
        code = gm_entries_move(from, to, &names, name_change);
    if (code == ERROR_SUCCESS && (code = name_remove(from, true)) != ERROR_SUCCESS)
        (void)!gm_entries_move(to, from, &names, name_change);
    if (code != ERROR_SUCCESS && made)
        (void)name_remove(to, true);
    gm_names_fini(&names);
    return code;
}

enum gm_status gm_path_rename(const char *from, const char *to, struct gm_error *err)
{
    const DWORD code = name_change(from, to);
    if (code == ERROR_SHARING_VIOLATION && gm_path_is_folder(from))
        return gm_error_set(err, GM_BUSY, "%s: another program is using this folder", from);
    return gm_error_win32(err, code, to, "cannot rename into place");
}
