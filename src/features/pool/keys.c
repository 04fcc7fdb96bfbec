#include "features/pool/keys.h"

#include <string.h>

#include "features/train/resume.h"
#include "foundations/base/file.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/random.h"

enum { ID_BYTES = 16, ID_CHARS = 2 * ID_BYTES + 1 };

/* A pool's marker file has this prefix, with the format's version, and then the pool's id. */
#define MARK_START "keys 1 "

static const char *path_of(char out[static GM_PATH_MAX], const char *folder, const char *name)
{
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s/%s", folder, name);
    return out;
}

static bool has_file(const char *folder, const char *name)
{
    return gm_path_exists(path_of((char[GM_PATH_MAX]){0}, folder, name));
}

/* Reads a small file as a string. `out` is empty if the file cannot be read. */
static enum gm_status text_read(const char *folder, const char *name, char out[static GM_PATH_MAX],
                                struct gm_error *err)
{
    struct gm_buf text;
    gm_buf_init(&text, GM_PATH_MAX - 1);
    const enum gm_status status = gm_file_read(path_of(out, folder, name), &text, err);
    out[0] = '\0';
    if (status == GM_OK && text.size_bytes > 0)
        gm_text_append(out, GM_PATH_MAX, "%.*s", (int)text.size_bytes, (const char *)text.data);
    gm_buf_fini(&text);
    return status;
}

static enum gm_status text_write(const char *place, const char *name, const char *text,
                                 struct gm_error *err)
{
    return gm_file_write(path_of((char[GM_PATH_MAX]){0}, place, name), 0600,
                         (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err);
}

/* ---- the folder of keys ---- */

/* Writes the path of the key folder for the pool with this id. `out` is empty if the user has no
   state folder. */
static bool key_folder_path(const char *id, char out[static GM_PATH_MAX])
{
    const bool found = gm_user_folder(GM_USER_STATE, out) == GM_OK && strlen(out) < GM_PATH_MAX / 2;
    if (found)
        gm_text_append(out, GM_PATH_MAX, "/gradmill/pools/%s", id);
    else
        out[0] = '\0';
    return found;
}

/* Checks that the key folder exists, and that no other copy of the pool uses it. Keys are removed
   with their pool, so a copy that shared them would destroy the original's. */
static enum gm_status key_folder_check(const char *folder, const char *mark, const char *keys,
                                       struct gm_error *err)
{
    char last[GM_PATH_MAX], other[GM_PATH_MAX];
    if (keys[0] == '\0' || text_read(keys, "folder", last, NULL) != GM_OK)
        return gm_error_set(err, GM_NOT_FOUND,
                            "the keys of %s are not in %s. If the run began on another machine or "
                            "account, copy that folder from there. If a copy of the run has ended, "
                            "they are gone, and this pool can only be removed",
                            folder, keys[0] != '\0' ? keys : "XDG_STATE_HOME, which is not set");
    if (gm_path_is_same(last, folder) ||
        text_read(last, GM_PRIVATE_POOL_MARK, other, NULL) != GM_OK || strcmp(other, mark) != 0)
        return GM_OK;
    return gm_error_set(err, GM_EXISTS,
                        "%s and %s are copies of one run, and the second has its keys: go on "
                        "there, or remove the second",
                        folder, last);
}

enum gm_status gm_pool_keys_find(const char *folder, char out[static GM_PATH_MAX],
                                 struct gm_error *err)
{
    char mark[GM_PATH_MAX], keys[GM_PATH_MAX] = "";
    uint8_t id[ID_BYTES];
    out[0] = '\0';
    GM_TRY(text_read(folder, GM_PRIVATE_POOL_MARK, mark, err));
    if (mark[0] != '\0') {
        if (strstr(mark, MARK_START) != mark ||
            !gm_hex_decode(id, sizeof id, mark + strlen(MARK_START)))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "%s/" GM_PRIVATE_POOL_MARK " is damaged, or of a newer gradmill",
                                folder);
        (void)key_folder_path(mark + strlen(MARK_START), keys);
        GM_TRY(key_folder_check(folder, mark, keys, err));
    }
    gm_text_append(out, GM_PATH_MAX, "%s", mark[0] != '\0' ? keys : folder);
    return GM_OK;
}

static enum gm_status pool_marker_file_create(const char *folder, char keys[static GM_PATH_MAX],
                                              struct gm_error *err)
{
    char mark[sizeof MARK_START + ID_CHARS] = MARK_START, *hex = mark + strlen(MARK_START);
    uint8_t id[ID_BYTES];
    gm_random_fill(id, sizeof id);
    gm_hex_encode(hex, id, sizeof id);
    const bool is_apart = !has_file(folder, "broker.key") && key_folder_path(hex, keys) &&
                          gm_dir_make(keys, 0700, NULL) == GM_OK &&
                          text_write(keys, "folder", folder, NULL) == GM_OK;
    return text_write(folder, GM_PRIVATE_POOL_MARK, is_apart ? mark : "", err);
}

enum gm_status gm_pool_keys_folder_ensure(const char *folder, char out[static GM_PATH_MAX],
                                          struct gm_error *err)
{
    if (!has_file(folder, GM_PRIVATE_POOL_MARK))
        GM_TRY(pool_marker_file_create(folder, out, err));
    GM_TRY(gm_pool_keys_find(folder, out, err));
    return strcmp(out, folder) != 0 ? text_write(out, "folder", folder, err) : GM_OK;
}

/* ---- remembering the values of --ssh ---- */

enum gm_status gm_pool_host_remember(const char *keys, const char *argument, struct gm_error *err)
{
    char folder[GM_PATH_MAX], name[GM_HASH_HEX_SIZE];
    const struct gm_hash hash = gm_blake3(argument, strlen(argument));
    GM_TRY(gm_dir_make(path_of(folder, keys, "arguments"), 0700, err));
    return text_write(folder, gm_hash_hex(name, &hash), argument, err);
}

/* For a pool of an earlier release, this falls back to the host names that are stored with the
   hosts' keys. */
enum gm_status gm_pool_hosts_recall(const char *keys, struct gm_names *out, struct gm_error *err)
{
    const bool is_earlier = !has_file(keys, "arguments");
    char folder[GM_PATH_MAX], argument[GM_PATH_MAX];
    struct gm_names files;
    enum gm_status status = GM_OK;
    (void)gm_dir_list(path_of(folder, keys, is_earlier ? "hosts" : "arguments"), &files, NULL);
    for (size_t i = 0; status == GM_OK && i < files.count; i++) {
        const char *name = files.names[i];
        if (is_earlier ? !gm_pattern_matches("*.name", name) : strchr(name, '.') != NULL)
            continue;
        status = text_read(folder, name, argument, err);
        if (status == GM_OK && gm_names_add(out, argument) != GM_OK)
            status = gm_error_no_memory(err);
    }
    gm_names_fini(&files);
    return status;
}
