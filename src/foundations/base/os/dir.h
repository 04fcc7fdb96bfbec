/* Folders: making, listing and searching them, and holding one open. base/os/error.h describes the
   errors. */
#ifndef GM_BASE_OS_DIR_H
#define GM_BASE_OS_DIR_H

#include "foundations/base/names.h"
#include "foundations/base/os/file.h"

/* Makes one folder in an existing one, or returns GM_EXISTS. gm_dir_make also makes the parents. */
enum gm_status gm_dir_create(const char *path, gm_file_mode mode, struct gm_error *err) GM_MUST_USE;
/* Makes a private folder. The six X's at the end of `path` are replaced so that the name is new. */
enum gm_status gm_dir_create_unique(char *path, struct gm_error *err) GM_MUST_USE;
/* Removes a folder if it is empty. Callers that only tidy up may ignore the status. */
enum gm_status gm_dir_remove(const char *path, struct gm_error *err);
/* Checks that this user may make files in the folder. */
enum gm_status gm_dir_write_check(const char *path, struct gm_error *err) GM_MUST_USE;

/* ---- listing and searching ---- */

/* Sets *out to the sorted names in the folder, without "." and "..". After a failure the list is
   empty, so a caller to whom a missing folder is an empty one may ignore the status. */
enum gm_status gm_dir_list(const char *path, struct gm_names *out, struct gm_error *err);
/* Appends the paths of this folder and of all folders below it. Links are followed, except for
   cycles, and unreadable folders are left out. It fails only if memory runs out. */
enum gm_status gm_dir_tree_find(const char *path, struct gm_names *out) GM_MUST_USE;

/* Appends the sorted paths that match a glob pattern. On every system, patterns are the shell's:
   `*`, `?` and `[a-z]`, with a backslash as the escape. A wildcard does not match a name's leading
   dot. It fails only if memory runs out, and may then have appended some paths. */
enum gm_status gm_pattern_find(const char *pattern, struct gm_names *out);
/* Whether `text` matches a glob pattern. Unlike in gm_pattern_find, a wildcard also matches leading
   dots and slashes. */
bool gm_pattern_matches(const char *pattern, const char *text);

/* ---- an open folder ---- */

/* A handle to an open folder, which threads may share. On POSIX it refers to the same folder even
   after that was moved or removed, or another was mounted over it. On Windows it refers to whatever
   is now at the absolute path that was opened. Errors about a file in it give only that file's
   name. */
struct gm_dir;

/* On failure, *out is NULL. */
enum gm_status gm_dir_open(const char *path, struct gm_dir **out, struct gm_error *err) GM_MUST_USE;
/* Closes *dir unless it is NULL, and sets it to NULL. */
void gm_dir_close(struct gm_dir **dir);
/* Makes the handle `dir` refer to the same folder as `other`, atomically for threads that use
   it. */
enum gm_status gm_dir_handle_retarget(struct gm_dir *dir, const struct gm_dir *other,
                                      struct gm_error *err) GM_MUST_USE;

/* These list, describe, sync and lock an open folder, like gm_dir_list and the functions of the
   same names in base/os/file.h. */
enum gm_status gm_dir_names(struct gm_dir *dir, struct gm_names *out,
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_dir_info(struct gm_dir *dir, struct gm_file_info *out,
                           struct gm_error *err) GM_MUST_USE;
enum gm_status gm_dir_sync(struct gm_dir *dir, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_dir_try_lock(struct gm_dir *dir, struct gm_error *err) GM_MUST_USE;
/* Gets the size and free space of the folder's disk. Fails if this user may not create files
   there. */
enum gm_status gm_dir_writable_disk_space(struct gm_dir *dir, struct gm_disk *out,
                                          struct gm_error *err) GM_MUST_USE;

/* These work on a file in the folder. gm_dir_file_info does not follow a link. */
enum gm_status gm_dir_file_open(struct gm_dir *dir, const char *name, unsigned flags,
                                struct gm_file **out, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_dir_file_info(struct gm_dir *dir, const char *name, struct gm_file_info *out,
                                struct gm_error *err) GM_MUST_USE;
enum gm_status gm_dir_file_rename(struct gm_dir *dir, const char *from, const char *to,
                                  struct gm_error *err) GM_MUST_USE;
void gm_dir_file_discard(struct gm_dir *dir, const char *name);

#endif
