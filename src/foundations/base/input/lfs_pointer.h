/* A Git clone without Git LFS has a short text in place of each large file. Readers of models and
   datasets name that cause, instead of a fault of their own format. */
#ifndef GM_BASE_INPUT_LFS_POINTER_H
#define GM_BASE_INPUT_LFS_POINTER_H

#include <string.h>

#include "foundations/base/bytes.h"

#define GM_LFS_POINTER_START  "version https://git-lfs."
#define GM_LFS_POINTER_ADVICE "a pointer of Git LFS: `git lfs pull` fetches the file"

enum { GM_LFS_POINTER_START_BYTES = sizeof GM_LFS_POINTER_START - 1 };

/* Returns GM_INVALID if `start`, the first bytes of the file at `path`, are those of a pointer. */
static inline enum gm_status gm_lfs_pointer_check(const char *path, struct gm_bytes start,
                                                  struct gm_error *err)
{
    if (start.size_bytes < GM_LFS_POINTER_START_BYTES ||
        memcmp(start.data, GM_LFS_POINTER_START, GM_LFS_POINTER_START_BYTES) != 0)
        return GM_OK;
    return gm_error_set(err, GM_INVALID, "%s: is " GM_LFS_POINTER_ADVICE, path);
}

#endif
