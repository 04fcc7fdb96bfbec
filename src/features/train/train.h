/* Training in this process: as a run of its own, or as the replay of a result. */
#ifndef GM_TRAIN_TRAIN_H
#define GM_TRAIN_TRAIN_H

#include "features/call/context.h"
#include "features/train/deadline.h"
#include "training/trainer/compose/compose.h"
#include "training/trainer/result/provenance.h"

/* Trains the job in this process. The call has the options of gradmill_train. */
enum gm_status gm_train_locally(struct gm_call *call, const struct gm_job_source *job,
                                struct gm_error *err) GM_MUST_USE;

/* One of several jobs that share a call's deadline. */
struct gm_train_part {
    struct gm_job_source source;
    const char *out; /* the job's output folder, in place of the call's --out */
    struct gm_deadline *deadline;
    /* Optional callbacks. `composed` is called once the job has been read, even if its run is
       already finished, and `stepped` after each step. */
    void (*composed)(void *ctx, const struct gm_composed *composed);
    void (*stepped)(void *ctx, uint32_t step);
    void *ctx;
};

/* Like gm_train_locally, for one of several jobs. It resumes a stopped run, and succeeds at once on
   a finished one. */
enum gm_status gm_train_part_run(struct gm_call *call, const struct gm_train_part *part,
                                 struct gm_error *err) GM_MUST_USE;

struct gm_replay {
    struct gm_job_source source;
    /* The replay ends at this record's step, and must reproduce its states. */
    const struct gm_provenance *record;
    uint32_t step; /* This is set to the step that the run has reached. */
};

/* Trains a result's job again, with the options of gradmill_train. Returns GM_UNTRUSTED if a state
   differs from the recorded one. */
enum gm_status gm_train_replay(struct gm_call *call, struct gm_replay *replay,
                               struct gm_error *err) GM_MUST_USE;

#endif
