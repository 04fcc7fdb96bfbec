/* Recognizes a finished run in the output folder, so that a requeued command succeeds without
   training again. */
#ifndef GM_TRAIN_FINISHED_H
#define GM_TRAIN_FINISHED_H

#include "features/call/context.h"
#include "training/trainer/compose/compose.h"

/* Returns whether the folder has a completely written result. */
bool gm_finished_run_exists(const char *folder);
/* Sets the call's result to that of the folder's finished run. Returns GM_EXISTS if that run is of
   another job, was written with other options, or its files have changed. */
enum gm_status gm_finished_result_adopt(struct gm_call *call, const char *folder,
                                        const struct gm_composed *composed,
                                        struct gm_error *err) GM_MUST_USE;

#endif
