/* Where a run starts. Beside its checkpoint, state/run.json has the job as it was run and the
   options that shape its result, so that a later run can say how it differs. */
#ifndef GM_API_LOCAL_RESUME_H
#define GM_API_LOCAL_RESUME_H

#include "api/context.h"
#include "api/local/outdir.h"
#include "train/local/saver.h"

/* Whether the folder has a checkpoint without that file, as earlier releases left it. */
bool gm_resume_is_of_earlier_release(const struct gm_outdir *dir);

/* Gives the saver's job its first state or, with the call's --resume, the saved one, and says
   which. */
enum gm_status gm_resume_begin(struct gm_call *call, const struct gm_outdir *dir,
                               const struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;

#endif
