/* Where a GRPO run gets its rewards, and its record: rollouts.jsonl, with a line for each answer.

   A step's rewards come from that file if a stopped run has got so far, else from the job's
   "record", else from the caller's function. The answers are always sampled, and recorded ones must
   have the same tokens. So a run from a record checks every token in it. Only a fed job may go
   back, or get other answers than before; its own record is then cut there. */
#ifndef GM_API_LOCAL_REWARDS_H
#define GM_API_LOCAL_REWARDS_H

#include "api/context.h"
#include "api/local/json_lines.h"
#include "rollout/grpo.h"
#include "train/compose/compose_prompts.h"

struct gm_reward_source {
    struct gm_call *call;
    const struct gm_composed *composed;
    char *paths[2];
    struct gm_json_lines own, given; /* `given` may have no file */
    uint32_t flat_steps;             /* in a row, in which no answer had an advantage */
    bool warned;                     /* of that */
    uint32_t next_step;              /* the files stand before its lines */
    bool has_gap;                    /* `own` has, and the user was told */
};

/* Refuses a run that could not get rewards, or would destroy a record. Nothing in `folder` changes
   yet. gm_reward_source_close follows in any case. */
enum gm_status gm_reward_source_open(struct gm_reward_source *source, struct gm_call *call,
                                     const struct gm_composed *composed, const char *folder,
                                     struct gm_error *err) GM_MUST_USE;
/* Once the run starts. Unless it resumes or is fed, an earlier run's record is emptied. */
enum gm_status gm_reward_source_begin(struct gm_reward_source *source,
                                      struct gm_error *err) GM_MUST_USE;
void gm_reward_source_close(struct gm_reward_source *source); /* zeroed is allowed */

/* Whether the folder has a file of the record's name. */
bool gm_reward_record_exists(const char *folder);
/* Removes an earlier run's record from the folder, but no other file of that name. */
void gm_reward_record_remove(const char *folder);

/* Sets the rewards of the answers that were sampled after `step` steps, and records them. */
enum gm_status gm_reward_source_get(struct gm_reward_source *source, uint32_t step,
                                    struct gm_rollouts *rollouts, struct gm_error *err) GM_MUST_USE;
/* Removes those, and all later ones, from the record. Nothing but closing may follow. */
enum gm_status gm_reward_source_retract(struct gm_reward_source *source, uint32_t step,
                                        struct gm_error *err) GM_MUST_USE;
/* Warns unless the record has the whole job. */
enum gm_status gm_reward_source_end(struct gm_reward_source *source,
                                    struct gm_error *err) GM_MUST_USE;

#endif
