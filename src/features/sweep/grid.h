/* The jobs of a sweep: every combination of the values of --sweep. */
#ifndef GM_SWEEP_GRID_H
#define GM_SWEEP_GRID_H

#include "features/call/args.h"
#include "features/call/json.h"
#include "training/model/job/job_source.h"

enum { GM_SWEEP_JOBS_MAX = 32 };

/* Makes a list with an object for each job: "values" maps fields to the texts that the user gave,
   and "name" is made of those and can name a folder. The last --sweep varies fastest. */
enum gm_status gm_sweep_grid_read(const struct gm_args *args, json_t **jobs,
                                  struct gm_error *err) GM_MUST_USE;

struct gm_sweep_source {
    struct gm_job_source job;
    /* Owns the added settings' strings. The caller releases it with json_decref, even after a
       failure. */
    json_t *texts;
};
/* Adds a job's values and its name to the settings of the file that all jobs share. */
enum gm_status gm_sweep_source_make(const struct gm_job_source *shared, json_t *job,
                                    struct gm_sweep_source *out, struct gm_error *err) GM_MUST_USE;

#endif
