/* Checks file names and paths that come from untrusted files. Names are judged alike on every
   system, so that a file means the same wherever it is read. */
#ifndef GM_BASE_OS_FILE_NAME_H
#define GM_BASE_OS_FILE_NAME_H

#include <stddef.h>

/* Whether the first `length` bytes of `name` can only name an ordinary file or folder directly
   inside the folder that they are appended to. That excludes slashes, backslashes, colons, control
   characters, devices such as "NUL" or "con.json", and a dot or space at the end, which Windows
   drops. */
bool gm_file_name_is_safe(const char *name, size_t length);

/* Normalizes a name so that names which Windows treats as the same file compare equal. It
   lowercases ASCII letters only, and drops trailing dots and spaces. `out` must have room for
   `name`. */
void gm_file_name_fold(const char *name, char *out);

/* Whether Linux or Windows would call the path absolute. */
bool gm_path_is_absolute_on_any_os(const char *path);

/* Whether this system would treat the path as a network (UNC) path or a raw device, as only Windows
   does. Merely accessing such a path sends a hash of the user's password to that server. */
bool gm_path_is_network_share(const char *path);

#endif
