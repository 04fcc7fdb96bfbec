/* The questions about a path that gm_path_info answers on every system. */
#include "foundations/base/os/path.h"

bool gm_path_is_file(const char *path)
{
    struct gm_file_info info;
    return gm_path_info(path, &info, NULL) == GM_OK && info.kind == GM_KIND_FILE;
}

bool gm_path_is_folder(const char *path)
{
    struct gm_file_info info;
    return gm_path_info(path, &info, NULL) == GM_OK && info.kind == GM_KIND_FOLDER;
}

bool gm_path_is_same(const char *path, const char *other)
{
    struct gm_file_info a, b;
    return gm_path_info(path, &a, NULL) == GM_OK && gm_path_info(other, &b, NULL) == GM_OK &&
           gm_file_id_equal(a.id, b.id);
}

uint64_t gm_path_size_bytes(const char *path)
{
    struct gm_file_info info;
    return gm_path_info(path, &info, NULL) == GM_OK ? info.size_bytes : 0;
}
