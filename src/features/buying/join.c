/* Joining a broker, and remembering it and the key for later calls. */
#include <stdio.h>

#include "features/buying/buyer.h"
#include "features/buying/calls.h"
#include "features/buying/job_json.h"
#include "foundations/base/file.h"

struct joining {
    const struct gm_join_line *line;
    struct gm_joined *out;
};

static enum gm_status invitation_redeem(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct joining *joining = buyer->ctx;
    return gm_market_join(&buyer->market, joining->line, buyer->operand, joining->out, err);
}

enum gm_status gm_buyer_join(struct gm_call *call, const struct gm_market_settings *settings,
                             const char *name, struct gm_joined *out, struct gm_error *err)
{
    struct joining joining = {&settings->line, out};
    struct gm_buyer buyer = {.call = call, .operand = name, .ctx = &joining};
    return gm_buyer_connected_run(&buyer, settings, invitation_redeem, err);
}

static enum gm_status setting_copy(char out[static GM_CONFIG_TEXT_SIZE], const char *text,
                                   struct gm_error *err)
{
    if (snprintf(out, GM_CONFIG_TEXT_SIZE, "%s", text) >= GM_CONFIG_TEXT_SIZE)
        return gm_error_set(err, GM_LIMIT, "%.40s...: too long to remember", text);
    return GM_OK;
}

/* Loads the key that --key names, or else the one in the config file, or else user.key. Only
   user.key is created if it is missing, so that a mistyped path cannot become a second identity. */
static enum gm_status key_choose(const struct gm_args *args, struct gm_config *config,
                                 struct gm_key *out, struct gm_error *err)
{
    char absolute[GM_PATH_MAX];
    const char *path = gm_args_value(args, "--key");
    if (path == NULL && config->key[0] != '\0')
        return gm_key_load(out, config->key, err);
    if (path == NULL) {
        GM_TRY(gm_config_path("user.key", config->key, err));
        return gm_join_key_ensure(config->key, out, err);
    }
    GM_TRY(gm_error_reword(err, gm_path_resolve(path, absolute, err), path, "cannot open"));
    GM_TRY(setting_copy(config->key, absolute, err));
    return gm_key_load(out, path, err);
}

enum gm_status gm_buyer_join_run(struct gm_call *call, void *line, struct gm_error *err)
{
    const char *proxy = gm_args_value(&call->args, "--proxy");
    struct gm_market_settings settings = {.has_proxy = proxy != NULL};
    struct gm_config config;
    struct gm_joined joined;
    GM_TRY(gm_join_line_parse(line != NULL ? line : "", &settings.line, err));
    GM_TRY(gm_config_load(&config, err));
    GM_TRY(setting_copy(config.broker, settings.line.address, err));
    GM_TRY(setting_copy(config.proxy, proxy != NULL ? proxy : "", err));
    GM_TRY(setting_copy(settings.proxy, config.proxy, err));
    (void)gm_key_public_hex(config.broker_key, &settings.line.broker);
    GM_TRY(key_choose(&call->args, &config, &settings.key, err));
    const enum gm_status status =
        gm_buyer_join(call, &settings, gm_args_value(&call->args, "--name"), &joined, err);
    gm_key_wipe(&settings.key);
    GM_TRY(status);
    GM_TRY(gm_config_save(&config, err));
    return gm_call_result(
        call,
        json_pack("{s:o, s:s, s:o, s:o, s:o, s:s, s:b, s:o}", "broker", gm_text_json(config.broker),
                  "broker_key", config.broker_key, "key_file", gm_text_json(config.key), "public",
                  gm_json_hex(joined.member.key.bytes, GM_KEY_BYTES), "name",
                  gm_text_json(joined.member.name), "roles", gm_roles_name(joined.member.roles),
                  "vouched", joined.member.vouched, "refusal", gm_text_json(joined.refusal)),
        err);
}
