/* The spelling of the paths in a job file. */
#ifndef GM_MODEL_JOB_JOB_PATHS_H
#define GM_MODEL_JOB_JOB_PATHS_H

#include "model/json.h"

/* A job file separates folders with slashes on every system, and a backslash is the escape of its
   patterns. On Windows, a path that begins as C:\ or \\ does could mean nothing else, and is
   rewritten with slashes. Any other backslash between folders is GM_INVALID there, since the job
   would read other files on Linux. On Linux this changes and refuses nothing. */
enum gm_status gm_job_paths_import(struct gm_json *doc, struct gm_error *err) GM_MUST_USE;

#endif
