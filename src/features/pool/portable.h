/* The portable build of gradmill, which is uploaded to hosts that have none. It is the one that
   `./run portable` has made from this commit, or else this program itself, if it comes from the
   release archive or the Python wheel. */
#ifndef GM_POOL_PORTABLE_H
#define GM_POOL_PORTABLE_H

#include "features/pool/ssh/remote.h"

enum { GM_PORTABLE_FILES_MAX = 32, GM_PORTABLE_NAME_CHARS = 128 };

struct gm_portable {
    char name[GM_REMOTE_ID_CHARS]; /* The name is a hash of the build's files. */
    uint64_t size_bytes;
    size_t count; /* The count is 0 if there is no portable build. */
    struct gm_portable_file {
        char name[GM_PORTABLE_NAME_CHARS]; /* bin/gradmill, or a library in lib/gradmill/ */
        struct gm_buf content;
    } files[GM_PORTABLE_FILES_MAX];
};

/* `out` must start zeroed. Call gm_portable_fini even after a failure. */
enum gm_status gm_portable_read(struct gm_portable *out, struct gm_error *err) GM_MUST_USE;
void gm_portable_fini(struct gm_portable *portable);

#endif
