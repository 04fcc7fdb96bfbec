/* Runs a sweep on this machine's devices. The jobs run one after another, each like a separate
   `train`, and share the call's time limit. Repeating the call resumes an interrupted sweep. */
#ifndef GM_SWEEP_LOCAL_H
#define GM_SWEEP_LOCAL_H

#include "features/call/context.h"

/* Runs a sweep locally. `call` has the options of gradmill_train, and the result and status are the
   same as gm_sweep_run's. */
enum gm_status gm_sweep_run_locally(struct gm_call *call, const char *job_path,
                                    struct gm_error *err) GM_MUST_USE;

#endif
