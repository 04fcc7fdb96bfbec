/* Describes a job before it is trained. A dry run stops after that description. */
#ifndef GM_TRAIN_DRY_RUN_H
#define GM_TRAIN_DRY_RUN_H

#include "features/call/context.h"
#include "features/train/outline.h"
#include "training/trainer/local/placement.h"

/* Sends "log" events about the job's data, model, device and memory. Their field "line" is the
   sentence as the command line shows it. */
void gm_dry_run_events_send(struct gm_call *call, const struct gm_composed *composed,
                            const struct gm_placed *placed);

/* Sends the events that describe the job, and makes the dry run's result, which the caller frees
   even on failure. Returns GM_LIMIT if the job does not fit the device. */
enum gm_status gm_dry_run_report(struct gm_call *call, const char *job_path,
                                 const struct gm_composed *composed, const struct gm_placed *placed,
                                 json_t **out, struct gm_error *err) GM_MUST_USE;

/* Runs a dry run with the options of training. If the job does not fit the device, it returns
   GM_LIMIT, and still sets the call's result. `outlines` is as for gm_job_outline_visit. */
enum gm_status gm_dry_run(struct gm_call *call, const struct gm_job_source *job,
                          struct gm_outlines *outlines, struct gm_error *err) GM_MUST_USE;

#endif
