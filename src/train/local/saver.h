/* Writes the state of a local job as folders that load as models: OUT/checkpoint-N, OUT/best, and
   the result in OUT itself. A checkpoint appears whole or not at all, and folders of one step share
   their weights by a hard link. Only a folder with our checkpoint.json is ever removed. */
#ifndef GM_TRAIN_SAVER_H
#define GM_TRAIN_SAVER_H

#include "train/local/local_job.h"
#include "train/result/result_finish.h"

struct gm_saver {
    struct gm_local *local; /* not owned, nor are the two paths */
    const char *out;
    const char *scratch; /* a folder on the file system of `out` */
    uint32_t keep;       /* the newest checkpoint-N that stay; 0: none is written, nor the best */
    bool merge;          /* of the result alone */
    bool half;
    /* These are as in struct gm_run_facts. The saver owns the last two. */
    float loss_start;
    const struct gm_reward_history *rewards;
    const char *release;
    json_t *origin, *states;

    struct gm_buf files; /* as gm_result_files_write takes them */
    /* The newest weights that were written; NULL: none. */
    char *weights;
    uint32_t step;
    uint32_t held_step; /* Another program has kept this checkpoint from being removed. */
    struct gm_hash params;
    struct gm_result_notes notes; /* of the result */
};

/* The caller has set the fields before `files`, and the others are zero. GM_EXISTS: something else
   has the name of a folder that the job will write. gm_saver_fini follows in any case. */
enum gm_status gm_saver_begin(struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;
void gm_saver_fini(struct gm_saver *saver);

/* Removes what an earlier job has left in `out`: its result and its checkpoints. GM_USAGE: this job
   reads one of them. `kept` names the files that stay and may describe that result. */
enum gm_status gm_saver_clear(const struct gm_saver *saver, struct gm_warnings *kept,
                              struct gm_error *err) GM_MUST_USE;
/* Writes the checkpoint.json of a folder. Either figure of validation may be NaN. */
enum gm_status gm_checkpoint_note_write(const char *folder, const struct gm_hash *job,
                                        uint32_t step, float loss, float reward,
                                        struct gm_error *err) GM_MUST_USE;
/* The highest N of a checkpoint-N in `out`, or 0. */
uint32_t gm_saver_newest(const struct gm_saver *saver);

enum gm_status gm_saver_checkpoint(struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_saver_best(struct gm_saver *saver, struct gm_error *err) GM_MUST_USE;
/* `params` is the hash of the weights as they were trained, before they are merged or halved. */
enum gm_status gm_saver_result(struct gm_saver *saver, struct gm_hash *params,
                               struct gm_error *err) GM_MUST_USE;

#endif
