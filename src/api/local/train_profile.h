/* `train --profile`: a profiler for each device of the placement, in its order. */
#ifndef GM_API_LOCAL_TRAIN_PROFILE_H
#define GM_API_LOCAL_TRAIN_PROFILE_H

#include "api/context.h"
#include "api/local/profile.h"
#include "train/local/placement.h"

/* Both do nothing unless the call's options ask for a profile. */
enum gm_status gm_train_profile_begin(struct gm_call *call, const struct gm_placement *placement,
                                      struct gm_profiler *profilers,
                                      struct gm_error *err) GM_MUST_USE;
/* Sends the event "profile", and writes the trace. */
enum gm_status gm_train_profile_end(struct gm_call *call, const struct gm_placement *placement,
                                    struct gm_profiler *profilers, uint64_t elapsed_ns,
                                    uint32_t steps, struct gm_error *err) GM_MUST_USE;

#endif
