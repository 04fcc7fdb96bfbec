/* Decides which broker to connect to, and with which key. The settings come from a join line (the
   string that `gradmill join` takes), the options, the environment and the config file, in that
   order. */
#ifndef GM_BUYING_SETTINGS_H
#define GM_BUYING_SETTINGS_H

#include "features/call/args.h"
#include "roles/client/account/join.h"
#include "roles/client/config.h"

/* clang-format off */
#define GM_MARKET_OPTIONS                                                                          \
    {"--broker", "ADDRESS",                                                                        \
     "the broker's address, such as tcp://host:7700; with standby brokers, all "                   \
     "addresses separated by commas (default: the one of gradmill join)",                          \
     NULL},                                                                                        \
    {"--broker-key", "KEY", "the broker's public key, pinned: a file or 64 hex digits", NULL},     \
    {"--proxy", "URL",                                                                             \
     "connect through this HTTP proxy, such as http://host:3128, or none; by default "             \
     "HTTPS_PROXY is used when a direct connection fails",                                         \
     NULL},                                                                                        \
    {"--key", "FILE", "your secret key (gradmill join creates one), or as operator the broker's",  \
     NULL}
/* clang-format on */

/* The struct owns all its data, and may be copied. Wipe the key when done (gm_key_wipe). */
struct gm_market_settings {
    struct gm_join_line line; /* The broker's address and public key, from whichever source. */
    char proxy[GM_CONFIG_TEXT_SIZE];
    bool has_proxy;
    struct gm_key key;
};

/* Whether an option, the environment or the config file names a broker. */
bool gm_market_named(const struct gm_args *args);
/* Checks that the required settings are present, without reading the key. Returns GM_USAGE, with
   the setting's name, if one is missing. */
enum gm_status gm_market_settings_check(const struct gm_args *args,
                                        struct gm_error *err) GM_MUST_USE;
/* Reads the settings from `args`, which must have GM_MARKET_OPTIONS, and from the join line, which
   may be NULL. Returns GM_USAGE if a setting is missing. With a join line and no key, user.key in
   the config folder is used, and created if necessary. This does not connect: gm_market_join
   redeems the invitation in out->line. */
enum gm_status gm_market_settings_read(const struct gm_args *args, const char *line,
                                       struct gm_market_settings *out,
                                       struct gm_error *err) GM_MUST_USE;
/* Works like gm_market_settings_read, but does not read the user's key. */
enum gm_status gm_market_broker_read(const struct gm_args *args, const char *line,
                                     struct gm_market_settings *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Returns a client that is ready for gm_market_dial, and points into the settings. */
struct gm_market gm_market_from_settings(const struct gm_market_settings *settings);

#endif
