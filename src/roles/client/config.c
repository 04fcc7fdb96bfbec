#include "roles/client/config.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/json/json_decode.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/text_view.h"
#include "foundations/trust/key.h"

enum { FILE_BYTES_MAX = 64 << 10, JSON_BYTES_MAX = 4 << 20 };

static const struct setting {
    const char *name;
    size_t offset;
    bool path;
} settings[] = {
    {"broker", offsetof(struct gm_config, broker), false},
    {"broker_key", offsetof(struct gm_config, broker_key), true},
    {"key", offsetof(struct gm_config, key), true},
    {"proxy", offsetof(struct gm_config, proxy), false},
};
enum { SETTING_COUNT = sizeof settings / sizeof *settings };

enum gm_status gm_config_path(const char *name, char out[static GM_CONFIG_TEXT_SIZE],
                              struct gm_error *err)
{
    char folder[GM_PATH_MAX];
    const enum gm_status status = gm_user_folder(GM_USER_CONFIG, folder);
    if (status == GM_NOT_FOUND)
        return gm_error_set(err, GM_NOT_FOUND, "there is no config folder: HOME is not set");
    if (status != GM_OK ||
        snprintf(out, GM_CONFIG_TEXT_SIZE, "%s/gradmill/%s", folder, name) >= GM_CONFIG_TEXT_SIZE)
        return gm_error_set(err, GM_LIMIT, "the path of the config folder is too long");
    return GM_OK;
}

static enum gm_status setting_read(const char *name, const json_t *value, struct gm_config *out,
                                   struct gm_error *err)
{
    const struct setting *setting = settings;
    while (setting < settings + SETTING_COUNT && strcmp(setting->name, name) != 0)
        setting++;
    if (setting == settings + SETTING_COUNT)
        return gm_error_set(err, GM_INVALID,
                            "unknown key \"%.64s\" (expected broker, broker_key, key or proxy)",
                            name);
    const char *text = json_is_null(value) ? "" : json_string_value(value);
    if (text == NULL || strlen(text) >= GM_CONFIG_TEXT_SIZE)
        return gm_error_set(err, GM_INVALID, "%s: expected a string of less than %d bytes", name,
                            GM_CONFIG_TEXT_SIZE);
    char *field = (char *)out + setting->offset;
    uint8_t key[GM_KEY_SIZE];
    if (setting->path && text[0] != '\0' && !gm_path_is_absolute(text) &&
        !gm_hex_decode(key, sizeof key, text))
        return gm_config_path(text, field, err);
    memcpy(field, text, strlen(text) + 1);
    return GM_OK;
}

static enum gm_status settings_read(struct gm_bytes text, struct gm_config *out,
                                    struct gm_error *err)
{
    json_t *root, *value;
    const char *name;
    int line;
    text = gm_text_mark_skip(text);
    enum gm_status status =
        gm_json_decode(text, JSON_REJECT_DUPLICATES, JSON_BYTES_MAX, &root, &line, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "line %d", line);
    if (!json_is_object(root))
        status = gm_error_set(err, GM_INVALID, "expected a JSON object");
    json_object_foreach(root, name, value)
    {
        if (status == GM_OK)
            status = setting_read(name, value, out, err);
    }
    json_decref(root);
    return status;
}

enum gm_status gm_config_load(struct gm_config *out, struct gm_error *err)
{
    char path[GM_CONFIG_TEXT_SIZE];
    struct gm_buf text;
    *out = (struct gm_config){.broker = ""};
    /* Under sudo or a service manager, HOME may name a folder that this user cannot enter. */
    if (gm_config_path("config.json", path, NULL) != GM_OK || !gm_path_exists(path))
        return GM_OK;
    gm_buf_init(&text, FILE_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &text, err);
    if (status == GM_OK) {
        status = settings_read(gm_buf_view(&text), out, err);
        if (status != GM_OK && err != NULL) {
            const struct gm_error why = *err;
            status = gm_error_set(
                err, status, "%s: %s; correct the file, or delete it and run gradmill join again",
                path, why.text);
        }
    }
    gm_buf_fini(&text);
    return status;
}

static enum gm_status settings_write(const struct gm_config *config, json_t *root,
                                     struct gm_error *err)
{
    for (const struct setting *setting = settings; setting < settings + SETTING_COUNT; setting++) {
        const char *text = (const char *)config + setting->offset;
        if (text[0] != '\0' && json_object_set_new(root, setting->name, json_string(text)) != 0)
            return gm_error_set(err, GM_INVALID, "%s cannot be remembered: it is not UTF-8", text);
    }
    char folder[GM_CONFIG_TEXT_SIZE], path[GM_CONFIG_TEXT_SIZE];
    /* JSON escapes a byte as at most six characters. */
    char text[SETTING_COUNT * 7 * GM_CONFIG_TEXT_SIZE];
    size_t size = json_dumpb(root, text, sizeof text - 1, JSON_INDENT(2));
    if (size == 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    text[size++] = '\n';
    GM_TRY(gm_config_path("", folder, err));
    GM_TRY(gm_config_path("config.json", path, err));
    GM_TRY(gm_dir_make(folder, 0700, err));
    return gm_file_write(path, 0600, (struct gm_bytes){(const uint8_t *)text, size}, err);
}

enum gm_status gm_config_save(const struct gm_config *config, struct gm_error *err)
{
    json_t *root = json_object();
    const enum gm_status status = settings_write(config, root, err);
    json_decref(root);
    return status;
}
