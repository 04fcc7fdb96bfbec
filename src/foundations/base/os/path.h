/* Paths, and operations on files by name. Inside the program a path is UTF-8 with forward slashes
   on every system. Only the root differs ("/" or "C:/"), so callers use gm_path_is_absolute instead
   of looking for a slash. base/os/error.h describes the errors. */
#ifndef GM_BASE_OS_PATH_H
#define GM_BASE_OS_PATH_H

#include "foundations/base/os/file.h"

enum { GM_PATH_MAX = 4096 }; /* The longest path, with its terminating zero. */

/* Converts a path from this system's native spelling to the program's, in place; it never gets
   longer. On Windows, backslashes become slashes. The functions of base/os/ accept both
   spellings. */
void gm_path_import(char *path);
/* Returns the length of the path's root, such as "/", "C:/" or "//server/share/", or 0 for a
   relative path. */
size_t gm_path_root_length(const char *path);
bool gm_path_is_absolute(const char *path);
/* Returns the part after the last separator, which is the whole path if it has none. */
const char *gm_path_name(const char *path);
/* Finds the absolute path of an existing file, without links, "." or "..". */
enum gm_status gm_path_resolve(const char *path, char out[static GM_PATH_MAX],
                               struct gm_error *err) GM_MUST_USE;
enum gm_status gm_path_current(char out[static GM_PATH_MAX], struct gm_error *err) GM_MUST_USE;

/* ---- queries, which follow symbolic links unless they say otherwise ---- */

/* All of these answer false if they cannot find out. */
bool gm_path_exists(const char *path);
bool gm_path_is_file(const char *path);
bool gm_path_is_folder(const char *path);
bool gm_path_is_readable(const char *path);
bool gm_path_is_program(const char *path);
bool gm_path_is_same(const char *path, const char *other);
/* Whether anything has this name, even a link that leads nowhere. */
bool gm_path_is_taken(const char *path);

/* These get a file's metadata, and zero *out on failure. gm_path_link_info describes a symbolic
   link itself rather than its target. */
enum gm_status gm_path_info(const char *path, struct gm_file_info *out,
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_path_link_info(const char *path, struct gm_file_info *out,
                                 struct gm_error *err) GM_MUST_USE;
/* Returns 0 for a file that is missing. */
uint64_t gm_path_size_bytes(const char *path);
enum gm_status gm_path_disk_space(const char *path, struct gm_disk *out,
                                  struct gm_error *err) GM_MUST_USE;

/* ---- changes ---- */

/* Renames a file or folder atomically. An existing file at `to` is replaced, even while it is open,
   and no reader finds the name missing. Errors name `to`.

   On Windows the rename is not atomic for an open file outside NTFS, which is first moved aside, or
   for a folder with open files. It returns GM_BUSY if another program keeps holding the folder. */
enum gm_status gm_path_rename(const char *from, const char *to, struct gm_error *err) GM_MUST_USE;
/* Removes a file or a link. Returns GM_NOT_FOUND if it does not exist. */
enum gm_status gm_path_remove(const char *path, struct gm_error *err) GM_MUST_USE;
/* Removes a file or a link, and ignores any failure. */
void gm_path_discard(const char *path);
/* Creates a hard link. Not every file system supports that. */
enum gm_status gm_path_link(const char *from, const char *to, struct gm_error *err) GM_MUST_USE;
/* Makes `path` lead to `target`, which is absolute or relative to the folder of `path`. This is a
   symbolic link where users may make those, and otherwise a hard link. */
enum gm_status gm_path_symlink_or_link(const char *target, const char *path,
                                       struct gm_error *err) GM_MUST_USE;
/* Syncs the folder of `path`, so that a file that was created or renamed there survives a crash. */
enum gm_status gm_path_name_sync(const char *path, struct gm_error *err);

#endif
