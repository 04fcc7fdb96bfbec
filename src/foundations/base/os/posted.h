/* Reads small files that the users of a machine leave for each other in a world-writable folder. A
   file's name proves nothing, so the reader learns its owner from the operating system. */
#ifndef GM_BASE_OS_POSTED_H
#define GM_BASE_OS_POSTED_H

#include <stddef.h>
#include <stdint.h>

struct gm_poster {
    uint32_t user;
    bool is_us;     /* The file's owner is the user who runs this process. */
    bool is_system; /* The file's owner is the administrator or a service, not a person. */
};

/* Reads the first `size_bytes` of a file without blocking, and reports its owner. It refuses links,
   pipes, shorter files, and files that anybody but their owner may write. */
bool gm_posted_file_read(const char *path, void *out, size_t size_bytes, struct gm_poster *poster);

#endif
