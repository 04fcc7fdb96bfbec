/* Paths, and what can be done with a file by its name. Inside the program a path is UTF-8 with
   forward slashes on every system. Only its beginning differs, so callers ask gm_path_is_absolute
   instead of looking for a slash. base/os/error.h describes the errors. */
#ifndef GM_BASE_OS_PATH_H
#define GM_BASE_OS_PATH_H

#include "base/os/file.h"

enum { GM_PATH_MAX = 4096 }; /* The longest path, with its terminating zero. */

/* Rewrites a path as this system's users write it into the program's form, which is never longer.
   On Windows backslashes become slashes. The functions of base/os/ also take the users' form. */
void gm_path_import(char *path);
/* Returns the length of the beginning that is no folder's name, such as "/", "C:/" or
   "//server/share/". It is 0 for a relative path. */
size_t gm_path_root_length(const char *path);
bool gm_path_is_absolute(const char *path);
/* Returns the part after the last separator, which is the whole path if it has none. */
const char *gm_path_name(const char *path);
/* Finds the absolute path of an existing file, without links, "." or "..". */
enum gm_status gm_path_resolve(const char *path, char out[static GM_PATH_MAX],
                               struct gm_error *err) GM_MUST_USE;
enum gm_status gm_path_current(char out[static GM_PATH_MAX], struct gm_error *err) GM_MUST_USE;

/* ---- questions, which follow symbolic links unless they say otherwise ---- */

/* All of these answer false if they cannot find out. */
bool gm_path_exists(const char *path);
bool gm_path_is_file(const char *path);
bool gm_path_is_folder(const char *path);
bool gm_path_is_readable(const char *path);
bool gm_path_is_program(const char *path);
bool gm_path_is_same(const char *path, const char *other);
/* Whether anything has this name, even a link that leads nowhere. */
bool gm_path_is_taken(const char *path);

/* On failure, *out is zeroed. The second describes a symbolic link itself. */
enum gm_status gm_path_info(const char *path, struct gm_file_info *out,
                            struct gm_error *err) GM_MUST_USE;
enum gm_status gm_path_link_info(const char *path, struct gm_file_info *out,
                                 struct gm_error *err) GM_MUST_USE;
/* Returns 0 for a file that is missing. */
uint64_t gm_path_size_bytes(const char *path);
enum gm_status gm_path_disk(const char *path, struct gm_disk *out,
                            struct gm_error *err) GM_MUST_USE;

/* ---- changes ---- */

/* Gives a file or folder another name in one step. A file that had the name is replaced, even while
   it is open, and no reader finds the name missing. Errors name `to`.

   Windows takes several steps for an open file outside NTFS, which is first moved aside, and for a
   folder with open files. It returns GM_BUSY for a folder that another program goes on holding. */
enum gm_status gm_path_rename(const char *from, const char *to, struct gm_error *err) GM_MUST_USE;
/* Removes a file or a link. One that is missing is GM_NOT_FOUND. */
enum gm_status gm_path_remove(const char *path, struct gm_error *err) GM_MUST_USE;
/* Does the same for a caller that has no use for a failure. */
void gm_path_discard(const char *path);
/* Gives the file a second name, as a hard link. Not every file system can. */
enum gm_status gm_path_link(const char *from, const char *to, struct gm_error *err) GM_MUST_USE;
/* Makes `path` lead to `target`, which is absolute or relative to the folder of `path`. This is a
   symbolic link where users may make those, and otherwise a hard link. */
enum gm_status gm_path_alias(const char *target, const char *path,
                             struct gm_error *err) GM_MUST_USE;
/* Syncs the folder of `path`, so that a file that was made or renamed there keeps its name. */
enum gm_status gm_path_name_sync(const char *path, struct gm_error *err);

#endif
