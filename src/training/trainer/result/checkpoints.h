/* The subfolders checkpoint-N and best of a result, which load as models. Each appears whole or not
   at all. Only a folder with our checkpoint.json is ever removed, and never with a user's file in
   it. */
#ifndef GM_TRAINER_RESULT_CHECKPOINTS_H
#define GM_TRAINER_RESULT_CHECKPOINTS_H

#include "foundations/trust/hash.h"
#include "training/trainer/result/result_folder.h"

enum { GM_CHECKPOINT_NAME_CHARS = 32 };

extern const char gm_checkpoint_note_file[];

/* Convert between a step and the name "checkpoint-N". Any other name gives 0. */
const char *gm_checkpoint_name(char out[static GM_CHECKPOINT_NAME_CHARS], uint32_t step);
uint32_t gm_checkpoint_name_parse(const char *name);
/* Returns the highest N of a checkpoint-N in `out`, or 0. */
uint32_t gm_checkpoint_newest_step(const char *out);

enum gm_checkpoint_owner {
    GM_CHECKPOINT_MISSING,
    GM_CHECKPOINT_FOREIGN,
    GM_CHECKPOINT_OF_OTHER_JOB,
    GM_CHECKPOINT_OF_JOB
};
/* `job` may be NULL. */
enum gm_checkpoint_owner gm_checkpoint_owner(const char *out, const char *name,
                                             const struct gm_hash *job);
/* Returns GM_EXISTS if the subfolder is foreign, or another job's that may not be replaced. */
enum gm_status gm_checkpoint_check(const struct gm_result_folder *folder, const char *name,
                                   const struct gm_hash *job, struct gm_error *err) GM_MUST_USE;
/* Returns whether the user has put something into the subfolder. */
bool gm_checkpoint_has_others(const char *out, const char *name);

/* Makes the model in `fresh` the subfolder `name`. The validation `loss` and `reward` may each be
   NaN. */
enum gm_status gm_checkpoint_publish(const struct gm_result_folder *folder, const char *name,
                                     const struct gm_hash *job, uint32_t step, float loss,
                                     float reward, struct gm_error *err) GM_MUST_USE;
/* Removes the subfolder if it is ours. If it has a user's file, it is renamed to NAME.kept instead.
   Returns GM_BUSY if another program holds it, as a terminal can on Windows. */
enum gm_status gm_checkpoint_remove(const struct gm_result_folder *folder, const char *name,
                                    struct gm_error *err) GM_MUST_USE;
/* Removes all subfolders of other jobs than `job`, which may be NULL. */
enum gm_status gm_checkpoints_clear(const struct gm_result_folder *folder,
                                    const struct gm_hash *job, struct gm_error *err) GM_MUST_USE;

#endif
