/* Runs one replica's inner steps of a DiLoCo round, task by task on one device. These are the tasks
   that a worker runs as a segment. Other modules reach this through gm_step_gradient. */
#ifndef GM_TRAINER_INNER_STEPS_H
#define GM_TRAINER_INNER_STEPS_H

#include "training/trainer/step.h"

/* `round` is a step of the outer recipe, whose weights must be on the device or in the executor's
   source. On success, the caller releases `out` with gm_task_result_drop. */
enum gm_status gm_inner_steps_run(const struct gm_step *round, uint32_t replica,
                                  struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;

#endif
