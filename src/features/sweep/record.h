/* sweep.json, in the folder that a sweep has as --out. It has an object for each job of the grid
   (sweep/grid.h), with its share of the budget and all that is known of its result. A repeated
   sweep therefore spends no more than the first, and needs no broker for the jobs that have ended.
 */
#ifndef GM_SWEEP_RECORD_H
#define GM_SWEEP_RECORD_H

#include "features/call/context.h"
#include "training/model/job/job_source.h"

/* Returns the string field `name` of a job's record, or "" if it has none. */
const char *gm_sweep_job_field_text(json_t *job, const char *name);
/* Returns the amount in the field `name` of a job's record in nano-credits, or 0 if it has none. */
uint64_t gm_sweep_job_field_nano(json_t *job, const char *name);

/* Copies the fields listed in the space-separated `names`, and removes from `to` those that `from`
   lacks. */
void gm_sweep_fields_copy(json_t *to, json_t *from, const char *names);
/* Sets the job's state and reports it to the caller. `why` is NULL unless the job has failed. */
enum gm_status gm_sweep_job_state_set(struct gm_call *call, json_t *job, const char *state,
                                      const struct gm_error *why, struct gm_error *err) GM_MUST_USE;
/* Returns whether a failure is specific to one job. Any other failure would hit the next job too,
   so it stops the sweep. */
bool gm_sweep_failure_is_job_specific(enum gm_status status, const struct gm_error *why);
/* Returns the event "sweep_progress". */
json_t *gm_sweep_progress_json(json_t *jobs, size_t ended, uint64_t step, uint64_t step_count,
                               const char *waiting);
/* Returns the overall status of a sweep whose jobs have all ended, as sweep.h describes it. */
enum gm_status gm_sweep_outcome(json_t *jobs, struct gm_error *err) GM_MUST_USE;

/* Replaces each entry of `jobs` by its saved record, if the job was already submitted from its
   subfolder or is being trained there. Returns GM_EXISTS if such a job belongs to another grid. */
enum gm_status gm_sweep_record_read(const char *folder, json_t *jobs,
                                    struct gm_error *err) GM_MUST_USE;
/* Returns the rules of the sweep's jobs. The first record fixes them, also for jobs that begin
   later, so that all can be compared. `folder` may be NULL. */
struct gm_job_rules gm_sweep_rules_find(const char *folder);
enum gm_status gm_sweep_record_write(const char *folder, json_t *jobs,
                                     struct gm_error *err) GM_MUST_USE;

#endif
