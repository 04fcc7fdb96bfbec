/* The folder into which `train`, `fetch` and `merge` put a model. The model is written in a hidden
   staging folder, and moved out of it when it is whole. So a command that fails or is killed leaves
   nothing that passes for a model or stands in the next one's way. An earlier result's files are
   known by the digests in its provenance.json, and no other file is replaced or deleted. */
#ifndef GM_TRAINER_RESULT_RESULT_FOLDER_H
#define GM_TRAINER_RESULT_RESULT_FOLDER_H

#include "foundations/base/os/path.h"
#include "foundations/base/own/own.h"
#include "foundations/base/warnings.h"

/* The log and the plot that `train` and `fetch` write beside a model. */
extern const struct gm_own gm_result_log_files[];

struct gm_result_folder {
    char out[GM_PATH_MAX];
    char staging[GM_PATH_MAX]; /* for work of any kind; what is not a download goes at the end */
    char fresh[GM_PATH_MAX];   /* where in `staging` the model is written */
    bool replaces;             /* The caller sets this to let an earlier result be replaced. */
    /* The caller has found that an earlier release, which had no staging folder, was killed while
     * it wrote a result here. */
    bool has_torn_result;

    struct gm_file *lock;
    bool is_open, has_made_out;
    bool knows_weights; /* The earlier result's weights, which may be huge, have been hashed. */
};

/* Makes and locks the folder, and undoes what a killed command had half published. Returns GM_BUSY
   if another command has it. gm_result_folder_close follows in any case. */
enum gm_status gm_result_folder_open(struct gm_result_folder *folder, const char *out,
                                     struct gm_error *err) GM_MUST_USE;
/* Removes the staging folder. After a failure, unfinished downloads stay for the next attempt.
   Returns `status`, and rewords its error for users, who know only `out`. */
enum gm_status gm_result_folder_close(struct gm_result_folder *folder, enum gm_status status,
                                      struct gm_error *err);

/* Empties `fresh` for the next model, which is the result or else that of a subfolder. */
enum gm_status gm_result_folder_begin(const struct gm_result_folder *folder, bool is_result,
                                      struct gm_error *err) GM_MUST_USE;
/* Returns GM_EXISTS if `out` has a file that a model would replace, or that a loader would take for
   a part of it, unless `fresh` has the same file or it is of a result that may be replaced. Call it
   when all but the weights are in `fresh`. */
enum gm_status gm_result_folder_check(struct gm_result_folder *folder,
                                      struct gm_error *err) GM_MUST_USE;
/* Checks the folder for the files that gm_result_files_pack_job has packed, or for none. */
enum gm_status gm_result_folder_try(struct gm_result_folder *folder, struct gm_bytes packed,
                                    bool half, struct gm_error *err) GM_MUST_USE;
/* Removes the earlier result, after a check has passed. `kept` is told of files that may be the
   user's and may describe the old model. */
enum gm_status gm_result_folder_clear(struct gm_result_folder *folder, struct gm_warnings *kept,
                                      struct gm_error *err) GM_MUST_USE;
/* Checks and clears the folder, and moves the model from `fresh` into it. The warnings in `kept`
 * are reworded like errors. */
enum gm_status gm_result_folder_publish(struct gm_result_folder *folder, struct gm_warnings *kept,
                                        struct gm_error *err) GM_MUST_USE;

/* Gives the path in `staging` for downloading the weights of the subfolder `name`, which is "" for
   the result itself. */
const char *gm_result_download_path(const struct gm_result_folder *folder, const char *name,
                                    char out[static GM_PATH_MAX]);
/* Returns whether the folder has a result of ours, also from before there was provenance.json. */
bool gm_result_is_in(const char *out);

struct gm_provenance;
/* Returns whether the folder's file `name` has the digest that the record lists for it. */
bool gm_result_record_lists(const struct gm_provenance *record, const char *folder,
                            const char *name);

#endif
