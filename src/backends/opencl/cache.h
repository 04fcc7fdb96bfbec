/* Built programs, kept between runs in $XDG_CACHE_HOME/gradmill or ~/.cache/gradmill. Nothing here
   fails: what cannot be kept is built again. A file is used only if its content is what was
   written, and the folder only if nobody else may write to it, as a driver runs what it is given.
 */
#ifndef GM_OPENCL_CACHE_H
#define GM_OPENCL_CACHE_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

enum { GM_OPENCL_CACHE_BYTES_MAX = 64 << 20 };

/* The folder, made if need be; NULL: there is none that may be used. Free with gm_mem_free. */
char *gm_opencl_cache_open(void) GM_MUST_USE;
/* `folder` may be NULL. Appends what was kept under the key; false: nothing, or not what was
   written. */
bool gm_opencl_cache_get(const char *folder, const struct gm_hash *key,
                         struct gm_buf *out) GM_MUST_USE;
void gm_opencl_cache_put(const char *folder, const struct gm_hash *key, struct gm_bytes program);

#endif
