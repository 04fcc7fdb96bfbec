#include "foundations/base/os/file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/posix/native.h"

enum { BLOCK_BYTES = 512 }; /* the unit of st_blocks */

struct gm_file {
    int fd;
    FILE *stream; /* NULL without GM_FILE_STDIO */
    bool stream_writes;
    char name[];
};

static enum gm_status ok_or_errno(const struct gm_file *file, bool done, const char *what,
                                  struct gm_error *err)
{
    return done ? GM_OK : gm_error_errno(err, errno, file->name, what);
}

/* ---- opening and closing ---- */

int gm_file_open_flags(unsigned flags)
{
    static const struct {
        unsigned ours;
        int native;
    } table[] = {
        {GM_FILE_CREATE, O_CREAT},  {GM_FILE_NEW, O_CREAT | O_EXCL}, {GM_FILE_TRUNCATE, O_TRUNC},
        {GM_FILE_APPEND, O_APPEND}, {GM_FILE_NO_FOLLOW, O_NOFOLLOW}, {GM_FILE_NO_WAIT, O_NONBLOCK},
    };
    assert((flags & (GM_FILE_READ | GM_FILE_WRITE)) != 0);
    int native = (flags & GM_FILE_WRITE) == 0  ? O_RDONLY
                 : (flags & GM_FILE_READ) == 0 ? O_WRONLY
                                               : O_RDWR;
    for (size_t i = 0; i < sizeof table / sizeof *table; i++)
        native |= (flags & table[i].ours) != 0 ? table[i].native : 0;
    return native | O_CLOEXEC;
}

enum gm_status gm_file_from_descriptor(int fd, unsigned flags, const char *name, const char *what,
                                       struct gm_file **out, struct gm_error *err)
{
    *out = NULL;
    if (fd < 0)
        return gm_error_errno(err, errno, name, what);
    const size_t name_size = strlen(name) + 1;
    const bool buffered = (flags & GM_FILE_STDIO) != 0, reads = (flags & GM_FILE_READ) != 0;
    struct gm_file *file = gm_mem_new(1, sizeof *file + name_size);
    if (file != NULL && buffered)
        file->stream = fdopen(fd, reads ? "r" : (flags & GM_FILE_APPEND) != 0 ? "a" : "w");
    if (file == NULL || (buffered && file->stream == NULL)) {
        gm_mem_free(file);
        (void)close(fd);
        return gm_error_errno(err, ENOMEM, name, what);
    }
    file->fd = fd;
    file->stream_writes = buffered && !reads;
    memcpy(file->name, name, name_size);
    *out = file;
    return GM_OK;
}

enum gm_status gm_file_open(const char *path, unsigned flags, struct gm_file **out,
                            struct gm_error *err)
{
    /* A write-only stream is created with mode 0666, as by fopen, so that the umask decides the
       group's rights. */
    const mode_t mode = (flags & GM_FILE_PRIVATE) != 0                              ? 0600
                        : (flags & (GM_FILE_STDIO | GM_FILE_READ)) == GM_FILE_STDIO ? 0666
                                                                                    : 0644;
    return gm_file_from_descriptor(open(path, gm_file_open_flags(flags), mode), flags, path,
                                   (flags & GM_FILE_NEW) != 0 ? "cannot create" : "cannot open",
                                   out, err);
}

enum gm_status gm_file_open_unique(char *path, const char *name, struct gm_file **out,
                                   struct gm_error *err)
{
    const int fd = mkostemp(path, O_CLOEXEC);
    const enum gm_status status = gm_file_from_descriptor(fd, 0, name, "cannot create", out, err);
    if (status != GM_OK && fd >= 0)
        (void)unlink(path);
    return status;
}

enum gm_status gm_file_open_stdin(const char *name, struct gm_file **out, struct gm_error *err)
{
    return gm_file_from_descriptor(fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0), 0, name, "cannot open",
                                   out, err);
}

enum gm_status gm_file_close_checked(struct gm_file **file, struct gm_error *err)
{
    struct gm_file *open = *file;
    if (open == NULL)
        return GM_OK;
    const int rc = open->stream != NULL ? fclose(open->stream) : close(open->fd);
    const enum gm_status status = ok_or_errno(open, rc == 0, "cannot write", err);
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

enum gm_status gm_file_read_some(struct gm_file *file, void *out, size_t size_bytes,
                                 size_t *got_bytes, struct gm_error *err)
{
    ssize_t got;
    while ((got = read(file->fd, out, size_bytes)) < 0 && errno == EINTR)
        continue;
    *got_bytes = got < 0 ? 0 : (size_t)got;
    return ok_or_errno(file, got >= 0, "cannot read", err);
}

enum gm_status gm_file_read_at(struct gm_file *file, uint64_t offset_bytes, void *out,
                               size_t size_bytes, size_t *got_bytes, struct gm_error *err)
{
    for (*got_bytes = 0; *got_bytes < size_bytes;) {
        const ssize_t got = pread(file->fd, (uint8_t *)out + *got_bytes, size_bytes - *got_bytes,
                                  (off_t)(offset_bytes + *got_bytes));
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return ok_or_errno(file, got == 0, "cannot read", err);
        *got_bytes += (size_t)got;
    }
    return GM_OK;
}

/* Writes at the file's position if `offset_bytes` is NULL. */
static enum gm_status bytes_write(struct gm_file *file, const uint64_t *offset_bytes,
                                  const uint8_t *data, size_t size_bytes, struct gm_error *err)
{
    for (size_t done = 0; done < size_bytes;) {
        const ssize_t put = offset_bytes == NULL ? write(file->fd, data + done, size_bytes - done)
                                                 : pwrite(file->fd, data + done, size_bytes - done,
                                                          (off_t)(*offset_bytes + done));
        if (put < 0 && errno != EINTR)
            return ok_or_errno(file, false, "cannot write", err);
        done += put < 0 ? 0 : (size_t)put;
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
    const bool done = file->stream != NULL
                          ? fseeko(file->stream, (off_t)offset_bytes, SEEK_SET) == 0
                          : lseek(file->fd, (off_t)offset_bytes, SEEK_SET) >= 0;
    return ok_or_errno(file, done, "cannot read", err);
}

enum gm_status gm_file_resize(struct gm_file *file, uint64_t size_bytes, struct gm_error *err)
{
    return ok_or_errno(file, ftruncate(file->fd, (off_t)size_bytes) == 0, "cannot write", err);
}

enum gm_status gm_descriptor_sync(int fd, const char *name, struct gm_error *err)
{
    /* Network shares often cannot sync a folder. */
    if (fsync(fd) == 0 || errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP)
        return GM_OK;
    return gm_error_errno(err, errno, name, "cannot sync");
}

enum gm_status gm_file_sync(struct gm_file *file, struct gm_error *err)
{
    GM_TRY(
        ok_or_errno(file, !file->stream_writes || fflush(file->stream) == 0, "cannot write", err));
    return gm_descriptor_sync(file->fd, file->name, err);
}

/* ---- streams ---- */

FILE *gm_file_stdio(struct gm_file *file)
{
    assert(file->stream != NULL);
    return file->stream;
}

size_t gm_stdio_line_read(FILE *stream, char **line, size_t *room_bytes)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the caller keeps the line */
    const ssize_t size_bytes = getline(line, room_bytes, stream);
    return size_bytes < 0 ? 0 : (size_t)size_bytes;
}

FILE *gm_memory_stream_open(struct gm_memory_stream *memory)
{
    *memory = (struct gm_memory_stream){0};
    return memory->stream = open_memstream(&memory->text, &memory->size_bytes);
}

char *gm_memory_stream_close(struct gm_memory_stream *memory)
{
    if (memory->stream != NULL && fclose(memory->stream) != 0) {
        gm_mem_free(memory->text);
        memory->text = NULL;
    }
    memory->stream = NULL;
    return memory->text;
}

/* ---- locks, metadata and hints ---- */

enum gm_status gm_descriptor_try_lock(int fd, const char *name, struct gm_error *err)
{
    if (flock(fd, LOCK_EX | LOCK_NB) == 0)
        return GM_OK;
    return errno == EWOULDBLOCK
               ? gm_error_set(err, GM_BUSY, "%s: locked by another process", name)
               : gm_error_set(err, GM_UNSUPPORTED, "%s: its file system has no locks", name);
}

enum gm_status gm_file_try_lock(struct gm_file *file, struct gm_error *err)
{
    return gm_descriptor_try_lock(file->fd, file->name, err);
}

void gm_file_info_from_stat(const struct stat *from, struct gm_file_info *out)
{
    *out = (struct gm_file_info){
        .kind = S_ISREG(from->st_mode)    ? GM_KIND_FILE
                : S_ISDIR(from->st_mode)  ? GM_KIND_FOLDER
                : S_ISLNK(from->st_mode)  ? GM_KIND_LINK
                : S_ISFIFO(from->st_mode) ? GM_KIND_PIPE
                                          : GM_KIND_OTHER,
        .id = {from->st_dev, from->st_ino},
        .size_bytes = (uint64_t)from->st_size,
        .stored_bytes = (uint64_t)from->st_blocks * BLOCK_BYTES,
        .name_count = from->st_nlink,
        .accessed_unix_s = (uint64_t)from->st_atim.tv_sec,
        .written_unix_s = (uint64_t)from->st_mtim.tv_sec,
        .changed_ns = (uint64_t)from->st_ctim.tv_sec * 1000000000 + (uint64_t)from->st_ctim.tv_nsec,
        .mode = from->st_mode & 07777,
        .is_ours = from->st_uid == geteuid(),
        .is_private = (from->st_mode & (S_IRWXG | S_IRWXO)) == 0,
        .others_write = (from->st_mode & (S_IWGRP | S_IWOTH)) != 0,
    };
}

enum gm_status gm_file_info(struct gm_file *file, struct gm_file_info *out, struct gm_error *err)
{
    struct stat info;
    *out = (struct gm_file_info){0};
    if (fstat(file->fd, &info) != 0)
        return ok_or_errno(file, false, "cannot stat", err);
    gm_file_info_from_stat(&info, out);
    return GM_OK;
}

enum gm_status gm_descriptor_disk_space(int fd, const char *name, struct gm_disk *out,
                                        struct gm_error *err)
{
    struct statvfs disk;
    *out = (struct gm_disk){0};
    if (fstatvfs(fd, &disk) != 0)
        return gm_error_errno(err, errno, name, "cannot stat");
    *out = (struct gm_disk){.size_bytes = (uint64_t)disk.f_blocks * disk.f_frsize,
                            .free_bytes = (uint64_t)disk.f_bfree * disk.f_frsize,
                            .available_bytes = (uint64_t)disk.f_bavail * disk.f_frsize};
    return GM_OK;
}

enum gm_status gm_file_disk(struct gm_file *file, struct gm_disk *out, struct gm_error *err)
{
    return gm_descriptor_disk_space(file->fd, file->name, out, err);
}

void gm_file_mode_set(struct gm_file *file, gm_file_mode mode)
{
    (void)fchmod(file->fd, mode);
}

enum gm_status gm_file_reserve(struct gm_file *file, uint64_t offset_bytes, uint64_t size_bytes,
                               struct gm_error *err)
{
    const int rc = fallocate(file->fd, FALLOC_FL_KEEP_SIZE, (off_t)offset_bytes, (off_t)size_bytes);
    return ok_or_errno(file, rc == 0 || (errno != ENOSPC && errno != EDQUOT), "cannot grow", err);
}

/* posix_fadvise would also start the writeback, but would drop cached pages that are read next. */
void gm_file_write_ahead(struct gm_file *file)
{
    (void)sync_file_range(file->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
}

void gm_file_cache_drop(struct gm_file *file)
{
    (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_DONTNEED);
}
