/* Implements `worker --join LINE`. It takes the broker's address and key from the line that the
   broker prints when it is ready, and creates the worker's key if there is none. */
#ifndef GM_LENDING_JOIN_H
#define GM_LENDING_JOIN_H

#include "features/buying/settings.h"
#include "features/lending/lending.h"

/* clang-format off */
#define GM_JOIN_OPTIONS                                                                            \
    {"--join", "LINE",                                                                             \
     "instead of --broker and --broker-key: an invitation, or the line that a broker prints when " \
     "it is ready, \"broker KEY at tcp://HOST:7700\"; without --key, a key is created in DIR",     \
     NULL}
/* clang-format on */

/* Works like gm_market_settings_read, except that with --join the default key is the one in the
   worker's --dir. */
enum gm_status gm_join_settings_read(const struct gm_args *args, struct gm_market_settings *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Redeems an invitation, and waits for as long as the broker is unreachable or speaks another
   protocol. Returns GM_CANCELLED if the worker is told to exit first, after which `market` cannot
   be used. */
enum gm_status gm_join_redeem(const char *invitation, struct gm_market *market,
                              struct gm_lending *lending, struct gm_error *err) GM_MUST_USE;

#endif
