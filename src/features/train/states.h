/* Records the Merkle roots of a run's training state at some of its steps, as a list of {"step": N,
   "root": HEX}. These are the roots that workers sign, and they let a replay say where it departs
   from a result's record. */
#ifndef GM_TRAIN_STATES_H
#define GM_TRAIN_STATES_H

#include "training/trainer/local/local_job.h"

/* Returns a list entry for the state whose tensors have these roots, or NULL if memory runs out. */
json_t *gm_state_json(uint32_t step, const struct gm_hash *roots, size_t count);
/* Returns the list's entry for the step, or NULL. */
const json_t *gm_states_find(const json_t *states, uint32_t step);

/* Appends the current state's root to the list, unless it is listed already, or the job's numeric
   profile is not reproducible. */
enum gm_status gm_states_append(json_t *states, struct gm_local *local,
                                struct gm_error *err) GM_MUST_USE;
/* Returns GM_UNTRUSTED if the list has another root for the current step than the job's state
   has. */
enum gm_status gm_states_check(const json_t *states, struct gm_local *local,
                               struct gm_error *err) GM_MUST_USE;

/* Saves the list in `folder`, beside the run's checkpoint. Earlier releases saved no such list. */
enum gm_status gm_states_save(json_t *states, const char *folder, struct gm_error *err) GM_MUST_USE;
/* Appends to `states` the entries up to `step` that gm_states_save wrote to `folder`. */
void gm_states_load(json_t *states, const char *folder, uint32_t step);

#endif
