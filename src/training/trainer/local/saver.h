/* Writes the state of a local job as folders that load as models: OUT/checkpoint-N, OUT/best, and
 * the result in OUT itself. Folders of one step share their weights by a hard link. */
#ifndef GM_TRAINER_LOCAL_SAVER_H
#define GM_TRAINER_LOCAL_SAVER_H

#include "training/trainer/local/local_job.h"
#include "training/trainer/result/checkpoints.h"
#include "training/trainer/result/result_finish.h"

struct gm_saver {
    struct gm_local *local; /* The job and the open folder are not owned. */
    struct gm_result_folder *folder;
    /* How many of the newest checkpoint-N folders are kept. With 0, none is written, nor is
       "best". */
    uint32_t keep;
    bool merge; /* Merge the adapter in the final result, but not in checkpoints. */
    bool half;
    /* These four are copied into struct gm_run_facts. The saver owns `origin` and `states`. */
    float loss_start;
    const struct gm_reward_history *rewards;
    const char *release;
    json_t *origin, *states;

    struct gm_buf files; /* the result's other files, packed for gm_result_files_write */
    /* The path of the newest weights file that was written, or NULL. */
    char *weights;
    uint32_t step;
    /* the last checkpoint that stays because another program had it open, or a user's file is in it
     */
    uint32_t held_step;
    struct gm_hash params;
    struct gm_result_notes notes; /* notes for the user about the final result */
};

/* Prepares a saver whose fields before `files` are set, and whose others are zero. Returns
   GM_EXISTS if something else has the name of a file or folder that the job will write. Call
   gm_saver_fini in any case. */
enum gm_status gm_saver_begin(struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;
void gm_saver_fini(struct gm_saver *saver);

/* Removes the result and the checkpoints that an earlier job left in `out`. Returns GM_USAGE if
   this job reads one of them. `kept` gets the names of files that stay but may describe the old
   result. */
enum gm_status gm_saver_clear(const struct gm_saver *saver, struct gm_warnings *kept,
                              struct gm_error *err) GM_MUST_USE;

enum gm_status gm_saver_checkpoint_write(struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_saver_best_write(struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;
/* Writes the final result. `params` gets the hash of the weights as trained, before they are merged
   or converted to 16 bits. */
enum gm_status gm_saver_result_write(struct gm_saver *saver, struct gm_hash *params,
                                     struct gm_error *err) GM_MUST_USE;

#endif
