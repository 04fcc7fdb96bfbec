/* Reads the targets of symbolic links, such as those by which /proc names a process's open
   files. */
#ifndef GM_BASE_OS_LINK_H
#define GM_BASE_OS_LINK_H

#include <stddef.h>

/* Reads where a link leads without touching that file, which might be on a server that hangs. It
   returns false if the path is no link, or if the text does not fit. */
bool gm_link_read(const char *path, char *out, size_t size_bytes);

#endif
