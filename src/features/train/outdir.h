/* The folder that `train` writes into. trainer/local/saver.h writes the result and the checkpoints
   that load as models; state/ has what --resume needs, and goes when the job is done. */
#ifndef GM_TRAIN_OUTDIR_H
#define GM_TRAIN_OUTDIR_H

#include <stdbool.h>

#include "features/call/context.h"
#include "training/trainer/result/result_folder.h"

struct gm_outdir {
    char *path;
    char *model;
    char *adapter;
    char *state;
    char *checkpoint;
    char *blobs;
    struct gm_result_folder folder;
};

enum gm_outdir_mode {
    GM_OUTDIR_NEW,
    GM_OUTDIR_RESUME,
    GM_OUTDIR_OVERWRITE,
    GM_OUTDIR_CONTINUE, /* The caller will check whose result or stopped run the folder has. */
};

/* Makes the folders. GM_EXISTS: a model or a checkpoint is there already that `mode` has no use
   for; only a run's own model may be overwritten. GM_BUSY: another run has the folder. On failure
   nothing is held. */
enum gm_status gm_outdir_open(struct gm_outdir *dir, const char *path, enum gm_outdir_mode mode,
                              struct gm_error *err) GM_MUST_USE;
/* GM_EXISTS: the folder has a model that `mode` has no use for. */
enum gm_status gm_outdir_result_check(const struct gm_outdir *dir, enum gm_outdir_mode mode,
                                      struct gm_error *err) GM_MUST_USE;
/* Opens the folder for another verb that writes a model. GM_EXISTS: it has a stopped run, or
 * gradmill.export wrote it. gm_result_folder_close follows in any case. */
enum gm_status gm_outdir_claim(struct gm_result_folder *folder, const char *path,
                               struct gm_error *err) GM_MUST_USE;
/* `status` is how the run has ended, and is returned. */
enum gm_status gm_outdir_close(struct gm_outdir *dir, enum gm_status status, struct gm_error *err);
/* Removes our files in state/, which nobody needs once the model is written. */
void gm_outdir_clean(const struct gm_outdir *dir);

/* Implements gradmill_private_folder. `ctx` points to the path of the result's folder. */
enum gm_status gm_outdir_private_run(struct gm_call *call, void *ctx,
                                     struct gm_error *err) GM_MUST_USE;

#endif
