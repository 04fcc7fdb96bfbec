#include "features/buying/settings.h"

#include <stdio.h>
#include <string.h>

/* Gets a setting from its option, or else from the config file. That file is read only when needed,
   so that a broken one does not stop commands which have all their options. */
static enum gm_status setting_get(const struct gm_args *args, const char *name,
                                  struct gm_config *config, const char *remembered,
                                  const char **out, struct gm_error *err)
{
    *out = gm_args_value(args, name);
    if (*out != NULL)
        return GM_OK;
    GM_TRY(gm_config_load(config, err));
    *out = remembered;
    if (remembered[0] != '\0')
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "%s is needed, or gradmill join first (see gradmill %s --help-all)", name,
                        args->text->name);
}

bool gm_market_named(const struct gm_args *args)
{
    struct gm_config config = {.broker = ""};
    const char *address;
    return setting_get(args, "--broker", &config, config.broker, &address, NULL) == GM_OK;
}

enum gm_status gm_market_settings_check(const struct gm_args *args, struct gm_error *err)
{
    struct gm_config config = {.broker = ""};
    const char *value;
    GM_TRY(setting_get(args, "--broker", &config, config.broker, &value, err));
    GM_TRY(setting_get(args, "--broker-key", &config, config.broker_key, &value, err));
    return setting_get(args, "--key", &config, config.key, &value, err);
}

/* The proxy in the config file is used only for the broker in that file, since it may not lead to
   others. */
static enum gm_status proxy_choose(const struct gm_args *args, const struct gm_config *config,
                                   bool remembered, struct gm_market_settings *out,
                                   struct gm_error *err)
{
    const char *proxy = gm_args_value(args, "--proxy");
    if (proxy == NULL && remembered && config->proxy[0] != '\0')
        proxy = config->proxy;
    out->has_proxy = proxy != NULL;
    if (proxy != NULL &&
        snprintf(out->proxy, sizeof out->proxy, "%s", proxy) >= GM_CONFIG_TEXT_SIZE)
        return gm_error_set(err, GM_USAGE, "--proxy is too long");
    return GM_OK;
}

static enum gm_status options_read(const struct gm_args *args, struct gm_market_settings *out,
                                   struct gm_error *err)
{
    struct gm_config config = {.broker = ""};
    const char *address, *broker;
    GM_TRY(setting_get(args, "--broker", &config, config.broker, &address, err));
    GM_TRY(setting_get(args, "--broker-key", &config, config.broker_key, &broker, err));
    if (snprintf(out->line.address, sizeof out->line.address, "%s", address) >= GM_ADDRESSES_CHARS)
        return gm_error_set(err, GM_USAGE, "--broker is too long");
    GM_TRY(proxy_choose(args, &config, address == config.broker, out, err));
    return gm_key_public_load(&out->line.broker, broker, err);
}

enum gm_status gm_market_broker_read(const struct gm_args *args, const char *line,
                                     struct gm_market_settings *out, struct gm_error *err)
{
    struct gm_config config = {.broker = ""};
    *out = (struct gm_market_settings){.has_proxy = false};
    if (line == NULL)
        return options_read(args, out, err);
    if (gm_args_given(args, "--broker") != NULL || gm_args_given(args, "--broker-key") != NULL)
        return gm_error_set(err, GM_USAGE,
                            "the line already names the broker: omit --broker and --broker-key");
    GM_TRY(gm_join_line_parse(line, &out->line, err));
    const bool remembered = !gm_args_has(args, "--key") && gm_config_load(&config, NULL) == GM_OK &&
                            strcmp(config.broker, out->line.address) == 0;
    return proxy_choose(args, &config, remembered, out, err);
}

enum gm_status gm_market_settings_read(const struct gm_args *args, const char *line,
                                       struct gm_market_settings *out, struct gm_error *err)
{
    struct gm_config config = {.broker = ""};
    const char *key;
    GM_TRY(gm_market_broker_read(args, line, out, err));
    const enum gm_status status = setting_get(args, "--key", &config, config.key, &key, err);
    if (status == GM_OK)
        return gm_key_load(&out->key, key, err);
    if (status != GM_USAGE || line == NULL)
        return status;
    GM_TRY(gm_config_path("user.key", config.key, err));
    return gm_join_key_ensure(config.key, &out->key, err);
}

struct gm_market gm_market_from_settings(const struct gm_market_settings *settings)
{
    return (struct gm_market){.key = settings->key,
                              .broker = settings->line.broker,
                              .address = settings->line.address,
                              .proxy = settings->has_proxy ? settings->proxy : NULL};
}
