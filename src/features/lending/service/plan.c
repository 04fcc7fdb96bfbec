/* Works out a service's settings from the command line and from an earlier installation. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "features/device_choice/groups.h"
#include "features/lending/service/command.h"
#include "features/lending/service/options.h"
#include "features/lending/service/service.h"
#include "features/lending/service/texts.h"
#include "foundations/base/file.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/text.h"

/* ---- the broker and the key ---- */

static enum gm_status earlier_setting_reuse(struct gm_service *service, const char *name,
                                            const char *variable, char *room, size_t size_bytes,
                                            struct gm_error *err)
{
    return !gm_args_has(&service->args, name) &&
                   !gm_service_option_is_unset(&service->args, name) &&
                   gm_service_env_get(gm_service_buf_string(&service->env), variable, room,
                                      size_bytes)
               ? gm_args_default(&service->args, name, room, err)
               : GM_OK;
}

/* If the broker is the one saved by `gradmill join`, the service also uses the key saved with it,
   as a worker does. */
static enum gm_status saved_key_use(struct gm_service *service, struct gm_error *err)
{
    struct gm_config config;
    if (gm_args_has(&service->args, "--key") || gm_args_has(&service->args, "--broker") ||
        service->manager->user != NULL)
        return GM_OK;
    GM_TRY(gm_config_load(&config, err));
    (void)snprintf(service->key, sizeof service->key, "%s", config.key);
    return config.key[0] != '\0' ? gm_args_default(&service->args, "--key", service->key, err)
                                 : GM_OK;
}

static enum gm_status broker_choose(struct gm_service *service, const char *line,
                                    struct gm_error *err)
{
    struct gm_args *args = &service->args;
    struct gm_market_settings settings;
    char hex[GM_KEY_HEX_SIZE];
    if (line != NULL && gm_args_given(args, "--join") != NULL)
        return gm_error_set(err, GM_USAGE, "LINE and --join: expected one of them");
    GM_TRY(earlier_setting_reuse(service, "--proxy", "GRADMILL_PROXY", service->proxy,
                                 sizeof service->proxy, err));
    GM_TRY(earlier_setting_reuse(service, "--key", "GRADMILL_KEY", service->key,
                                 sizeof service->key, err));
    if (line == NULL && !gm_args_has(args, "--broker"))
        GM_TRY(earlier_setting_reuse(service, "--join", "GRADMILL_JOIN", service->line,
                                     sizeof service->line, err));
    line = line != NULL ? line : gm_args_value(args, "--join");
    if (line == NULL && !gm_market_named(args))
        return gm_error_set(err, GM_USAGE,
                            "a broker is needed: gradmill service install \"broker KEY at "
                            "tcp://HOST:7700\", or an invitation");
    GM_TRY(gm_market_broker_read(args, line, &settings, err));
    if (line == NULL)
        GM_TRY(saved_key_use(service, err));
    (void)snprintf(service->line, sizeof service->line, "broker %s at %s%s%s",
                   gm_key_public_hex(hex, &settings.line.broker), settings.line.address,
                   settings.line.invitation[0] != '\0' ? " invitation " : "",
                   settings.line.invitation);
    memcpy(service->proxy, settings.proxy, sizeof service->proxy);
    GM_TRY(gm_service_option_set(args, "--broker", NULL, err));
    GM_TRY(gm_service_option_set(args, "--broker-key", NULL, err));
    GM_TRY(gm_service_option_set(args, "--proxy", settings.has_proxy ? service->proxy : NULL, err));
    return gm_service_option_set(args, "--join", service->line, err);
}

/* ---- paths ---- */

/* Chooses the default --dir. A second installation keeps the folder of the first, because that
   holds the key. */
static enum gm_status folder_default(const struct gm_service *service, char out[static GM_PATH_MAX],
                                     struct gm_error *err)
{
    char link[GM_PATH_MAX];
    if (service->manager->folder != NULL) {
        (void)snprintf(out, GM_PATH_MAX, "%s", service->manager->folder);
        return GM_OK;
    }
    GM_TRY(gm_service_config_path(GM_SERVICE_LINK, link, err));
    if (gm_path_is_taken(link))
        return gm_service_user_folder_find(out)
                   ? GM_OK
                   : gm_error_set(err, GM_NOT_FOUND,
                                  "the folder with the service's key, to which %s leads, is "
                                  "missing: bring it back, or name another with --dir",
                                  link);
    if (gm_user_folder(GM_USER_STATE, out) != GM_OK)
        return gm_error_set(err, GM_USAGE, "--dir is needed, because HOME is not set");
    gm_text_append(out, GM_PATH_MAX, "/gradmill");
    return GM_OK;
}

static enum gm_status paths_make_absolute(struct gm_service *service, struct gm_error *err)
{
    static const char *const names[GM_SERVICE_PATHS] = {"--dir",    "--key",        "--policy",
                                                        "--models", "--http-token", "--cache"};
    char folder[GM_PATH_MAX];
    struct gm_file_info info;
    if (!gm_args_chosen(&service->args, "--dir")) {
        GM_TRY(folder_default(service, folder, err));
        GM_TRY(gm_args_default(&service->args, "--dir", folder, err));
    } else if (service->manager->folder != NULL) {
        return gm_error_set(err, GM_USAGE,
                            "--dir: the package's service always uses %s, where you can mount "
                            "another disk",
                            service->manager->folder);
    }
    for (size_t i = 0; i < GM_SERVICE_PATHS; i++) {
        const char *value = gm_args_value(&service->args, names[i]);
        char *path = service->paths[i];
        const bool is_cache = strcmp(names[i], "--cache") == 0;
        /* --cache is made absolute only on Windows, where a scheduled task starts in a system
           folder in which no cache can be made. */
        if (value == NULL || (is_cache && !GM_SERVICE_HAS_TRAY))
            continue;
        GM_TRY(gm_service_path_absolute(value, path, err));
        GM_TRY(gm_service_option_set(&service->args, names[i], path, err));
        if (!gm_service_text_is_printable(path))
            return gm_error_set(err, GM_USAGE, "%s: a service cannot take this path", names[i]);
        if (i == 0 || is_cache)
            continue;
        if (gm_path_info(path, &info, err) != GM_OK)
            return gm_error_at(err, err->status, "%s", names[i]);
        if (service->manager->file_check != NULL)
            GM_TRY(service->manager->file_check(path, err));
    }
    return GM_OK;
}

/* A policy may name its programs by relative paths, so the service starts in the folder from which
   --policy was given. If no release has recorded that, the policy's own folder stands in. */
static void policy_folder_choose(struct gm_service *service, bool is_new)
{
    char *folder = service->policy_folder;
    const char *policy = gm_args_value(&service->args, "--policy");
    struct gm_error ignored;
    if (policy == NULL)
        return;
    if (is_new ? gm_path_current(folder, &ignored) != GM_OK || !gm_service_text_is_printable(folder)
               : !gm_service_env_get(gm_service_buf_string(&service->env), GM_SERVICE_POLICY_FOLDER,
                                     folder, GM_PATH_MAX))
        (void)snprintf(folder, GM_PATH_MAX, "%.*s", (int)(gm_path_name(policy) - policy), policy);
}

const char *gm_service_working_folder(const struct gm_service *service,
                                      char room[static GM_PATH_MAX])
{
    memcpy(room, service->policy_folder, GM_PATH_MAX);
    return room[0] != '\0' ? room : NULL;
}

/* The package's worker.env has options from the start, which count only once it has a broker. */
static enum gm_status earlier_options_keep(struct gm_service *service, struct gm_error *err)
{
    char text[GM_SERVICE_FILE_BYTES];
    const char *env = gm_service_buf_string(&service->env);
    if (gm_args_has(&service->args, "--reset") ||
        !gm_service_env_get(env, "GRADMILL_JOIN", text, sizeof text))
        return GM_OK;
    /* An installation chooses a default device anew, since a card may have been added. */
    service->has_default_device =
        gm_service_env_get(env, GM_SERVICE_DEFAULT_DEVICE, text, sizeof text) &&
        !gm_args_chosen(&service->args, "--device") && !gm_args_chosen(&service->args, "--backend");
    const bool with_device = service->only_changes || !service->has_default_device;
    (void)gm_service_env_get(env, "OPTIONS", text, sizeof text);
    if (gm_service_options_split(text, &service->kept) != GM_OK)
        return gm_error_no_memory(err);
    return gm_service_options_keep(&service->args, &service->kept, with_device, err);
}

/* Another broker may count in another currency, in which a kept limit would guard nothing. */
static enum gm_status kept_prices_check(struct gm_service *service, const struct gm_args *given,
                                        struct gm_error *err)
{
    char earlier[GM_SERVICE_FILE_BYTES];
    struct gm_join_line lines[2];
    if (!gm_service_env_get(gm_service_buf_string(&service->env), "GRADMILL_JOIN", earlier,
                            sizeof earlier) ||
        gm_join_line_parse(earlier, &lines[0], NULL) != GM_OK ||
        gm_join_line_parse(service->line, &lines[1], NULL) != GM_OK ||
        gm_key_public_equal(&lines[0].broker, &lines[1].broker))
        return GM_OK;
    for (const char *const *name = GM_WORDS("--power-price", "--min-price"); *name != NULL;
         name++) {
        if (gm_args_chosen(&service->args, *name) && !gm_args_chosen(given, *name))
            return gm_error_set(err, GM_USAGE,
                                "%s %s is in the earlier broker's currency: give it again for this "
                                "broker, or --unset %s",
                                *name, gm_args_value(&service->args, *name), *name + strlen("--"));
    }
    return GM_OK;
}

enum gm_status gm_service_settings_resolve(struct gm_service *service, const struct gm_args *args,
                                           const char *line, struct gm_error *err)
{
    if (service->manager->check != NULL)
        GM_TRY(service->manager->check(err));
    service->args = *args;
    GM_TRY(earlier_options_keep(service, err));
    GM_TRY(broker_choose(service, line, err));
    GM_TRY(kept_prices_check(service, args, err));
    GM_TRY(gm_service_options_complete(&service->args, err));
    if (!gm_args_has(&service->args, "--device") && !gm_args_has(&service->args, "--backend")) {
        service->has_default_device = true;
        GM_TRY(gm_args_default(&service->args, "--device",
                               gm_device_provider_default(&service->args), err));
    }
    GM_TRY(paths_make_absolute(service, err));
    policy_folder_choose(service, gm_args_has(args, "--policy"));
    return GM_OK;
}
