/* Starts a run afresh or from its checkpoint. Beside the checkpoint, state/run.json has the job as
   it was run and the options that shape its result, so that a later run can say how it differs. */
#ifndef GM_TRAIN_RESUME_H
#define GM_TRAIN_RESUME_H

#include "features/call/context.h"
#include "features/train/outdir.h"
#include "foundations/base/os/path.h"
#include "training/trainer/local/saver.h"

/* An empty file of this name marks the folder of a private pool's broker (pool/private.h). Unlike
   any other broker's folder, it is deleted when the run ends. */
#define GM_PRIVATE_POOL_MARK "private"

/* Returns whether the output folder has an unfinished run that was started with --ssh. */
bool gm_train_ssh_run_exists(const char *out);
/* Does the same, and also gives the folder of that run's pool. */
bool gm_train_ssh_pool_find(const char *out, char pool[static GM_PATH_MAX]);
/* Returns GM_EXISTS if the output folder has an unfinished run that was started with --ssh. */
enum gm_status gm_train_no_ssh_run_check(const char *out, struct gm_error *err) GM_MUST_USE;

/* Opens the output folder. With `continues`, the call needs no --resume: that option is added if a
   run has begun there, and a finished run is left for the caller to check (finished.h). */
enum gm_status gm_resume_folder_open(struct gm_args *args, const char *out, bool continues,
                                     struct gm_outdir *dir, struct gm_error *err) GM_MUST_USE;
/* Returns the rules of the stopped or finished run in the folder, or zeros if it has none. */
struct gm_job_rules gm_resume_rules_find(const char *out);
/* Returns `source` with the version of the run that the call resumes, and the rules by which that
   read its files. A checkpoint without run.json is from an earlier release, so the resumed run
   reads the files as that release did. */
struct gm_job_source gm_resume_job_source_adjust(const struct gm_args *args,
                                                 const struct gm_outdir *dir,
                                                 struct gm_job_source source);
/* Gives a resumed run the --merge, --half and --keep-checkpoints of the stopped one. */
void gm_resume_options_adopt(const struct gm_args *args, const struct gm_outdir *dir,
                             struct gm_saver *saver);
/* For a run that goes on without --resume. Returns GM_EXISTS if the folder has a model, unless an
 * earlier release saved the last step's state and so had begun to write that model. */
enum gm_status gm_resume_torn_result_find(struct gm_outdir *dir, const struct gm_composed *composed,
                                          struct gm_error *err) GM_MUST_USE;
/* For --overwrite: removes what an earlier run has left in the folder. */
enum gm_status gm_resume_clear(struct gm_call *call, const struct gm_outdir *dir,
                               const struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;

/* Initializes the training state of the saver's job, or loads the saved state if the call has
   --resume, and logs which it did. */
enum gm_status gm_resume_begin(struct gm_call *call, const struct gm_outdir *dir,
                               const struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;

#endif
