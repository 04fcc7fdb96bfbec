/* Normalizes the paths in a job file. */
#ifndef GM_MODEL_JOB_JOB_PATHS_H
#define GM_MODEL_JOB_JOB_PATHS_H

#include "training/model/json.h"

/* A job file separates folders with slashes on every system, and its glob patterns use the
   backslash as an escape. On Windows, a path that begins with C:\ or \\ is unambiguous, and is
   rewritten with slashes. Any other backslash between folders gives GM_INVALID there, since the job
   would read different files on Linux. On Linux this function changes and refuses nothing. */
enum gm_status gm_job_paths_import(struct gm_json *doc, struct gm_error *err) GM_MUST_USE;

#endif
