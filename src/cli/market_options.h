/* What the verbs that talk to a broker share: the options for its address and the keys, and the
   progress display of uploads and downloads. */
#ifndef GM_CLI_MARKET_OPTIONS_H
#define GM_CLI_MARKET_OPTIONS_H

#include "api/market/settings.h"
#include "cli/buyer/amount.h"
#include "client/jobs.h"

/* clang-format off */
#define GM_ID_OPTION                                                                               \
    {"--id", "TEXT",                                                                               \
     "a name for this request: repeated with the same id, it is booked only once "                 \
     "(never read from the environment)",                                                          \
     NULL}
/* clang-format on */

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

/* The value of --id, or NULL. An id in the environment would be shared by unrelated commands, so
   only the command line counts. */
const char *gm_market_id(const struct gm_args *args);

struct gm_market_progress {
    struct gm_market *market;
    const char *what; /* "sending" */
    struct gm_amount amount;
    bool begun;
};
/* From here to the end a submission or a fetch of `market` tells how far it is. */
void gm_market_progress_begin(struct gm_market_progress *progress, struct gm_market *market,
                              const char *what);
void gm_market_progress_end(struct gm_market_progress *progress);

#endif
