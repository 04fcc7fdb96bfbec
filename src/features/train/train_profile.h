/* Implements `train --profile`, with one profiler for each device, in the order of the
   placement. */
#ifndef GM_TRAIN_TRAIN_PROFILE_H
#define GM_TRAIN_TRAIN_PROFILE_H

#include "features/call/context.h"
#include "features/train/profile.h"
#include "training/trainer/local/placement.h"

/* Starts profiling. This and gm_train_profile_end do nothing unless the call's options ask for a
   profile. */
enum gm_status gm_train_profile_begin(struct gm_call *call, const struct gm_placement *placement,
                                      struct gm_profiler *profilers,
                                      struct gm_error *err) GM_MUST_USE;
/* Sends the event "profile", and writes the trace. */
enum gm_status gm_train_profile_end(struct gm_call *call, const struct gm_placement *placement,
                                    struct gm_profiler *profilers, uint64_t elapsed_ns,
                                    uint32_t steps, struct gm_error *err) GM_MUST_USE;

#endif
