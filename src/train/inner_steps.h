/* One replica's part of a DiLoCo round, task after task on one device: the tasks that a worker
   runs as a segment. Others call gm_step_gradient. */
#ifndef GM_TRAIN_INNER_STEPS_H
#define GM_TRAIN_INNER_STEPS_H

#include "train/step.h"

/* `round` is a step of the outer recipe; its weights are on the device or in the executor's source.
   gm_task_result_drop on success. */
enum gm_status gm_inner_steps_run(const struct gm_step *round, uint32_t replica,
                                  struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;

#endif
