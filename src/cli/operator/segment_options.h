/* --segments and --segment-time, for a broker and for its simulation. */
#ifndef GM_CLI_OPERATOR_SEGMENT_OPTIONS_H
#define GM_CLI_OPERATOR_SEGMENT_OPTIONS_H

#include "api/args.h"
#include "broker/broker.h"

enum gm_status gm_segment_options_read(const struct gm_args *args, enum gm_segments_policy *when,
                                       uint64_t *segment_ms, struct gm_error *err) GM_MUST_USE;

#endif
