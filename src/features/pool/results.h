/* Writes the results of a run over SSH into its --out: the same weights that a local run would
   leave, and no trace of a pool that has been removed. */
#ifndef GM_POOL_RESULTS_H
#define GM_POOL_RESULTS_H

#include "features/pool/private.h"
#include "foundations/base/names.h"

/* A sweep's subfolder has this file in place of submission.txt while no pool knows its job. */
#define GM_SUBMISSION_ENDED "submission.ended"

struct gm_pool_results {
    struct gm_private_pool *pool;
    bool half;       /* The weights are written as bfloat16. */
    json_t *written; /* This list gets each folder of weights. It may be NULL. */
    bool merge;      /* When a run is over, its adapter is merged into the base model. */
    /* When a run is over, this object gets the result of fetching each folder. It may be NULL. */
    json_t *models;
    json_t *doubted; /* If not NULL, this list gets the jobs whose latest weights are left out. */
};

/* Stores `half` and `merge` in the pool, so that later commands such as fetch and cancel write
   weights as train would have. */
enum gm_status gm_pool_format_remember(const struct gm_pool_results *results,
                                       struct gm_error *err) GM_MUST_USE;
/* Sets `half` and `merge` if the pool has them stored. */
void gm_pool_format_recall(struct gm_pool_results *results);

bool gm_pool_has_model(const char *folder);

/* Fetches the weights of the job in the folder `job`, into that path with `below` appended.
   `option` is an extra option for the fetch, or NULL. */
enum gm_status gm_pool_weights_fetch(const struct gm_pool_results *results, const char *job,
                                     const char *below, const char *option,
                                     struct gm_error *err) GM_MUST_USE;
/* Fetches best/ and the checkpoints. `last` has the job's "step" and "best_step", and gets its
   "best_path". Do not use this for a job that its buyer feeds (GRPO), which writes best/ itself. */
enum gm_status gm_pool_checkpoints_fetch(const struct gm_pool_results *results, const char *job,
                                         uint64_t save_every, json_t *last,
                                         struct gm_error *err) GM_MUST_USE;
/* Fetches best/, the checkpoints and the latest weights of each job in `out`, which is one job or a
   sweep. The latest weights become checkpoint-STEP, or the job's model if the run `is_over`.
   Weights that are in doubt are left out. */
enum gm_status gm_pool_unfinished_fetch(const struct gm_pool_results *results, const char *out,
                                        bool is_over, struct gm_error *err) GM_MUST_USE;

/* Removes submission.txt, which would name a job that no broker has any more. A sweep only renames
   it, since it needs the content to be repeated or extended. */
void gm_pool_submission_files_retire(const char *out, bool is_sweep);
/* Renames the file `from` in `out` and, for a sweep, in each of its subfolders, or removes it if
   `to` is NULL. Returns whether there was one. */
bool gm_pool_submissions_move(const char *out, const char *from, const char *to);

#endif
