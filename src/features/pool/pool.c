#include "features/pool/pool.h"

#include <string.h>

#include "features/pool/keys.h"
#include "features/pool/ssh/link.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/trust/random.h"
#include "roles/client/account/join.h"
#include "roles/client/config.h"

enum { NAME_CHARS = 32, TOKEN_BYTES = 16 };

#define ADOPTION                                                                                   \
    "the broker then serves only members, and has only the options and trusted workers of this "   \
    "command"

const char *gm_pool_path(const struct gm_pool *pool, const char *name, char out[static GM_PATH_MAX])
{
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s/%s", pool->folder, name);
    return out;
}

const char *gm_pool_key_path(const struct gm_pool *pool, const char *name,
                             char out[static GM_PATH_MAX])
{
    out[0] = '\0';
    gm_text_append(out, GM_PATH_MAX, "%s/%s", pool->keys, name);
    return out;
}

static bool has_file(const struct gm_pool *pool, const char *name)
{
    return gm_path_exists(gm_pool_path(pool, name, (char[GM_PATH_MAX]){0}));
}

/* ---- secrets ---- */

static enum gm_status secret_write(const struct gm_pool *pool, const char *name, const char *text,
                                   struct gm_error *err)
{
    char path[GM_PATH_MAX];
    return gm_file_write(gm_pool_path(pool, name, path), 0600,
                         (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err);
}

static enum gm_status key_ensure(const struct gm_pool *pool, const char *name,
                                 char hex[static GM_KEY_HEX_SIZE], struct gm_error *err)
{
    char path[GM_PATH_MAX];
    struct gm_key key;
    GM_TRY(gm_join_key_ensure(gm_pool_key_path(pool, name, path), &key, err));
    (void)gm_key_public_hex(hex, &key.public_key);
    gm_key_wipe(&key);
    return GM_OK;
}

/* Creates the broker's and the trusted worker's keys if they are missing. If the file system cannot
   keep them private, the error suggests `option` for choosing another. */
static enum gm_status keys_ensure(struct gm_pool *pool, const char *option, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    const enum gm_status status = key_ensure(pool, "broker.key", pool->broker_key, err);
    if (status == GM_REFUSED && !gm_path_exists(gm_pool_key_path(pool, "broker.key", path)))
        return gm_error_set(err, status,
                            "%s cannot hold a pool's keys, because its file system lets other "
                            "users read every file: name a folder on another one with %s",
                            pool->keys, option);
    GM_TRY(status);
    return key_ensure(pool, "trusted.key", pool->trusted_key, err);
}

static enum gm_status secrets_ensure(struct gm_pool *pool, struct gm_error *err)
{
    uint8_t token[TOKEN_BYTES];
    char hex[2 * TOKEN_BYTES + 1];
    if (!has_file(pool, "broker.key") && (has_file(pool, "state.db") || has_file(pool, "up.json")))
        return gm_error_set(err, GM_EXISTS,
                            "%s has a broker's state, but not its key: copy a pool's broker.key, "
                            "trusted.key and up.json there, or an ordinary broker's key as "
                            "broker.key (" ADOPTION "), or give another --dir",
                            pool->folder);
    if (has_file(pool, "state.db") && !has_file(pool, "trusted.key"))
        gm_text_append(pool->changes, sizeof pool->changes,
                       "an ordinary broker into a pool: " ADOPTION);
    GM_TRY(keys_ensure(pool, "--dir", err));
    gm_random_fill(token, sizeof token);
    gm_hex_encode(hex, token, sizeof token);
    return has_file(pool, "page.token") ? GM_OK : secret_write(pool, "page.token", hex, err);
}

/* ---- options ---- */

static bool is_list_of_texts(const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (!json_is_string(json_array_get(list, i)))
            return false;
    }
    return json_is_array(list);
}

static enum gm_status up_json_read(struct gm_pool *pool, struct gm_error *err)
{
    char path[GM_PATH_MAX];
    json_error_t why = {.text = "not enough memory"};
    const char *name;
    json_t *values;
    (void)gm_pool_path(pool, "up.json", path);
    pool->record = has_file(pool, "up.json") ? json_load_file(path, 0, &why)
                                             : json_pack("{s:{}, s:{}}", "options", "invitations");
    if (pool->record == NULL ||
        json_unpack_ex(pool->record, &why, 0, "{s:{}, s:{}}", "options", "invitations") != 0)
        return gm_error_set(err, GM_INVALID, "%s: %s", path, why.text);
    pool->options = json_object_get(pool->record, "options");
    pool->invitations = json_object_get(pool->record, "invitations");
    json_object_foreach(pool->options, name, values)
    {
        if (!is_list_of_texts(values))
            return gm_error_set(err, GM_INVALID, "%s: %s must be a list of strings", path, name);
    }
    return GM_OK;
}

/* Converts an option's value for up.json. Paths become absolute, since the next run may start in
   another folder. */
static json_t *value_json(const struct gm_option *option, const char *value)
{
    char here[GM_PATH_MAX];
    const bool is_path = gm_text_word_find("FILE DIR", option->value) != NULL ||
                         (strcmp(option->value, "KEY") == 0 && gm_path_exists(value));
    if (is_path && !gm_path_is_absolute(value) && gm_path_current(here, NULL) == GM_OK)
        return json_sprintf("%s/%s", here, value);
    if (strcmp(option->name, "--ssh") == 0)
        return json_string(gm_ssh_argument_make_absolute(value, (char[GM_SSH_TEXT_CHARS]){0}));
    return json_string(value);
}

/* Notes a changed option for the user. A URL's value is not shown, since it may hold a password. */
static void option_change_record(struct gm_pool *pool, const struct gm_option *option,
                                 const char *value)
{
    gm_text_append(pool->changes, sizeof pool->changes, "%s%s",
                   pool->changes[0] != '\0' ? ", " : "", option->name);
    const char *before = gm_pool_option(pool, option->name, NULL);
    if (option->value != NULL && strcmp(option->value, "URL") != 0)
        gm_text_append(pool->changes, sizeof pool->changes, "%s%s to %s",
                       before != NULL ? " from " : "", before != NULL ? before : "", value);
}

/* The broker remembers --vouch for each host's key, so that it never passes to a later host. */
static enum gm_status option_remember(struct gm_pool *pool, const struct gm_args *args,
                                      const struct gm_option *option, struct gm_error *err)
{
    const char *value;
    if (gm_args_given(args, option->name) == NULL ||
        gm_text_word_find("--dir --json --vouch", option->name) != NULL)
        return GM_OK;
    json_t *values = json_array();
    int failed = 0;
    for (size_t at = 0;
         option->value != NULL && (value = gm_args_next(args, option->name, &at)) != NULL;)
        failed |= json_array_append_new(values, value_json(option, value));
    if (has_file(pool, "up.json") &&
        !json_equal(values, json_object_get(pool->options, option->name)))
        option_change_record(pool, option, gm_args_given(args, option->name));
    failed |= json_object_set_new(pool->options, option->name, values);
    return failed == 0 ? GM_OK
                       : gm_error_set(err, GM_USAGE, "%s: the value must be UTF-8", option->name);
}

const char *gm_pool_option(const struct gm_pool *pool, const char *name, const char *standard)
{
    const json_t *values = json_object_get(pool->options, name);
    const size_t count = json_array_size(values);
    return count > 0 ? json_string_value(json_array_get(values, count - 1)) : standard;
}

static enum gm_status folder_open(struct gm_pool *pool, const char *folder, struct gm_error *err)
{
    *pool = (struct gm_pool){.lock = NULL};
    GM_TRY(gm_dir_make(folder, 0700, err));
    GM_TRY(gm_error_reword(err, gm_path_resolve(folder, pool->folder, err), folder, "cannot open"));
    if (strlen(pool->folder) + NAME_CHARS > GM_PATH_MAX)
        return gm_error_set(err, GM_USAGE, "--dir: the path is too long");
    return GM_OK;
}

enum gm_status gm_pool_open_private(struct gm_pool *pool, const char *folder, bool is_temporary,
                                    struct gm_error *err)
{
    char path[GM_PATH_MAX];
    GM_TRY(folder_open(pool, folder, err));
    const enum gm_status locked =
        gm_file_lock(gm_pool_path(pool, "up.lock", path), &pool->lock, err);
    if (locked == GM_BUSY) {
        if (gm_pool_keys_find(pool->folder, pool->keys, NULL) == GM_OK &&
            gm_path_exists(gm_pool_key_path(pool, "trusted.key", path)))
            GM_TRY(key_ensure(pool, "broker.key", pool->broker_key, err));
        return gm_error_set(err, locked, "%s: another run is using this folder", folder);
    }
    GM_TRY(locked);
    if (is_temporary)
        memcpy(pool->keys, pool->folder, GM_PATH_MAX);
    else
        GM_TRY(gm_pool_keys_folder_ensure(pool->folder, pool->keys, err));
    if (has_file(pool, "state.db") && !gm_path_exists(gm_pool_key_path(pool, "broker.key", path)))
        return gm_error_set(err, GM_NOT_FOUND, "%s is gone, and the run in %s needs it", path,
                            folder);
    GM_TRY(keys_ensure(pool, is_temporary ? "TMPDIR" : "XDG_STATE_HOME", err));
    return up_json_read(pool, err);
}

enum gm_status gm_pool_open(struct gm_pool *pool, const char *folder, const struct gm_args *args,
                            struct gm_error *err)
{
    char path[GM_PATH_MAX];
    GM_TRY(folder_open(pool, folder, err));
    memcpy(pool->keys, pool->folder, GM_PATH_MAX);
    GM_TRY(secrets_ensure(pool, err));
    GM_TRY(up_json_read(pool, err));
    for (const struct gm_option *option = args->text->options; option->name != NULL; option++)
        GM_TRY(option_remember(pool, args, option, err));
    const enum gm_status status =
        gm_file_lock(gm_pool_path(pool, "up.lock", path), &pool->lock, err);
    if (status != GM_BUSY)
        return status;
    return gm_error_set(err, status, "the pool in %s is running already; %s%s", pool->folder,
                        pool->changes[0] != '\0' ? "stop it first, to change "
                                                 : "gradmill invite admits more machines",
                        pool->changes);
}

void gm_pool_close(struct gm_pool *pool)
{
    json_decref(pool->record);
    gm_file_close(&pool->lock);
}

enum gm_status gm_pool_save(const struct gm_pool *pool, const char *(*kept)(size_t index),
                            struct gm_error *err)
{
    json_t *record = json_deep_copy(pool->record);
    for (size_t i = 0; kept(i) != NULL; i++)
        (void)json_object_del(json_object_get(record, "options"), kept(i));
    char *text = json_dumps(record, JSON_INDENT(2));
    json_decref(record);
    const enum gm_status status = text != NULL
                                      ? secret_write(pool, "up.json", text, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(text);
    return status;
}

/* ---- the user's own pool ---- */

/* A failure is ignored, since a pool must also run without a home folder. */
void gm_pool_config_link_save(const struct gm_pool *pool)
{
    char link[GM_CONFIG_TEXT_SIZE];
    if (gm_config_path("pool", link, NULL) != GM_OK)
        return;
    gm_path_discard(link);
    (void)!gm_path_symlink_or_link(pool->folder, link, NULL);
}

static bool folder_is_pool(struct gm_pool *pool, const char *folder)
{
    return folder != NULL && gm_path_resolve(folder, pool->folder, NULL) == GM_OK &&
           has_file(pool, "up.json");
}

/* Finds the user's own pool, and reads only its up.json. The caller closes the pool even after a
   failure. */
static bool own_pool_read(struct gm_pool *pool)
{
    struct gm_config config;
    char link[GM_CONFIG_TEXT_SIZE];
    *pool = (struct gm_pool){.lock = NULL};
    char *joined = gm_config_load(&config, NULL) == GM_OK && gm_path_is_absolute(config.key)
                       ? gm_path_folder(config.key)
                       : NULL;
    const bool found = folder_is_pool(pool, joined) ||
                       (gm_config_path("pool", link, NULL) == GM_OK && folder_is_pool(pool, link));
    gm_mem_free(joined);
    return found && up_json_read(pool, NULL) == GM_OK;
}

static bool ports_clash(const char *first, const char *second)
{
    uint32_t ports[2];
    return gm_address_port(first, &ports[0], NULL) == GM_OK &&
           gm_address_port(second, &ports[1], NULL) == GM_OK && ports[0] == ports[1] &&
           ports[0] != 0;
}

enum gm_pool_choice gm_pool_choose(const struct gm_args *args, char own[static GM_PATH_MAX])
{
    struct gm_pool pool;
    if (gm_path_resolve(gm_args_value(args, "--dir"), pool.folder, NULL) == GM_OK &&
        (has_file(&pool, "broker.key") || has_file(&pool, "state.db")))
        return GM_POOL_GIVEN;
    const bool found = own_pool_read(&pool);
    const bool clash = ports_clash(gm_args_value(args, "--listen"),
                                   gm_pool_option(&pool, "--listen", GM_POOL_LISTEN));
    memcpy(own, pool.folder, GM_PATH_MAX);
    gm_pool_close(&pool);
    if (!found)
        return GM_POOL_GIVEN;
    if (!gm_args_chosen(args, "--dir") && (clash || !gm_args_chosen(args, "--listen")))
        return GM_POOL_RESUMED;
    return clash ? GM_POOL_REPLACED : GM_POOL_BESIDE;
}

bool gm_pool_address_find(const struct gm_key_public *broker, char out[static GM_ADDRESSES_CHARS])
{
    struct gm_pool pool;
    struct gm_join_line line;
    const char *text;
    const bool found = own_pool_read(&pool) &&
                       json_unpack(pool.invitations, "{s:{s:s}}", "worker", "line", &text) == 0 &&
                       gm_join_line_parse(text, &line, NULL) == GM_OK &&
                       gm_key_public_equal(&line.broker, broker);
    if (found)
        memcpy(out, line.address, GM_ADDRESSES_CHARS);
    gm_pool_close(&pool);
    return found;
}
