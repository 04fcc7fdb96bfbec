#include "foundations/base/os/file.h"

#include <assert.h>
#include <fcntl.h>
#include <io.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/windows/native.h"

enum {
    SHARE_ALL = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE,
    PIECE_BYTES = 16 << 20, /* Network shares fail on much larger reads and writes. */
    UNIQUE_LETTERS = 6,
};

static const uint64_t AT_END = UINT64_MAX; /* This offset makes a write append. */
/* The byte that gm_file_try_lock locks, which is far beyond any real data. */
static const uint64_t LOCKED_BYTE = INT64_MAX - 1;
static const int64_t UNIX_EPOCH = 116444736000000000; /* 1970 as a FILETIME, in units of 100 ns */

NTSYSAPI LONG NTAPI RtlGetLastNtStatus(void);

struct gm_file {
    HANDLE handle;
    FILE *stream; /* NULL without GM_FILE_STDIO. A stream owns `handle`. */
    unsigned flags;
    wchar_t *path; /* the path at the time of opening, or NULL for the standard input */
    char name[];
};

static enum gm_status ok_or_last_error(const struct gm_file *file, BOOL done, const char *what,
                                       struct gm_error *err)
{
    return gm_error_win32(err, gm_win32_error_code(done), file->name, what);
}

static OVERLAPPED overlapped_at(uint64_t offset_bytes)
{
    return (OVERLAPPED){.Offset = (DWORD)offset_bytes, .OffsetHigh = (DWORD)(offset_bytes >> 32)};
}

/* ---- opening and closing ---- */

/* A file that another program has deleted keeps its name until everybody has closed it. It counts
   as missing, and a call that would create it waits. */
DWORD gm_handle_open(const wchar_t *path, DWORD access, DWORD disposition, DWORD flags,
                     bool is_private, HANDLE *out)
{
    const LONG delete_pending = (LONG)0xC0000056;
    SECURITY_ATTRIBUTES *security = is_private ? gm_security_private_attributes() : NULL;
    for (unsigned waited_ms = 0;;) {
        *out = CreateFileW(path, access, SHARE_ALL, security, disposition, flags, NULL);
        const DWORD code = gm_win32_error_code(*out != INVALID_HANDLE_VALUE);
        const bool going = code == ERROR_ACCESS_DENIED && RtlGetLastNtStatus() == delete_pending;
        if (going && disposition == OPEN_EXISTING)
            return ERROR_FILE_NOT_FOUND;
        if (!(going || code == ERROR_SHARING_VIOLATION) || !gm_locked_file_backoff(&waited_ms))
            return code;
    }
}

/* Wraps a handle in a stdio stream. It takes ownership of the handle, even if it returns NULL. */
static FILE *stream_of(HANDLE handle, int flags, const char *mode)
{
    const int fd = _open_osfhandle((intptr_t)handle, flags | _O_BINARY | _O_NOINHERIT);
    FILE *stream = fd >= 0 ? _fdopen(fd, mode) : NULL;
    if (fd < 0)
        (void)CloseHandle(handle);
    else if (stream == NULL)
        (void)_close(fd);
    return stream;
}

/* Takes ownership of the handle, even on failure. */
static DWORD file_new(HANDLE handle, unsigned flags, const char *name, const wchar_t *path,
                      struct gm_file **out)
{
    const size_t name_size = strlen(name) + 1, path_at = name_size + name_size % 2;
    const size_t path_size = path != NULL ? (wcslen(path) + 1) * sizeof *path : 0;
    struct gm_file *file = gm_mem_new(1, sizeof *file + path_at + path_size);
    if (file == NULL) {
        (void)CloseHandle(handle);
        return ERROR_NOT_ENOUGH_MEMORY;
    }
    file->handle = handle;
    file->flags = flags;
    memcpy(file->name, name, name_size);
    if (path != NULL)
        file->path = memcpy(file->name + path_at, path, path_size);
    if ((flags & GM_FILE_STDIO) != 0) {
        const bool reads = (flags & GM_FILE_READ) != 0, appends = (flags & GM_FILE_APPEND) != 0;
        file->stream = stream_of(handle, appends ? _O_APPEND : 0, reads ? "rb" : "wb");
        if (file->stream == NULL) {
            gm_mem_free(file);
            return ERROR_TOO_MANY_OPEN_FILES;
        }
    }
    *out = file;
    return ERROR_SUCCESS;
}

/* Whether the handle is a symbolic link or a junction. Other reparse points, such as OneDrive's,
   count as ordinary files. */
static bool is_link(HANDLE handle)
{
    FILE_ATTRIBUTE_TAG_INFO tag;
    return GetFileInformationByHandleEx(handle, FileAttributeTagInfo, &tag, sizeof tag) &&
           (tag.FileAttributes & FILE_ATTRIBUTE_REPARSE_POINT) != 0 &&
           IsReparseTagNameSurrogate(tag.ReparseTag);
}

static bool path_is_link(const char *path, const wchar_t *wide)
{
    struct gm_file_info info;
    const DWORD attributes = GetFileAttributesW(wide);
    return attributes != INVALID_FILE_ATTRIBUTES &&
           (attributes & FILE_ATTRIBUTE_REPARSE_POINT) != 0 &&
           gm_path_link_info(path, &info, NULL) == GM_OK && info.kind == GM_KIND_LINK;
}

static DWORD file_open(const char *path, const char *name, unsigned flags, struct gm_file **out)
{
    wchar_t wide[GM_WIDE_PATH_MAX];
    HANDLE handle;
    const bool reads = (flags & GM_FILE_READ) != 0, writes = (flags & GM_FILE_WRITE) != 0;
    const bool makes = (flags & GM_FILE_CREATE) != 0, empties = (flags & GM_FILE_TRUNCATE) != 0;
    const DWORD disposition = (flags & GM_FILE_NEW) != 0 ? CREATE_NEW
                              : makes                    ? (empties ? CREATE_ALWAYS : OPEN_ALWAYS)
                              : empties                  ? TRUNCATE_EXISTING
                                                         : OPEN_EXISTING;
    assert(reads || writes);
    *out = NULL;
    DWORD code = gm_wide_from_path(path, wide);
    if (code == ERROR_SUCCESS && (flags & GM_FILE_NO_FOLLOW) != 0 && path_is_link(path, wide))
        code = ERROR_STOPPED_ON_SYMLINK;
    if (code != ERROR_SUCCESS)
        return code;
    /* A folder may be opened for reading, so that callers can tell what it is. */
    code = gm_handle_open(
        wide, FILE_READ_ATTRIBUTES | (reads ? GENERIC_READ : 0) | (writes ? GENERIC_WRITE : 0),
        disposition, writes ? 0 : FILE_FLAG_BACKUP_SEMANTICS, (flags & GM_FILE_PRIVATE) != 0,
        &handle);
    return code == ERROR_SUCCESS ? file_new(handle, flags, name, wide, out) : code;
}

enum gm_status gm_file_open_named(const char *path, const char *name, unsigned flags,
                                  struct gm_file **out, struct gm_error *err)
{
    return gm_error_win32(err, file_open(path, name, flags, out), name,
                          (flags & GM_FILE_NEW) != 0 ? "cannot create" : "cannot open");
}

enum gm_status gm_file_open(const char *path, unsigned flags, struct gm_file **out,
                            struct gm_error *err)
{
    return gm_file_open_named(path, path, flags, out, err);
}

enum gm_status gm_file_open_unique(char *path, const char *name, struct gm_file **out,
                                   struct gm_error *err)
{
    const unsigned flags = GM_FILE_READ | GM_FILE_WRITE | GM_FILE_NEW | GM_FILE_PRIVATE;
    DWORD code;
    do {
        gm_random_letters_fill(path + strlen(path) - UNIQUE_LETTERS, UNIQUE_LETTERS);
        code = file_open(path, name, flags, out);
    } while (code == ERROR_FILE_EXISTS);
    return gm_error_win32(err, code, name, "cannot create");
}

enum gm_status gm_file_open_stdin(const char *name, struct gm_file **out, struct gm_error *err)
{
    HANDLE self = GetCurrentProcess(), copy;
    *out = NULL;
    const DWORD code = DuplicateHandle(self, GetStdHandle(STD_INPUT_HANDLE), self, &copy, 0, FALSE,
                                       DUPLICATE_SAME_ACCESS)
                           ? file_new(copy, GM_FILE_READ, name, NULL, out)
                           : GetLastError();
    return gm_error_win32(err, code, name, "cannot open");
}

enum gm_status gm_file_close_checked(struct gm_file **file, struct gm_error *err)
{
    struct gm_file *open = *file;
    enum gm_status status = GM_OK;
    if (open == NULL)
        return GM_OK;
    if (open->stream == NULL)
        status = ok_or_last_error(open, CloseHandle(open->handle), "cannot write", err);
    else if (fclose(open->stream) != 0)
        status = gm_error_stdio(err, open->name, "cannot write");
    gm_mem_free(open);
    *file = NULL;
    return status;
}

void gm_file_close(struct gm_file **file)
{
    const enum gm_status ignored = gm_file_close_checked(file, NULL);
    (void)ignored;
}

/* ---- reading and writing ---- */

/* Reads at the file's position if `place` is NULL. The end of a pipe is no failure. */
static enum gm_status piece_read(struct gm_file *file, OVERLAPPED *place, void *out,
                                 size_t size_bytes, size_t *got_bytes, struct gm_error *err)
{
    struct gm_file_info info;
    DWORD got = 0;
    DWORD code = gm_win32_error_code(
        ReadFile(file->handle, out, (DWORD)gm_u64_min(size_bytes, PIECE_BYTES), &got, place));
    *got_bytes = got;
    if (code == ERROR_SUCCESS || code == ERROR_HANDLE_EOF || code == ERROR_BROKEN_PIPE)
        return GM_OK;
    if (gm_handle_info(file->handle, &info) == ERROR_SUCCESS && info.kind == GM_KIND_FOLDER)
        /* Windows' own error for reading a folder is the unhelpful "Incorrect function". */
        code = ERROR_DIRECTORY_NOT_SUPPORTED;
    return gm_error_win32(err, code, file->name, "cannot read");
}

enum gm_status gm_file_read_some(struct gm_file *file, void *out, size_t size_bytes,
                                 size_t *got_bytes, struct gm_error *err)
{
    return piece_read(file, NULL, out, size_bytes, got_bytes, err);
}

enum gm_status gm_file_read_at(struct gm_file *file, uint64_t offset_bytes, void *out,
                               size_t size_bytes, size_t *got_bytes, struct gm_error *err)
{
    size_t got = 1;
    for (*got_bytes = 0; *got_bytes < size_bytes && got > 0; *got_bytes += got) {
        OVERLAPPED place = overlapped_at(offset_bytes + *got_bytes);
        GM_TRY(piece_read(file, &place, (uint8_t *)out + *got_bytes, size_bytes - *got_bytes, &got,
                          err));
    }
    return GM_OK;
}

/* Writes at the file's position if `offset_bytes` is NULL. */
static enum gm_status bytes_write(struct gm_file *file, const uint64_t *offset_bytes,
                                  const uint8_t *data, size_t size_bytes, struct gm_error *err)
{
    const bool appends = (file->flags & GM_FILE_APPEND) != 0;
    DWORD put = 0;
    for (size_t done = 0; done < size_bytes; done += put) {
        OVERLAPPED place =
            overlapped_at(appends || offset_bytes == NULL ? AT_END : *offset_bytes + done);
        const DWORD size = (DWORD)gm_u64_min(size_bytes - done, PIECE_BYTES);
        if (!WriteFile(file->handle, data + done, size, &put,
                       appends || offset_bytes != NULL ? &place : NULL))
            return ok_or_last_error(file, FALSE, "cannot write", err);
    }
    return GM_OK;
}

enum gm_status gm_file_write_all(struct gm_file *file, const void *data, size_t size_bytes,
                                 struct gm_error *err)
{
    return bytes_write(file, NULL, data, size_bytes, err);
}

enum gm_status gm_file_write_at(struct gm_file *file, uint64_t offset_bytes, const void *data,
                                size_t size_bytes, struct gm_error *err)
{
    return bytes_write(file, &offset_bytes, data, size_bytes, err);
}

enum gm_status gm_file_seek(struct gm_file *file, uint64_t offset_bytes, struct gm_error *err)
{
    const LARGE_INTEGER to = {.QuadPart = (LONGLONG)offset_bytes};
    if (file->stream == NULL)
        return ok_or_last_error(file, SetFilePointerEx(file->handle, to, NULL, FILE_BEGIN),
                                "cannot read", err);
    return _fseeki64(file->stream, to.QuadPart, SEEK_SET) == 0
               ? GM_OK
               : gm_error_stdio(err, file->name, "cannot read");
}

/* Truncation is retried, because a virus scanner may have mapped the part that is cut off. */
enum gm_status gm_file_resize(struct gm_file *file, uint64_t size_bytes, struct gm_error *err)
{
    FILE_END_OF_FILE_INFO end = {.EndOfFile.QuadPart = (LONGLONG)size_bytes};
    unsigned waited_ms = 0;
    DWORD code;
    do {
        code = gm_win32_error_code(
            SetFileInformationByHandle(file->handle, FileEndOfFileInfo, &end, sizeof end));
    } while (code == ERROR_USER_MAPPED_FILE && gm_locked_file_backoff(&waited_ms));
    return gm_error_win32(err, code, file->name, "cannot write");
}

/* FlushFileBuffers needs write access, so a read-only file is reopened for writing. */
enum gm_status gm_file_sync(struct gm_file *file, struct gm_error *err)
{
    const bool writes = (file->flags & GM_FILE_WRITE) != 0;
    HANDLE writer = file->handle;
    if (file->stream != NULL && (file->flags & GM_FILE_READ) == 0 && fflush(file->stream) != 0)
        return gm_error_stdio(err, file->name, "cannot write");
    if (GetFileType(file->handle) != FILE_TYPE_DISK)
        return GM_OK;
    for (unsigned waited_ms = 0; !writes;) {
        writer = ReOpenFile(file->handle, GENERIC_WRITE, SHARE_ALL, 0);
        if (writer != INVALID_HANDLE_VALUE)
            break;
        if (GetLastError() != ERROR_SHARING_VIOLATION || !gm_locked_file_backoff(&waited_ms))
            return ok_or_last_error(file, FALSE, "cannot sync", err);
    }
    const DWORD code = gm_win32_error_code(FlushFileBuffers(writer));
    if (!writes)
        (void)CloseHandle(writer);
    return code == ERROR_INVALID_FUNCTION || code == ERROR_NOT_SUPPORTED
               ? GM_OK
               : gm_error_win32(err, code, file->name, "cannot sync");
}

/* ---- streams ---- */

FILE *gm_file_stdio(struct gm_file *file)
{
    assert(file->stream != NULL);
    return file->stream;
}

/* The Windows C library has no open_memstream. A temporary file serves instead: it stays in the
   system's cache, and is deleted when it is closed. */
FILE *gm_memory_stream_open(struct gm_memory_stream *memory)
{
    char path[GM_PATH_MAX], letters[17] = "";
    wchar_t wide[GM_WIDE_PATH_MAX];
    HANDLE handle;
    *memory = (struct gm_memory_stream){0};
    gm_random_letters_fill(letters, sizeof letters - 1);
    (void)snprintf(path, sizeof path, "%s/gradmill-%s", gm_user_temporary(), letters);
    if (gm_wide_from_path(path, wide) == ERROR_SUCCESS &&
        gm_handle_open(wide, GENERIC_READ | GENERIC_WRITE, CREATE_NEW,
                       FILE_ATTRIBUTE_TEMPORARY | FILE_FLAG_DELETE_ON_CLOSE, true,
                       &handle) == ERROR_SUCCESS)
        memory->stream = stream_of(handle, 0, "w+b");
    return memory->stream;
}

char *gm_memory_stream_close(struct gm_memory_stream *memory)
{
    FILE *stream = memory->stream;
    if (stream == NULL)
        return memory->text;
    const int64_t size = _ftelli64(stream);
    if (size >= 0 && ferror(stream) == 0 && _fseeki64(stream, 0, SEEK_SET) == 0)
        memory->text = gm_mem_new((size_t)size + 1, 1);
    if (memory->text != NULL && fread(memory->text, 1, (size_t)size, stream) != (size_t)size) {
        gm_mem_free(memory->text);
        memory->text = NULL;
    }
    memory->size_bytes = memory->text != NULL ? (size_t)size : 0;
    memory->stream = NULL;
    (void)fclose(stream);
    return memory->text;
}

/* ---- locks, metadata and hints ---- */

/* Locks on Windows are mandatory, so a byte far beyond the file's data is locked instead. */
enum gm_status gm_file_try_lock(struct gm_file *file, struct gm_error *err)
{
    OVERLAPPED place = overlapped_at(LOCKED_BYTE);
    if (LockFileEx(file->handle, LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0,
                   &place))
        return GM_OK;
    return GetLastError() == ERROR_LOCK_VIOLATION
               ? gm_error_set(err, GM_BUSY, "%s: locked by another process", file->name)
               : gm_error_set(err, GM_UNSUPPORTED, "%s: its file system has no locks", file->name);
}

static uint64_t unix_ns_of(LARGE_INTEGER time)
{
    return time.QuadPart > UNIX_EPOCH ? (uint64_t)(time.QuadPart - UNIX_EPOCH) * 100 : 0;
}

DWORD gm_handle_info(HANDLE handle, struct gm_file_info *out)
{
    BY_HANDLE_FILE_INFORMATION file;
    FILE_BASIC_INFO times;
    FILE_STANDARD_INFO sizes;
    const DWORD type = GetFileType(handle);
    *out = (struct gm_file_info){.kind = type == FILE_TYPE_PIPE ? GM_KIND_PIPE : GM_KIND_OTHER};
    if (type != FILE_TYPE_DISK)
        return ERROR_SUCCESS;
    if (!GetFileInformationByHandle(handle, &file) ||
        !GetFileInformationByHandleEx(handle, FileBasicInfo, &times, sizeof times) ||
        !GetFileInformationByHandleEx(handle, FileStandardInfo, &sizes, sizeof sizes))
        return GetLastError();
    const bool reparsed = (file.dwFileAttributes & FILE_ATTRIBUTE_REPARSE_POINT) != 0;
    *out = (struct gm_file_info){
        .kind = reparsed && is_link(handle) ? GM_KIND_LINK
                : sizes.Directory           ? GM_KIND_FOLDER
                                            : GM_KIND_FILE,
        .id = {file.dwVolumeSerialNumber, (uint64_t)file.nFileIndexHigh << 32 | file.nFileIndexLow},
        .size_bytes = (uint64_t)sizes.EndOfFile.QuadPart,
        .stored_bytes =
            (uint64_t)sizes.AllocationSize.QuadPart / gm_u64_max(sizes.NumberOfLinks, 1),
        .name_count = sizes.DeletePending ? 0 : sizes.NumberOfLinks,
        .accessed_unix_s = unix_ns_of(times.LastAccessTime) / 1000000000,
        .written_unix_s = unix_ns_of(times.LastWriteTime) / 1000000000,
        /* FAT records no change time, so the write time stands in for it. */
        .changed_ns =
            unix_ns_of(times.ChangeTime.QuadPart != 0 ? times.ChangeTime : times.LastWriteTime),
    };
    gm_security_access_read(handle, out);
    out->mode = (sizes.Directory ? 0755u : 0644u) & (out->is_private ? 0700u : 0777u);
    return ERROR_SUCCESS;
}

enum gm_status gm_file_info(struct gm_file *file, struct gm_file_info *out, struct gm_error *err)
{
    return gm_error_win32(err, gm_handle_info(file->handle, out), file->name, "cannot stat");
}

enum gm_status gm_file_disk(struct gm_file *file, struct gm_disk *out, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    *out = (struct gm_disk){0};
    if (file->path == NULL || gm_path_from_wide(file->path, path) != ERROR_SUCCESS)
        return GM_OK;
    /* Use the file's folder, since the file itself may have been renamed after it was opened. */
    path[gm_path_name(path) - path] = '\0';
    return gm_error_reword(err, gm_path_disk_space(path, out, err), file->name, "cannot stat");
}

/* Callers only ever widen access to a file that was created private, so that is the only change
   supported here. */
void gm_file_mode_set(struct gm_file *file, gm_file_mode mode)
{
    if ((mode & 077) != 0 && (file->flags & GM_FILE_PRIVATE) != 0)
        gm_security_inherit(file->path);
}

/* The allocation is only ever increased, since a smaller one would truncate the file. */
enum gm_status gm_file_reserve(struct gm_file *file, uint64_t offset_bytes, uint64_t size_bytes,
                               struct gm_error *err)
{
    FILE_STANDARD_INFO now;
    FILE_ALLOCATION_INFO room = {.AllocationSize.QuadPart = (LONGLONG)(offset_bytes + size_bytes)};
    if (!GetFileInformationByHandleEx(file->handle, FileStandardInfo, &now, sizeof now) ||
        room.AllocationSize.QuadPart <= now.AllocationSize.QuadPart ||
        room.AllocationSize.QuadPart <= now.EndOfFile.QuadPart)
        return GM_OK;
    const DWORD code = gm_win32_error_code(
        SetFileInformationByHandle(file->handle, FileAllocationInfo, &room, sizeof room));
    return gm_error_win32(NULL, code, "", "") == GM_NO_SPACE
               ? gm_error_win32(err, code, file->name, "cannot grow")
               : GM_OK;
}

/* There is nothing to do, since Windows' cache manager starts writing within a second by itself. */
void gm_file_write_ahead(struct gm_file *file)
{
    (void)file;
}

/* Windows drops a file from its cache when the file is opened without buffering. */
void gm_file_cache_drop(struct gm_file *file)
{
    HANDLE direct = ReOpenFile(file->handle, GENERIC_READ, SHARE_ALL, FILE_FLAG_NO_BUFFERING);
    if (direct != INVALID_HANDLE_VALUE)
        (void)CloseHandle(direct);
}
