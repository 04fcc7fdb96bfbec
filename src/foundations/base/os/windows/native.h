/* The handles, error codes and wide strings behind base/os/, for the files of this folder. */
#ifndef GM_BASE_OS_WINDOWS_NATIVE_H
#define GM_BASE_OS_WINDOWS_NATIVE_H

#include <windows.h>

#include "foundations/base/os/path.h"

/* ---- errors ---- */

/* Reports a code of GetLastError as base/os/error.h describes. ERROR_SUCCESS gives GM_OK. */
enum gm_status gm_error_win32(struct gm_error *err, DWORD code, const char *path, const char *what);
/* Writes the system's message for an error code, as one line without a full stop. Returns `out`. */
const char *gm_win32_reason(DWORD code, char out[static GM_ERROR_TEXT_SIZE]);

/* Returns ERROR_SUCCESS for a call that has succeeded, and otherwise its error. */
static inline DWORD gm_win32_error_code(BOOL done)
{
    return done ? ERROR_SUCCESS : GetLastError();
}

/* Backs off when a file is locked, as virus scanners, indexers and backup programs briefly do after
   it has changed. It waits a little, and returns whether the caller should try again. *waited_ms
   must be 0 for the first call. */
bool gm_locked_file_backoff(unsigned *waited_ms);

/* ---- text and paths ---- */

enum { GM_WIDE_PATH_MAX = GM_PATH_MAX + 8 }; /* This has room for the prefix \\?\UNC\. */

/* Both convert between UTF-8 and UTF-16, and return an error code. Counts include the final zero.
 */
DWORD gm_wide_from_text(const char *text, wchar_t *out, size_t count) GM_MUST_USE;
DWORD gm_text_from_wide(const wchar_t *wide, char *out, size_t size_bytes) GM_MUST_USE;
/* Makes the absolute path with the prefix \\?\, to which the limit of 260 characters does not
   apply. Devices such as NUL get the prefix \\.\ instead. */
DWORD gm_wide_from_path(const char *path, wchar_t out[static GM_WIDE_PATH_MAX]) GM_MUST_USE;
/* Converts a wide Windows path to the program's form: UTF-8 with forward slashes, and without the
   prefix \\?\. */
DWORD gm_path_from_wide(const wchar_t *wide, char out[static GM_PATH_MAX]) GM_MUST_USE;
/* Fills `count` characters with random digits and small letters. It adds no terminating zero. */
void gm_random_letters_fill(char *out, size_t count);

/* ---- files ---- */

/* Calls CreateFileW with sharing enabled, and retries while another program briefly locks the file.
   `flags` are FILE_FLAG_ values. `is_private` applies only if the file is created. */
DWORD gm_handle_open(const wchar_t *path, DWORD access, DWORD disposition, DWORD flags,
                     bool is_private, HANDLE *out) GM_MUST_USE;
DWORD gm_handle_info(HANDLE handle, struct gm_file_info *out) GM_MUST_USE;
/* Works like gm_file_open, but error messages call the file `name`. */
enum gm_status gm_file_open_named(const char *path, const char *name, unsigned flags,
                                  struct gm_file **out, struct gm_error *err) GM_MUST_USE;
/* Flushes a folder's entries to disk, if its file system supports that. */
void gm_folder_flush(const char *path);
/* Moves a folder entry by entry, and moves the entries back after a failure. */
DWORD gm_folder_move_by_entries(const char *from, const char *to) GM_MUST_USE;

/* ---- access rights ---- */

/* Returns security attributes for an object that this user owns and nobody else may open. Files
   created in such a folder inherit them. The attributes stay valid until the process ends. */
SECURITY_ATTRIBUTES *gm_security_private_attributes(void);
/* Gives a file the rights that it would have inherited from its folder. */
void gm_security_inherit(wchar_t *path);
/* Sets is_ours, is_private and others_write, for a handle with the right READ_CONTROL. The system
   and its administrators do not count as other users, since no permission can keep them out. */
void gm_security_access_read(HANDLE handle, struct gm_file_info *info);

/* ---- processes and the console ---- */

/* Asks a process to exit. Returns false unless it belongs to this user and has called
   gm_stop_start. */
bool gm_stop_send(DWORD process_id);
/* Converts a length of time that the system gives as a FILETIME. */
double gm_filetime_s(FILETIME time);
/* Prepares the standard streams as gm_process_start describes, until the process ends. */
void gm_console_prepare(void);
/* Restores the console's modes and code page for the shell. It takes no lock of the C library. */
void gm_console_restore(void);

#endif
