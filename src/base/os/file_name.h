/* Names and paths that arrive in other people's files. Names are judged alike on every system, so
   that a file means the same wherever it is read. */
#ifndef GM_BASE_OS_FILE_NAME_H
#define GM_BASE_OS_FILE_NAME_H

#include <stdbool.h>
#include <stddef.h>

/* Whether the first `length` bytes of `name` are one ordinary file or folder in the folder that
   they are joined to. That excludes slashes, backslashes, colons, control characters, devices such
   as "NUL" or "con.json", and a dot or space at the end, which Windows drops. */
bool gm_file_name_is_safe(const char *name, size_t length);

/* Writes the name that stands for all those which Windows takes for the same file, as far as their
   ASCII letters go. `out` must have room for `name`. */
void gm_file_name_fold(const char *name, char *out);

/* Whether Linux or Windows would call the path absolute. */
bool gm_path_is_absolute_somewhere(const char *path);

/* Whether this system would look for the path on another machine or a raw device, as only Windows
   does. It logs in to that machine, with a hash of the user's password, at the first look. */
bool gm_path_is_on_server(const char *path);

#endif
