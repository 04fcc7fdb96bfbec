/* The options for serving a status page and metrics: --http and --http-token. */
#ifndef GM_CALL_HTTP_OPTIONS_H
#define GM_CALL_HTTP_OPTIONS_H

#include "features/call/args.h"

enum { GM_HTTP_TOKEN_SIZE = 257 };

#define GM_HTTP_OPTIONS                                                                            \
    {"--http", "ADDRESS",                                                                          \
     "serve a status page and Prometheus metrics at this address, such as 127.0.0.1:7780", NULL},  \
    {                                                                                              \
        "--http-token", "FILE",                                                                    \
            "a file with the access token for those pages, in place of DIR/page.token", NULL       \
    }

/* Reads the first line of the --http-token file, or else of page.token in --dir, which is made if
   it is missing. Gives "" if there is neither that option nor --http. */
enum gm_status gm_http_token_read(const struct gm_args *args, char out[static GM_HTTP_TOKEN_SIZE],
                                  struct gm_error *err) GM_MUST_USE;

#endif
