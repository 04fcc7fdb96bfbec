/* Generates text with the weights that an executor already holds on its device. */
#ifndef GM_TRAINER_GENERATE_EXECUTOR_DECODE_H
#define GM_TRAINER_GENERATE_EXECUTOR_DECODE_H

#include "training/rollout/decode.h"
#include "training/trainer/step.h"

/* Generates completions with the step's parameters and frozen weights. The caller fills in
   `decoding`, except for the device, the weights, the profile, `make_room` and the workspace of
   `kept`. */
enum gm_status gm_step_decode(const struct gm_step *step, struct gm_decoding decoding,
                              const struct gm_decode_request *requests, size_t count,
                              struct gm_error *err) GM_MUST_USE;

#endif
