/* The options --for, --until and --grace, which mean the same to a worker and to training. */
#ifndef GM_CALL_TIME_LIMIT_H
#define GM_CALL_TIME_LIMIT_H

#include "features/call/args.h"

/* A command's time limits, in ms of the monotonic clock. */
struct gm_time_limit {
    bool given;        /* At least one of --for, --until and --grace was given. */
    uint64_t begin_ms; /* The options were read at this time. */
    uint64_t end_ms;   /* The time by which the call must have ended, or 0 for no limit. */
    uint64_t grace_ms; /* The time allowed for ending after a request to stop, or 0 for no limit. */
};

/* The earlier of --for and --until counts, and a duration of 0 sets no limit. The caller gives the
   present time of both clocks. */
enum gm_status gm_time_limit_read(const struct gm_args *args, uint64_t now_ms, uint64_t unix_s,
                                  struct gm_time_limit *out, struct gm_error *err) GM_MUST_USE;

#endif
