#include "roles/broker/server/backup/pool_files.h"

#include "foundations/base/file.h"
#include "foundations/trust/key.h"
#include "roles/broker/server/backup/link_tree.h"

static bool is_pool(const char *folder)
{
    return gm_path_exists(gm_path_make((char[GM_PATH_MAX]){0}, folder, "up.json"));
}

static enum gm_status key_read(const char *path, struct gm_key_public *out, struct gm_error *err)
{
    struct gm_key key;
    GM_TRY(gm_key_load(&key, path, err));
    *out = key.public_key;
    gm_key_wipe(&key);
    return GM_OK;
}

enum gm_status gm_pool_files_check(const char *from, const char *to, struct gm_error *err)
{
    char there[GM_PATH_MAX], here[GM_PATH_MAX];
    struct gm_key_public keys[2];
    if (!is_pool(from) || !gm_path_exists(gm_path_make(there, from, "broker.key")) ||
        !gm_path_exists(gm_path_make(here, to, "broker.key")))
        return GM_OK;
    GM_TRY(key_read(there, &keys[0], err));
    GM_TRY(key_read(here, &keys[1], err));
    return gm_key_public_equal(&keys[0], &keys[1])
               ? GM_OK
               : gm_error_set(err, GM_EXISTS, "%s is the key of another pool: name another folder",
                              here);
}

enum gm_status gm_pool_files_copy(const char *from, const char *to, bool replaces,
                                  struct gm_error *err)
{
    /* up.json comes last, since it marks a folder that has the others. */
    static const char *const names[] = {"broker.key",      "broker.key.pub", "trusted.key",
                                        "trusted.key.pub", "page.token",     "hosts",
                                        "up.json"};
    struct gm_link_tree tree = {.replaces = replaces, .is_secret = true};
    for (size_t i = 0; is_pool(from) && i < sizeof names / sizeof *names; i++)
        GM_TRY(gm_link_tree_path_add(&tree, from, to, names[i], err));
    return GM_OK;
}
