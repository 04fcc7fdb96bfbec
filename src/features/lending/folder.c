#include "features/lending/folder.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "foundations/base/file.h"
#include "foundations/base/own/own.h"
#include "roles/client/config.h"

enum { PATH_SIZE = 4096 };

/* Writes the path of the worker's key file, which is either absolute or relative to the worker's
   folder. */
static enum gm_status key_path_find(const struct gm_args *args, char out[static PATH_SIZE],
                                    struct gm_error *err)
{
    struct gm_config config = {.key = "worker.key"};
    char here[GM_PATH_MAX] = "";
    const char *key = gm_args_value(args, "--key");
    const bool own = key == NULL && gm_args_has(args, "--join");
    if (key == NULL && !own)
        GM_TRY(gm_config_load(&config, err));
    key = key != NULL ? key : config.key;
    if (!own && !gm_path_is_absolute(key) &&
        (gm_path_current(here, NULL) != GM_OK || strlen(here) >= PATH_SIZE / 2))
        return gm_error_set(err, GM_IO, "the current folder has no usable path");
    (void)snprintf(out, PATH_SIZE, "%.*s%s%s", PATH_SIZE / 2, here, here[0] != '\0' ? "/" : "",
                   key);
    return GM_OK;
}

/* Only its owner can read worker.json, because a proxy's URL may hold a password. */
enum gm_status gm_worker_json_write(const struct gm_args *args, const struct gm_market *market,
                                    struct gm_error *err)
{
    char path[PATH_SIZE], hex[GM_KEY_HEX_SIZE];
    GM_TRY(key_path_find(args, path, err));
    json_t *note =
        json_pack("{s:s, s:s, s:s, s:s*}", "broker", market->address, "broker_key",
                  gm_key_public_hex(hex, &market->broker), "key", path, "proxy", market->proxy);
    char *text = note != NULL ? json_dumps(note, JSON_INDENT(2)) : NULL;
    json_decref(note);
    if (text == NULL)
        return gm_error_set(err, GM_INVALID, "the key's path or the broker's address is not UTF-8");
    (void)snprintf(path, sizeof path, "%s/worker.json", gm_args_value(args, "--dir"));
    const enum gm_status status =
        gm_file_write(path, 0600, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err);
    free(text); /* jansson allocated the text with malloc. */
    return status;
}

enum gm_status gm_worker_folder_lock(struct gm_dir_lock *lock, const char *dir,
                                     struct gm_error *err)
{
    static const struct gm_own files[] = {
        {"worker.json", .begins = "{*\"broker_key\":*"},
        {"blobs", .beside = "lock"},
        {"private", .beside = "lock"},
        {"private", .beside = "private/key"}, /* `data key` takes no lock. */
        {"private", .beside = "private/sets"},
        {"bases", .beside = "lock"},
        {"last-use", .beside = "lock"},
        {"tally.json", .beside = "lock"},
        {"traffic", .beside = "lock"},
        {"paused", .beside = "lock"},
        {"host", .beside = "lock"},
        {"host.new", .beside = "lock"},
        {.name = NULL},
    };
    GM_TRY(gm_own_check(dir, files, NULL, err));
    GM_TRY(gm_dir_make(dir, 0755, err));
    return gm_dir_lock_take(lock, dir, err);
}
