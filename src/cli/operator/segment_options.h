/* The options --segments, --segment-time and --draw, which `broker` and `simulate` share. */
#ifndef GM_CLI_OPERATOR_SEGMENT_OPTIONS_H
#define GM_CLI_OPERATOR_SEGMENT_OPTIONS_H

#include "features/call/args.h"
#include "roles/broker/broker.h"

enum gm_status gm_segment_options_read(const struct gm_args *args, enum gm_segments_policy *when,
                                       uint64_t *segment_ms, struct gm_error *err) GM_MUST_USE;

/* clang-format off */
#define GM_DRAW_OPTION                                                                             \
    {"--draw", "HOW",                                                                              \
     "how a job's second key is drawn; weighted: by verified work, for an open market; even: "     \
     "among the keys that serve no other job, so that rented cards do not idle (default: "         \
     "weighted, and even for up)", NULL}
/* clang-format on */
enum gm_status gm_draw_option_read(const struct gm_args *args, bool *evenly,
                                   struct gm_error *err) GM_MUST_USE;

#endif
