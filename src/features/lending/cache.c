/* A cache subfolder is free only if it has a lock file that nobody holds. If a scratch disk is
   wiped, a running worker recreates its subfolder, but without that file, so no other worker can
   take it over. New subfolders have random names for the same reason. */
#include "features/lending/cache.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/os/dir.h"
#include "foundations/base/scratch.h"

#define PREFIX "gradmill-cache-"

static bool path_make(char out[static GM_PATH_MAX], const char *folder, const char *name)
{
    return snprintf(out, GM_PATH_MAX, "%s/%s", folder, name) < GM_PATH_MAX;
}

/* Tries to lock a subfolder that an earlier worker has left. Other users may share the scratch
   disk, so their folders and any symbolic links are skipped. */
static bool leftover_subfolder_try_lock(struct gm_worker_cache *cache, const char *parent,
                                        const char *name)
{
    char path[GM_PATH_MAX];
    struct gm_file_info info;
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0 || !path_make(cache->folder, parent, name) ||
        gm_path_link_info(cache->folder, &info, NULL) != GM_OK || info.kind != GM_KIND_FOLDER ||
        !info.is_ours || !path_make(path, cache->folder, "lock"))
        return false;
    if (gm_file_open(path, GM_FILE_READ | GM_FILE_WRITE, &cache->lock, NULL) == GM_OK &&
        gm_file_try_lock(cache->lock, NULL) == GM_OK)
        return true;
    gm_file_close(&cache->lock);
    return false;
}

/* Returns GM_BUSY if another worker has adopted the new subfolder before it was locked. */
static enum gm_status subfolder_make(struct gm_worker_cache *cache, const char *parent,
                                     struct gm_error *err)
{
    char path[GM_PATH_MAX];
    if (!path_make(path, parent, PREFIX "XXXXXX/lock") ||
        !path_make(cache->folder, parent, PREFIX "XXXXXX"))
        return gm_error_set(err, GM_USAGE, "the path is too long");
    GM_TRY(gm_dir_create_unique(cache->folder, err));
    /* Copy the generated name over the X's in the lock file's path. */
    memcpy(path, cache->folder, strlen(cache->folder));
    return gm_file_lock(path, &cache->lock, err);
}

static enum gm_status subfolder_reuse_or_create(struct gm_worker_cache *cache, const char *parent,
                                                struct gm_error *err)
{
    struct gm_names all;
    bool adopted = false;
    GM_TRY(gm_dir_make(parent, 0755, err));
    (void)gm_dir_list(parent, &all, NULL);
    for (size_t i = 0; !adopted && i < all.count; i++)
        adopted = leftover_subfolder_try_lock(cache, parent, all.names[i]);
    gm_names_fini(&all);
    enum gm_status status = adopted ? GM_OK : GM_BUSY;
    while (status == GM_BUSY)
        status = subfolder_make(cache, parent, err);
    return status;
}

enum gm_status gm_worker_cache_open(struct gm_worker_cache *cache, const struct gm_args *args,
                                    struct gm_error *err)
{
    const char *parent = gm_args_value(args, "--cache");
    *cache = (struct gm_worker_cache){0};
    if (parent == NULL) {
        (void)snprintf(cache->folder, sizeof cache->folder, "%s", gm_args_value(args, "--dir"));
        return GM_OK;
    }
    if (parent[0] == '\0')
        return gm_error_set(err, GM_USAGE, "--cache is empty, expected a folder");
    const enum gm_status status = subfolder_reuse_or_create(cache, parent, err);
    cache->is_apart = status == GM_OK;
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "--cache");
}

void gm_worker_cache_close(struct gm_worker_cache *cache)
{
    struct gm_file_info info;
    if (cache->is_apart &&
        (cache->lock == NULL || gm_file_info(cache->lock, &info, NULL) != GM_OK ||
         info.name_count == 0))
        gm_tree_remove(cache->folder);
    gm_file_close(&cache->lock);
    cache->is_apart = false;
}
