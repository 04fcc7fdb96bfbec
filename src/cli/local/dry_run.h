/* What `gradmill train` says of a job before it runs, and `train --dry-run`, which stops there. */
#ifndef GM_CLI_LOCAL_DRY_RUN_H
#define GM_CLI_LOCAL_DRY_RUN_H

#include "api/args.h"
#include "train/local_memory.h"

/* On standard error: the data, the model, the device and the memory. */
void gm_dry_run_tell(const struct gm_composed *composed, const struct gm_device *device,
                     const struct gm_local_memory *memory);

/* `args` are those of `train`. GM_LIMIT, after the figures: the job does not fit. */
enum gm_status gm_dry_run(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;
/* Only the warnings about the data, for a run whose output is JSON or a single line. */
void gm_dry_run_warn(const struct gm_composed *composed);

#endif
