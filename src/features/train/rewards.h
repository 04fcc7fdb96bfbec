/* Supplies a GRPO run's rewards, and keeps its record: rollouts.jsonl in the run's private
   folder, with a line for each generated answer.

   A step's rewards come from that file if a stopped run got that far, else from the file that the
   job names as "record", else from the caller's reward function. The answers are always generated
   anew, and recorded ones must have the same tokens, so a run from a record checks every token in
   it. Only a job that runs at a broker may go back, or get other answers than before; its own
   record is then truncated there.

   The results of tools come from the same places, but are needed while the answers are generated.
   The lines of a job with tools are therefore read before their batch. */
#ifndef GM_TRAIN_REWARDS_H
#define GM_TRAIN_REWARDS_H

#include "features/call/context.h"
#include "features/call/json_lines.h"
#include "training/job/best.h"
#include "training/rollout/grpo.h"
#include "training/rollout/reward_history.h"
#include "training/trainer/compose/compose_prompts.h"

struct gm_local;

struct gm_reward_source {
    struct gm_call *call;
    const struct gm_composed *composed;
    const char *folder;
    char *paths[2];
    /* This run's record, and the one that the job names. `given` has no file if there is none. */
    struct gm_json_lines own, given;
    uint32_t flat_steps; /* consecutive steps in which no answer had an advantage */
    uint32_t cut_steps;  /* consecutive steps in which every answer was truncated */
    bool warned;         /* The user has been warned about such steps. */
    uint64_t next_place; /* the place (step and evaluation batch) of the next batch in both files */
    struct gm_reward_history history; /* the rewards in `own` before `next_place` */
    bool continues;                   /* This run's record already had lines when it was opened. */
    bool has_gap;                     /* `own` lacks earlier answers, and the user was warned. */
    /* The record that this run repeats or continues lacks such a field, and its lines keep
       that form. */
    bool omits_job_version, omits_job_allow;
};

/* Opens the source, and fails if the run could not get rewards or would destroy a record. It only
   makes the private folder. Call gm_reward_source_close in any case. */
enum gm_status gm_reward_source_open(struct gm_reward_source *source, struct gm_call *call,
                                     const struct gm_composed *composed, const char *folder,
                                     struct gm_error *err) GM_MUST_USE;
/* Call this when the run starts. It empties an earlier run's record, unless this run resumes or
   runs at a broker. */
enum gm_status gm_reward_source_begin(struct gm_reward_source *source,
                                      struct gm_error *err) GM_MUST_USE;
void gm_reward_source_close(struct gm_reward_source *source); /* accepts a zeroed struct */

/* Returns whether the folder has a rollouts.jsonl. An empty one, as a killed run leaves it,
   does not count. */
bool gm_reward_record_exists(const char *folder);
/* Returns whether the folder's rollouts.jsonl was written under the faulty prompt rules of earlier
   releases (GM_PROMPTS_UNCORRECTED). `folder` may be NULL. */
bool gm_reward_folder_is_uncorrected(const char *folder);
/* Returns the rules of the run that wrote the folder's rollouts.jsonl, or zeros without one. */
struct gm_job_rules gm_reward_folder_job_rules(const char *folder);
/* Adds all lines of the folder's rollouts.jsonl to the history. */
enum gm_status gm_reward_record_read(const char *folder, struct gm_reward_history *history,
                                     struct gm_error *err) GM_MUST_USE;
/* Returns the step of the checkpoint in the folder's best/, with its negated reward as the loss.
   The step is 0 if there is none. */
struct gm_best gm_reward_best_read(const char *folder);
/* Removes the folder's rollouts.jsonl, but only if its contents are an earlier run's record. */
void gm_reward_record_remove(const char *folder);

/* Begins a local run, and reads its record up to `step`. `best` is the best evaluation as that
   step's state has it. */
enum gm_status gm_reward_source_resume(struct gm_reward_source *source, uint32_t step,
                                       struct gm_best best, struct gm_error *err) GM_MUST_USE;
/* Returns the step at which early stopping ends the run, like gm_best_last_step. Evaluations
   without any reward do not count against its patience. */
uint32_t gm_reward_last_step(const struct gm_reward_source *source, struct gm_best best);

/* Moves to a batch in the record, so that the history has everything that is recorded before it. */
enum gm_status gm_reward_source_seek(struct gm_reward_source *source, struct gm_rollout_batch batch,
                                     struct gm_error *err) GM_MUST_USE;
/* Sets the rewards and masks of the batch's answers, and records them. */
enum gm_status gm_reward_source_rollouts_score(struct gm_reward_source *source,
                                               struct gm_rollout_batch batch,
                                               struct gm_rollouts *rollouts,
                                               struct gm_error *err) GM_MUST_USE;
/* Generates the batch's answers on this machine, calling the job's tools, and then sets and records
   their rewards. Call gm_local_rollouts_fini in any case. */
enum gm_status gm_reward_source_sample(struct gm_reward_source *source, struct gm_local *local,
                                       struct gm_rollout_batch batch, struct gm_rollouts *rollouts,
                                       struct gm_error *err) GM_MUST_USE;
/* Removes a batch's answers, and all later ones, from the record. Afterwards the source may only be
   closed. */
enum gm_status gm_reward_source_truncate(struct gm_reward_source *source,
                                         struct gm_rollout_batch batch,
                                         struct gm_error *err) GM_MUST_USE;
/* Syncs the record to disk, and warns if it lacks answers of the first `steps` steps. */
enum gm_status gm_reward_source_end(struct gm_reward_source *source, uint32_t steps,
                                    struct gm_error *err) GM_MUST_USE;

/* Adds a step's reward metrics, if the history has them, to a JSON event or result. Returns
   `object`. */
json_t *gm_reward_step_metrics_add(json_t *object, const struct gm_reward_history *history,
                                   uint32_t step, bool validation);
/* Adds the first, best and last validation rewards of a run that ended after `step` steps to a JSON
   result. Returns `object`. */
json_t *gm_reward_summary_add(json_t *object, const struct gm_reward_history *history,
                              uint32_t step);

/* Sends the event "evaluation". */
void gm_reward_evaluation_emit(const struct gm_reward_source *source, uint32_t step,
                               uint32_t best_step, bool last);

#endif
