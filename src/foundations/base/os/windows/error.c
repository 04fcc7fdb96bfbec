#include "foundations/base/os/error.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/os/file_name.h"
#include "foundations/base/os/windows/native.h"
#include "foundations/base/text.h"

enum { HOLD_PATIENCE_MS = 10000, HOLD_LOOK_MAX_MS = 200 };

const char *gm_win32_reason(DWORD code, char out[static GM_ERROR_TEXT_SIZE])
{
    wchar_t words[GM_ERROR_TEXT_SIZE];
    DWORD count = FormatMessageW(FORMAT_MESSAGE_FROM_SYSTEM | FORMAT_MESSAGE_IGNORE_INSERTS |
                                     FORMAT_MESSAGE_MAX_WIDTH_MASK,
                                 NULL, code, 0, words, ARRAYSIZE(words), NULL);
    while (count > 0 && wcschr(L". \r\n", words[count - 1]) != NULL)
        words[--count] = L'\0';
    if (count == 0 || gm_text_from_wide(words, out, GM_ERROR_TEXT_SIZE) != ERROR_SUCCESS)
        (void)snprintf(out, GM_ERROR_TEXT_SIZE, "Windows error %lu", code);
    return out;
}

static enum gm_status status_of(DWORD code)
{
    switch (code) {
    case ERROR_FILE_NOT_FOUND:
    case ERROR_PATH_NOT_FOUND:
    /* The name is one that no file can have, such as a glob pattern or a URL. */
    case ERROR_INVALID_NAME:
    case ERROR_INVALID_DRIVE:
    case ERROR_BAD_PATHNAME:
    case ERROR_BAD_NET_NAME:
        return GM_NOT_FOUND;
    case ERROR_FILE_EXISTS:
    case ERROR_ALREADY_EXISTS:
        return GM_EXISTS;
    case ERROR_DISK_FULL:
    case ERROR_HANDLE_DISK_FULL:
    case ERROR_DISK_QUOTA_EXCEEDED:
    case ERROR_FILE_TOO_LARGE:
        return GM_NO_SPACE;
    case ERROR_NOT_ENOUGH_MEMORY:
    case ERROR_OUTOFMEMORY:
    case ERROR_COMMITMENT_LIMIT:
        return GM_NO_MEMORY;
    default:
        return GM_IO;
    }
}

/* Adds to the error which part of the path Windows forbids as a name, since its own message is only
   "Path not found" or "Invalid name". */
static void invalid_name_explain(const char *path, struct gm_error *err)
{
    for (const char *name = path + gm_path_root_length(path); *name != '\0';) {
        const size_t length = strcspn(name, "/\\");
        const bool is_dots = strspn(name, ".") == length;
        if (!is_dots && !gm_file_name_is_safe(name, length)) {
            gm_text_append(err->text, sizeof err->text,
                           "; Windows does not allow the name \"%.*s\"", (int)length, name);
            return;
        }
        name += length + (name[length] != '\0');
    }
}

enum gm_status gm_error_win32(struct gm_error *err, DWORD code, const char *path, const char *what)
{
    char reason[GM_ERROR_TEXT_SIZE];
    if (code == ERROR_SUCCESS)
        return GM_OK;
    const enum gm_status status = status_of(code);
    if (err == NULL)
        return status;
    (void)gm_error_set(err, status, "%s: %s: %s", path, what, gm_win32_reason(code, reason));
    err->os_code = (int)code;
    if (code == ERROR_PATH_NOT_FOUND || code == ERROR_INVALID_NAME)
        invalid_name_explain(path, err);
    const bool full = status == GM_NO_SPACE && code != ERROR_FILE_TOO_LARGE;
    return full ? gm_error_because(err, GM_REASON_DISK_FULL, status) : status;
}

enum gm_status gm_error_reword(struct gm_error *err, enum gm_status status, const char *place,
                               const char *what)
{
    if (status != GM_OK && err != NULL && err->os_code != 0)
        (void)gm_error_win32(err, (DWORD)err->os_code, place, what);
    return status;
}

/* The C library keeps the Windows error code in _doserrno, unless the failure was its own. */
enum gm_status gm_error_stdio(struct gm_error *err, const char *path, const char *what)
{
    const DWORD code = errno == ENOSPC   ? ERROR_DISK_FULL
                       : errno == ENOMEM ? ERROR_NOT_ENOUGH_MEMORY
                                         : _doserrno;
    return gm_error_win32(err, code != ERROR_SUCCESS ? code : ERROR_INVALID_FUNCTION, path, what);
}

enum gm_status gm_error_not_private(struct gm_error *err, const char *path, unsigned mode,
                                    const char *secret)
{
    const char *user = getenv("USERNAME");
    (void)mode;
    return gm_error_set(err, GM_REFUSED,
                        "%s: its access list lets other users read the %s; run `icacls FILE "
                        "/reset`, and then `icacls FILE /inheritance:r /grant \"%s:F\"`",
                        path, secret, user != NULL ? user : "USER");
}

bool gm_error_is_disk_damage(const struct gm_error *err)
{
    return err->os_code == ERROR_CRC || err->os_code == ERROR_SECTOR_NOT_FOUND ||
           err->os_code == ERROR_READ_FAULT || err->os_code == ERROR_IO_DEVICE ||
           err->os_code == ERROR_FILE_CORRUPT || err->os_code == ERROR_DATA_CHECKSUM_ERROR;
}

bool gm_locked_file_backoff(unsigned *waited_ms)
{
    if (*waited_ms >= HOLD_PATIENCE_MS)
        return false;
    const unsigned wait_ms = *waited_ms < HOLD_LOOK_MAX_MS ? *waited_ms + 1 : HOLD_LOOK_MAX_MS;
    Sleep(wait_ms);
    *waited_ms += wait_ms;
    return true;
}
