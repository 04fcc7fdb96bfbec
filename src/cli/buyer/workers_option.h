/* submit --workers. */
#ifndef GM_CLI_BUYER_WORKERS_OPTION_H
#define GM_CLI_BUYER_WORKERS_OPTION_H

#include "api/args.h"
#include "message/member.h"

/* clang-format off */
#define GM_WORKERS_OPTION                                                                          \
    {"--workers", "LIST",                                                                          \
     "send the job's data only to these workers: names, groups and keys, separated by commas. "    \
     "The broker and its operator's trusted workers always get it",                                \
     NULL}
/* clang-format on */

/* *out is a view of `room`, and empty if any worker may compute the job. */
enum gm_status gm_workers_option_read(const struct gm_args *args,
                                      uint8_t room[static GM_ADMITTED_BYTES_MAX],
                                      struct gm_bytes *out, struct gm_error *err) GM_MUST_USE;

#endif
