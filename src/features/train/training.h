/* A run in progress, as train.c drives it, and the events and the result that describe it. */
#ifndef GM_TRAIN_TRAINING_H
#define GM_TRAIN_TRAINING_H

#include "features/train/loss_log.h"
#include "features/train/outdir.h"
#include "features/train/rewards.h"
#include "features/train/train.h"
#include "features/train/train_devices.h"
#include "features/train/train_profile.h"
#include "training/trainer/local/local_rollouts.h"
#include "training/trainer/local/saver.h"

struct gm_training {
    struct gm_call *call;
    const struct gm_args *args; /* the options of `call` */
    struct gm_train_part part;
    struct gm_deadline *deadline; /* the same as `part.deadline` */
    struct gm_replay *replay;     /* NULL unless the run replays a result */
    bool continues; /* The command may be requeued, and then resumes without --resume. */
    struct gm_outdir dir;
    struct gm_blob_store *store;
    struct gm_composed composed;
    struct gm_recipe evaluations; /* the evaluation schedule, from gm_composed_evaluation_recipe */
    struct gm_train_devices devices;
    struct gm_local *local;
    struct gm_saver saver;
    struct gm_loss_log log;
    struct gm_reward_source rewards;    /* This and the next two members are used only by GRPO. */
    struct gm_rollout_metrics rollouts; /* the metrics of the newest step's completions */
    double answer_tokens;               /* the tokens generated in this run's steps */
    struct gm_profiler profilers[GM_DEVICES_MAX]; /* one for each device, in placement order */
    uint64_t start_ns;
    uint64_t saved_ns;
    uint32_t start_step;
    bool unsaved; /* The state has changed since it was saved or read. */
    /* The longest time that each activity has taken so far, or 0 if it has not been measured. */
    uint64_t prepare_ms, step_ms, evaluation_ms, save_ms;
    bool finds_result; /* The folder has a finished run, so nothing is trained. */
    bool replaces;     /* --overwrite is replacing an earlier result or run. */
};

bool gm_training_is_done(const struct gm_training *train);
bool gm_training_has_rounds(const struct gm_training *train);
bool gm_training_has_rollouts(const struct gm_training *train);
/* Converts a number of the recipe's steps, which under DiLoCo are rounds, to steps of the job
   file. */
uint32_t gm_training_job_steps(const struct gm_training *train, uint32_t steps);
/* Returns the path of a subfolder of the output folder as a JSON string, or JSON null if it is
   missing. */
json_t *gm_training_folder_json(const struct gm_training *train, const char *name);
/* Returns how many steps of the job file this run has taken. An unfinished DiLoCo round counts in
   part. */
double gm_training_steps_taken(const struct gm_training *train);
/* Returns how many tokens this run has trained on, or for GRPO, how many it has generated. */
double gm_training_tokens_taken(const struct gm_training *train);
void gm_training_inner_step_emit(void *ctx, uint32_t replica, uint32_t job_step, float loss);
void gm_training_step_emit(struct gm_training *train, const struct gm_step_metrics *figures);
double gm_tokens_per_s(double tokens, uint64_t since_ns);
/* Returns DPO's rewards as JSON, or NULL if the job has none. */
json_t *gm_preference_rewards_json(const struct gm_rewards *rewards);
json_t *gm_training_diloco_fields_add(const struct gm_training *train, json_t *object);
json_t *gm_training_result_json(const struct gm_training *train, const struct gm_hash *params);

#endif
