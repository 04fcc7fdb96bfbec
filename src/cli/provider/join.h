/* `worker --join LINE`: takes the broker's address and key from the line that it prints when ready,
   and creates the worker's key if there is none. */
#ifndef GM_CLI_PROVIDER_JOIN_H
#define GM_CLI_PROVIDER_JOIN_H

#include "api/args.h"
#include "client/join.h"

/* clang-format off */
#define GM_JOIN_OPTIONS                                                                            \
    {"--join", "LINE",                                                                             \
     "instead of --broker and --broker-key: an invitation, or the line that a broker prints when " \
     "it is ready, 'broker KEY at tcp://HOST:7700'; without --key, a key is created in DIR",       \
     NULL}
/* clang-format on */

struct gm_join {
    struct gm_join_line line; /* has the market's address */
};

/* As gm_market_keys, which it calls where there is no --join. */
enum gm_status gm_join_keys(const struct gm_args *args, struct gm_join *join, struct gm_market *out,
                            struct gm_error *err) GM_MUST_USE;
/* Redeems the invitation of --join, if it has one. */
enum gm_status gm_join_redeem(const struct gm_join *join, struct gm_market *market,
                              struct gm_error *err) GM_MUST_USE;

#endif
