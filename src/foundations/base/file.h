/* Files: whole reads with a limit, and writes that appear under their final name whole or not at
   all. base/os/error.h describes the errors. */
#ifndef GM_BASE_FILE_H
#define GM_BASE_FILE_H

#include "foundations/base/bytes.h"
#include "foundations/base/os/dir.h"
#include "foundations/base/os/file.h"
#include "foundations/base/os/path.h"

/* Appends the whole file to `out`; GM_LIMIT when it is longer than the buffer may grow. */
enum gm_status gm_file_read(const char *path, struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

/* Writes a draft (own/draft.h) beside `path`, syncs it, renames it, syncs the folder. On failure
 * the draft is removed and what stood under `path` is untouched. */
enum gm_status gm_file_write(const char *path, gm_file_mode mode, struct gm_bytes content,
                             struct gm_error *err) GM_MUST_USE;

/* Does the same, but replaces nothing. GM_EXISTS: the file is there with other content. */
enum gm_status gm_file_create(const char *path, gm_file_mode mode, struct gm_bytes content,
                              struct gm_error *err) GM_MUST_USE;

/* The same for content that is produced in parts: open, write..., then commit or discard. */
struct gm_file_writer {
    struct gm_file *file;
    char *path;
    char *temporary;
};
enum gm_status gm_file_writer_open(struct gm_file_writer *writer, const char *path,
                                   gm_file_mode mode, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_file_writer_write(struct gm_file_writer *writer, const void *data,
                                    size_t size_bytes, struct gm_error *err) GM_MUST_USE;
/* Frees the writer, whatever it returns. */
enum gm_status gm_file_writer_commit(struct gm_file_writer *writer,
                                     struct gm_error *err) GM_MUST_USE;
void gm_file_writer_discard(struct gm_file_writer *writer);

/* Returns GM_NO_SPACE if the file's disk has less room. The reason is GM_REASON_DISK_FULL unless
   even the empty disk would be too small. */
enum gm_status gm_file_room_check(struct gm_file *file, const char *path, uint64_t size_bytes,
                                  struct gm_error *err) GM_MUST_USE;

/* Takes the file, which is made if need be, for as long as this process lives or *lock is open.
   GM_BUSY: another has it. A file system without locks gives none: GM_OK, and *lock is NULL. */
enum gm_status gm_file_lock(const char *path, struct gm_file **lock,
                            struct gm_error *err) GM_MUST_USE;

/* As mkdir -p. */
enum gm_status gm_dir_make(const char *path, gm_file_mode mode, struct gm_error *err) GM_MUST_USE;
/* "folder/name" on the heap, NULL without memory; the folder part of a path likewise. */
char *gm_path_join(const char *folder, const char *name) GM_MUST_USE;
char *gm_path_folder(const char *path) GM_MUST_USE;
/* Writes "folder/name" into `out`, and returns that. A path that is too long becomes "", on which
   every file operation fails. */
char *gm_path_make(char out[static GM_PATH_MAX], const char *folder, const char *name);

#endif
