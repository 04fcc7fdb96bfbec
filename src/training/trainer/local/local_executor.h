/* An executor for a job that runs in this process: it reads from the job's own blob store. */
#ifndef GM_TRAINER_LOCAL_LOCAL_EXECUTOR_H
#define GM_TRAINER_LOCAL_LOCAL_EXECUTOR_H

#include "training/executor/executor.h"
#include "training/trainer/compose/compose.h"

/* Returns a source of task inputs that reads from the job's blob store. */
struct gm_task_source gm_local_task_source(const struct gm_composed *composed);

enum gm_status gm_local_executor_new(const struct gm_composed *composed, struct gm_device *device,
                                     const struct gm_memory_budget *budget,
                                     struct gm_executor **out, struct gm_error *err) GM_MUST_USE;
/* Loads the weights that no step changes, and holds them as long as the executor lives. */
enum gm_status gm_local_executor_frozen_load(struct gm_executor *executor,
                                             const struct gm_composed *composed,
                                             struct gm_error *err) GM_MUST_USE;

#endif
