#include "features/call/cache.h"

#include <stdio.h>

#include "foundations/base/os/machine.h"

const char *gm_cache_path(char out[static GM_PATH_MAX], const char *subject, const char *name)
{
    char cache[GM_PATH_MAX];
    if (gm_user_folder(GM_USER_CACHE, cache) != GM_OK)
        return NULL;
    const int length = snprintf(out, GM_PATH_MAX, "%s/gradmill/%s/%s", cache, subject, name);
    return length < GM_PATH_MAX ? out : NULL;
}
