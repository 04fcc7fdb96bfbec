/* The user's cache folder, $XDG_CACHE_HOME/gradmill or ~/.cache/gradmill, for files that are kept
   between runs but may be deleted. */
#ifndef GM_CALL_CACHE_H
#define GM_CALL_CACHE_H

#include "foundations/base/os/path.h"

/* Returns the path of the file `name` in the cache's subfolder `subject`, or NULL if the user has
   no cache folder. Nothing is created. */
const char *gm_cache_path(char out[static GM_PATH_MAX], const char *subject, const char *name);

#endif
