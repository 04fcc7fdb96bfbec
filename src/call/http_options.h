/* The options for serving a status page and metrics: --http and --http-token. */
#ifndef GM_CALL_HTTP_OPTIONS_H
#define GM_CALL_HTTP_OPTIONS_H

#include "call/args.h"

enum { GM_HTTP_TOKEN_SIZE = 257 };

#define GM_HTTP_OPTIONS                                                                            \
    {"--http", "ADDRESS",                                                                          \
     "serve a status page and Prometheus metrics at this address, such as 127.0.0.1:7780", NULL},  \
    {                                                                                              \
        "--http-token", "FILE",                                                                    \
            "a file with the access token that other machines need for those pages", NULL          \
    }

/* Reads the first line of the --http-token file, or gives "" if the option is absent. */
enum gm_status gm_http_token_read(const struct gm_args *args, char out[static GM_HTTP_TOKEN_SIZE],
                                  struct gm_error *err) GM_MUST_USE;

#endif
