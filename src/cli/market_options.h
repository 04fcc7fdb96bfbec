/* How verbs that talk to a broker without the library reach it. */
#ifndef GM_CLI_MARKET_OPTIONS_H
#define GM_CLI_MARKET_OPTIONS_H

#include "api/market/budget.h"
#include "api/market/settings.h"
#include "client/jobs.h"

/* Reads the keys. What neither an option nor the environment sets comes from the config file
   (client/config.h); GM_USAGE when it is not there either. */
enum gm_status gm_market_keys(const struct gm_args *args, struct gm_market *out,
                              struct gm_error *err) GM_MUST_USE;
/* As gm_market_dial, with trouble on the connection told on standard error. */
enum gm_status gm_market_dial_telling(const struct gm_args *args, struct gm_market *market,
                                      struct gm_error *err) GM_MUST_USE;
/* Both of the above. On failure nothing is held. */
enum gm_status gm_market_open(const struct gm_args *args, struct gm_market *out,
                              struct gm_error *err) GM_MUST_USE;

#endif
