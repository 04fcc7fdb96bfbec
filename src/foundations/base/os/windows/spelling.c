/* Converts texts and paths between the program's form, which is UTF-8 with slashes, and Windows'
   form, which is UTF-16 with backslashes. */
#include <assert.h>
#include <string.h>
#include <wchar.h>

#include "foundations/base/os/windows/native.h"

#include <bcrypt.h>

static const char SEPARATORS[] = "/\\";

DWORD gm_wide_from_text(const char *text, wchar_t *out, size_t count)
{
    return gm_win32_error_code(
        MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text, -1, out, (int)count) > 0);
}

DWORD gm_text_from_wide(const wchar_t *wide, char *out, size_t size_bytes)
{
    return gm_win32_error_code(
        WideCharToMultiByte(CP_UTF8, 0, wide, -1, out, (int)size_bytes, NULL, NULL) > 0);
}

/* Only lowercase letters are used, because Windows' file names are case-insensitive. */
void gm_random_letters_fill(char *out, size_t count)
{
    static const char letters[] = "0123456789abcdefghijklmnopqrstuv";
    const NTSTATUS drawn =
        BCryptGenRandom(NULL, (UCHAR *)out, (ULONG)count, BCRYPT_USE_SYSTEM_PREFERRED_RNG);
    assert(drawn == 0);
    (void)drawn;
    for (size_t i = 0; i < count; i++)
        out[i] = letters[(unsigned char)out[i] % (sizeof letters - 1)];
}

/* ---- paths in the program's form ---- */

static bool is_separator(char c)
{
    return c == '/' || c == '\\';
}

static bool has_drive(const char *path)
{
    const char letter = (char)(path[0] | ('a' - 'A'));
    return letter >= 'a' && letter <= 'z' && path[1] == ':';
}

void gm_path_import(char *path)
{
    for (char *at = path; (at = strchr(at, '\\')) != NULL;)
        *at = '/';
    if (_strnicmp(path, "//?/UNC/", 8) == 0)
        memmove(path + 2, path + 8, strlen(path + 8) + 1);
    else if (strncmp(path, "//?/", 4) == 0 && has_drive(path + 4))
        memmove(path, path + 4, strlen(path + 4) + 1);
}

/* "C:name" and "/name" count as having a root. They depend on the current folder, but they cannot
   be appended to another folder. */
size_t gm_path_root_length(const char *path)
{
    if (has_drive(path))
        return 2 + (size_t)is_separator(path[2]);
    if (!is_separator(path[0]) || !is_separator(path[1]))
        return is_separator(path[0]);
    size_t length = 2;
    for (int part = 0; part < 2; part++) { /* skip the names of the server and the share */
        length += strcspn(path + length, SEPARATORS);
        length += is_separator(path[length]);
    }
    return length;
}

bool gm_path_is_absolute(const char *path)
{
    return gm_path_root_length(path) > 0;
}

const char *gm_path_name(const char *path)
{
    const char *name = has_drive(path) ? path + 2 : path;
    for (const char *at = name; *at != '\0'; at++)
        name = is_separator(*at) ? at + 1 : name;
    return name;
}

DWORD gm_path_from_wide(const wchar_t *wide, char out[static GM_PATH_MAX])
{
    if (gm_text_from_wide(wide, out, GM_PATH_MAX) != ERROR_SUCCESS)
        return ERROR_FILENAME_EXCED_RANGE;
    gm_path_import(out);
    return ERROR_SUCCESS;
}

/* ---- paths in Windows' form ---- */

/* Whether the path is in one of Linux's system folders, which portable code tries to read. On
   Windows "/proc" would be C:\proc, which any user could create and fill with false data. */
static bool is_linux_system_path(const char *path)
{
    static const char *const folders[] = {"/dev", "/proc", "/run", "/sys"};
    for (size_t i = 0; i < ARRAYSIZE(folders); i++) {
        const size_t length = strlen(folders[i]);
        if (strncmp(path, folders[i], length) == 0 && (path[length] == '/' || path[length] == '\0'))
            return true;
    }
    return false;
}

static DWORD full_path_make(const char *path, wchar_t out[static GM_WIDE_PATH_MAX])
{
    wchar_t given[GM_PATH_MAX], full[GM_PATH_MAX];
    const DWORD code = gm_wide_from_text(path, given, ARRAYSIZE(given));
    if (code != ERROR_SUCCESS)
        return code;
    for (wchar_t *at = given; (at = wcschr(at, L'/')) != NULL;)
        *at = L'\\';
    const DWORD length = GetFullPathNameW(given, ARRAYSIZE(full), full, NULL);
    if (length == 0 || length >= ARRAYSIZE(full))
        return length == 0 ? GetLastError() : ERROR_FILENAME_EXCED_RANGE;
    const bool has_prefix = wcsncmp(full, L"\\\\.\\", 4) == 0 || wcsncmp(full, L"\\\\?\\", 4) == 0;
    const bool on_server = !has_prefix && full[0] == L'\\';
    const wchar_t *prefix = has_prefix ? L"" : on_server ? L"\\\\?\\UNC" : L"\\\\?\\";
    wmemcpy(out, prefix, wcslen(prefix));
    wmemcpy(out + wcslen(prefix), full + on_server, length + 1 - on_server);
    return ERROR_SUCCESS;
}

/* Checks that each ".." follows an existing folder. Windows removes ".." together with the name
   before it without looking at the disk, but such a path must fail as it does on Linux. */
static bool dot_dots_follow_folders(char *path, wchar_t scratch[static GM_WIDE_PATH_MAX])
{
    bool real = true;
    for (char *at = path; real && (at = strstr(at, "/..")) != NULL; at++) {
        if (at[3] != '/' && at[3] != '\0')
            continue;
        at[1] = '\0';
        const DWORD attributes = full_path_make(path, scratch) == ERROR_SUCCESS
                                     ? GetFileAttributesW(scratch)
                                     : INVALID_FILE_ATTRIBUTES;
        real =
            attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0;
        at[1] = '.';
    }
    return real;
}

DWORD gm_wide_from_path(const char *path, wchar_t out[static GM_WIDE_PATH_MAX])
{
    char ours[GM_PATH_MAX];
    if (snprintf(ours, sizeof ours, "%s", path) >= GM_PATH_MAX)
        return ERROR_FILENAME_EXCED_RANGE;
    gm_path_import(ours);
    /* A colon would name an alternate data stream of another file, and the other characters are
       wildcards or reserved. */
    if (strpbrk(ours + gm_path_root_length(ours), ":*?\"<>|") != NULL)
        return ERROR_INVALID_NAME;
    if (ours[0] == '\0' || is_linux_system_path(ours) || !dot_dots_follow_folders(ours, out))
        return ERROR_PATH_NOT_FOUND;
    return full_path_make(ours, out);
}
