/* Open files. They are binary, may be larger than 4 GiB, and are not inherited by children. An open
   file does not keep others from renaming, replacing or removing it. It remembers its name for its
   errors, which base/os/error.h describes. Threads may share one for the calls that take an offset.
   On Windows, a call waits some seconds for a file that another program has opened exclusively. */
#ifndef GM_BASE_OS_FILE_H
#define GM_BASE_OS_FILE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "foundations/base/bytes.h"
#include "foundations/base/os/error.h"

struct gm_file;

enum gm_file_flag {
    GM_FILE_READ = 1 << 0,
    GM_FILE_WRITE = 1 << 1,
    GM_FILE_CREATE = 1 << 2,    /* A missing file is made, and everybody may read it. */
    GM_FILE_NEW = 1 << 3,       /* The file is created, or the call fails with GM_EXISTS. */
    GM_FILE_PRIVATE = 1 << 4,   /* A newly created file is accessible only to its owner. */
    GM_FILE_TRUNCATE = 1 << 5,  /* The file is emptied. */
    GM_FILE_APPEND = 1 << 6,    /* Every write goes to the end. */
    GM_FILE_NO_FOLLOW = 1 << 7, /* A symbolic link is refused. */
    GM_FILE_NO_WAIT = 1 << 8,   /* Opening a named pipe does not wait for its writer. */
    GM_FILE_STDIO = 1 << 9,     /* The file has a stream of <stdio.h>: see gm_file_stdio. */
};

/* Who may use a file or folder, written as the octal mode of chmod. A system without such modes
   only tells private ones, such as 0600 and 0700, from those that have their folder's rights. */
typedef unsigned gm_file_mode;

enum gm_file_kind {
    GM_KIND_OTHER,
    GM_KIND_FILE,
    GM_KIND_FOLDER,
    GM_KIND_LINK, /* a symbolic link */
    GM_KIND_PIPE,
};

/* Two names lead to the same file if both numbers are equal. */
struct gm_file_id {
    uint64_t disk, number;
};

struct gm_file_info {
    enum gm_file_kind kind;
    struct gm_file_id id;
    uint64_t size_bytes;
    /* The disk space that the file takes. On Windows, where hard links stand in for symbolic ones,
       that space is divided equally among the file's names. */
    uint64_t stored_bytes;
    /* The number of hard links, which is 0 for an open file that was removed. */
    uint64_t name_count;
    uint64_t accessed_unix_s;
    uint64_t written_unix_s;
    /* This timestamp differs after any change to the file, even one that restores its other
       times. */
    uint64_t changed_ns;
    gm_file_mode mode;
    bool is_ours;      /* The file belongs to the user who runs this process. */
    bool is_private;   /* No other user may read or write the file. */
    bool others_write; /* Some other user may write the file. */
};

/* A disk's size and free space. All are 0 on network file systems that report no size. */
struct gm_disk {
    uint64_t size_bytes;
    uint64_t free_bytes;      /* This includes the space reserved for the administrator. */
    uint64_t available_bytes; /* This is what an ordinary user may fill. */
};

static inline bool gm_file_id_equal(struct gm_file_id a, struct gm_file_id b)
{
    return a.disk == b.disk && a.number == b.number;
}

/* ---- opening and closing ---- */

/* In all three functions that open a file, *out is NULL on failure. */
enum gm_status gm_file_open(const char *path, unsigned flags, struct gm_file **out,
                            struct gm_error *err) GM_MUST_USE;
/* Makes a private file for reading and writing. The six X's at the end of `path` are replaced so
   that the name is new. Its errors give `name`, since users do not know the temporary one. */
enum gm_status gm_file_open_unique(char *path, const char *name, struct gm_file **out,
                                   struct gm_error *err) GM_MUST_USE;
/* Opens a second handle to the standard input. Error messages call it `name`. */
enum gm_status gm_file_open_stdin(const char *name, struct gm_file **out,
                                  struct gm_error *err) GM_MUST_USE;

/* Closes *file unless it is NULL, and sets it to NULL. */
void gm_file_close(struct gm_file **file);
/* Closes *file like gm_file_close, but reports it if buffered writes have failed. */
enum gm_status gm_file_close_checked(struct gm_file **file, struct gm_error *err) GM_MUST_USE;

/* ---- reading and writing ---- */

/* Waits for some bytes, and reads at most `size_bytes`. *got_bytes is 0 only at the end. */
enum gm_status gm_file_read_some(struct gm_file *file, void *out, size_t size_bytes,
                                 size_t *got_bytes, struct gm_error *err) GM_MUST_USE;
/* Reads `size_bytes`, or fewer where the file ends. The file's position is undefined afterwards. */
enum gm_status gm_file_read_at(struct gm_file *file, uint64_t offset_bytes, void *out,
                               size_t size_bytes, size_t *got_bytes,
                               struct gm_error *err) GM_MUST_USE;
/* These write everything or fail. gm_file_write_at leaves the file's position undefined. */
enum gm_status gm_file_write_all(struct gm_file *file, const void *data, size_t size_bytes,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_file_write_at(struct gm_file *file, uint64_t offset_bytes, const void *data,
                                size_t size_bytes, struct gm_error *err) GM_MUST_USE;
/* Sets the position of the file, or of its stream if it has one. */
enum gm_status gm_file_seek(struct gm_file *file, uint64_t offset_bytes,
                            struct gm_error *err) GM_MUST_USE;
/* Truncates the file, or extends it with zeros. */
enum gm_status gm_file_resize(struct gm_file *file, uint64_t size_bytes,
                              struct gm_error *err) GM_MUST_USE;
/* Waits until what was written, also to the stream, would survive a power cut. A file system that
   has no way to promise that counts as a success. */
enum gm_status gm_file_sync(struct gm_file *file, struct gm_error *err) GM_MUST_USE;

/* ---- streams ---- */

/* Returns the stream of a file that was opened with GM_FILE_STDIO. It is closed with the file. If
   the file was opened for both reading and writing, the stream only reads. */
FILE *gm_file_stdio(struct gm_file *file);

/* Reads a line of any length, with its newline if it has one, and returns its size. Returns 0 at
   the end of the file and after an error, which ferror tells apart. *line is NULL at first, grows
   as needed, and is freed with gm_mem_free. */
size_t gm_stdio_line_read(FILE *stream, char **line, size_t *room_bytes);

/* A stream that collects what is printed to it. The struct must not move while it is open. */
struct gm_memory_stream {
    FILE *stream;
    char *text;
    size_t size_bytes;
};
/* Returns the stream, or NULL if memory runs out. */
FILE *gm_memory_stream_open(struct gm_memory_stream *memory) GM_MUST_USE;
/* Closes the stream and returns its text, or NULL if memory ran out. Free it with gm_mem_free. */
char *gm_memory_stream_close(struct gm_memory_stream *memory) GM_MUST_USE;

/* ---- locks, metadata and hints ---- */

/* Takes an advisory lock on the file until it is closed or the process ends. The lock excludes only
   others who ask for it, and never a reader or writer. Returns GM_BUSY if it is taken, and
   GM_UNSUPPORTED on a file system without locks. */
enum gm_status gm_file_try_lock(struct gm_file *file, struct gm_error *err) GM_MUST_USE;

enum gm_status gm_file_info(struct gm_file *file, struct gm_file_info *out,
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_file_disk(struct gm_file *file, struct gm_disk *out,
                            struct gm_error *err) GM_MUST_USE;
/* Does nothing on a file system without modes. */
void gm_file_mode_set(struct gm_file *file, gm_file_mode mode);

/* Preallocates disk space for a range that will be written, without changing the file's size. It
   fails only if the disk is full, since not every file system supports preallocation. */
enum gm_status gm_file_reserve(struct gm_file *file, uint64_t offset_bytes, uint64_t size_bytes,
                               struct gm_error *err) GM_MUST_USE;
/* Starts writing the file's dirty pages to disk, so that a later sync has less to wait for. */
void gm_file_write_ahead(struct gm_file *file);
/* Asks the system to drop the file from its cache, so that the next read measures the disk. */
void gm_file_cache_drop(struct gm_file *file);

#endif
