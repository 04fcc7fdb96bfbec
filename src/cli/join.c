/* gradmill join: redeems an invitation, and remembers the broker and the key for the other verbs.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/plain_text.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/verb.h"
#include "client/config.h"
#include "client/join.h"

enum { LINE_SIZE = 4096 };

/* A line that was pasted without its quotation marks arrives as several operands. */
static enum gm_status line_read(const struct gm_args *args, struct gm_join_line *out,
                                struct gm_error *err)
{
    char line[LINE_SIZE] = "";
    size_t length = 0;
    if (strcmp(args->operands[0], "-") == 0) {
        line[fread(line, 1, sizeof line - 1, stdin)] = '\0';
        return gm_join_line_parse(line, out, err);
    }
    for (size_t i = 0; i < args->operand_count && length < sizeof line; i++)
        length += (size_t)snprintf(line + length, sizeof line - length, "%s%s", i > 0 ? " " : "",
                                   args->operands[i]);
    return gm_join_line_parse(line, out, err);
}

static enum gm_status setting_copy(char out[static GM_CONFIG_TEXT_SIZE], const char *text,
                                   struct gm_error *err)
{
    if (snprintf(out, GM_CONFIG_TEXT_SIZE, "%s", text) >= GM_CONFIG_TEXT_SIZE)
        return gm_error_set(err, GM_LIMIT, "%.40s...: too long to remember", text);
    return GM_OK;
}

/* The key of --key, else the one that is remembered, else a new one. Only that one is created: a
   mistyped path must not become a second identity. */
static enum gm_status key_choose(const struct gm_args *args, struct gm_config *config,
                                 struct gm_key *out, struct gm_error *err)
{
    char absolute[PATH_MAX];
    const char *path = gm_args_value(args, "--key");
    if (path == NULL && config->key[0] != '\0')
        return gm_key_load(out, config->key, err);
    if (path == NULL) {
        GM_TRY(gm_config_path("user.key", config->key, err));
        return gm_join_key_ensure(config->key, out, err);
    }
    if (realpath(path, absolute) == NULL)
        return gm_error_errno(err, errno, path, "cannot open");
    GM_TRY(setting_copy(config->key, absolute, err));
    return gm_key_load(out, path, err);
}

static enum gm_status joined_print(const struct gm_args *args, const struct gm_config *config,
                                   const struct gm_joined *joined, struct gm_error *err)
{
    const struct gm_member_view *member = &joined->member;
    char hex[GM_KEY_HEX_SIZE];
    (void)gm_key_public_hex(hex, &member->key);
    if (gm_args_has(args, "--json"))
        return gm_json_print(json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "event",
                                       "joined", "broker", config->broker, "broker_key",
                                       config->broker_key, "key_file", config->key, "public", hex,
                                       "name", member->name, "roles", gm_roles_name(member->roles),
                                       "refusal", joined->refusal),
                             err);
    gm_plain_print(stdout, "broker      %s\n", config->broker);
    gm_plain_print(stdout, "secret key  %s\n", config->key);
    (void)printf("public key  %s\n", hex);
    if (member->name[0] != '\0')
        gm_plain_print(stdout, "name        %s\n", member->name);
    if (member->roles != 0)
        (void)printf("roles       %s\n", gm_roles_name(member->roles));
    if (joined->refusal[0] != '\0')
        gm_plain_print(stderr, "gradmill join: %s\n", joined->refusal);
    (void)printf("Other verbs now use this broker and this key.\n");
    return GM_OK;
}

static enum gm_status join_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_join_line line;
    struct gm_config config;
    struct gm_joined joined;
    const char *proxy = gm_args_value(args, "--proxy");
    GM_TRY(line_read(args, &line, err));
    GM_TRY(gm_config_load(&config, err));
    GM_TRY(setting_copy(config.broker, line.address, err));
    GM_TRY(setting_copy(config.proxy, proxy != NULL ? proxy : "", err));
    (void)gm_key_public_hex(config.broker_key, &line.broker);

    struct gm_market market = {.address = line.address, .broker = line.broker, .proxy = proxy};
    GM_TRY(key_choose(args, &config, &market.key, err));
    GM_TRY(gm_market_dial_telling(args, &market, err));
    const enum gm_status status =
        gm_market_join(&market, &line, gm_args_value(args, "--name"), &joined, err);
    gm_market_close(&market);
    GM_TRY(status);
    GM_TRY(gm_config_save(&config, err));
    return joined_print(args, &config, &joined, err);
}

static const struct gm_option join_options[] = {
    {"--key", "FILE", "your secret key (default: the remembered one, or a new one)", NULL},
    {"--name", "NAME", "the name that you ask for, if the invitation has none", NULL},
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL},
    {"--json", NULL, "print one JSON object", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_join = {
    .text = {.name = "join",
             .usage = "LINE [options]",
             .summary = "join a broker, and remember it for the other verbs",
             .details = "LINE is an invitation, or the line that a broker prints when it is ready: "
                        "'broker KEY at tcp://HOST:7700'. With -, it is read from standard input.\n"
                        "\n"
                        "The broker, your key's path and --proxy are written to "
                        "~/.config/gradmill/config.json, so that other verbs need no --broker, "
                        "--broker-key or --key. Options take precedence over the environment, and "
                        "the environment over that file.",
             .options = join_options,
             .operands_min = 1,
             .operands_max = GM_ARGS_VALUES_MAX},
    .run = join_run,
};
