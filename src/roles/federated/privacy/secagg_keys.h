/* Derives the secrets that two sites share in a round of secure aggregation
   (federated/privacy/secagg.h). These functions are pure, and return false if a key is not valid.
   Wipe the struct gm_pair after use, even after a failure. */
#ifndef GM_FEDERATED_PRIVACY_SECAGG_KEYS_H
#define GM_FEDERATED_PRIVACY_SECAGG_KEYS_H

#include "foundations/tensors/task.h"
#include "foundations/trust/pair.h"

/* Returns the secure aggregation parameters of a MASK or HELP task that has passed gm_task_check;
   `out` borrows the task's keys. The round id is computed here, from everything that must be the
   same at all sites: their keys in order, program, weights, seed and settings. Sites that were told
   different things get unrelated secrets, so their masks do not cancel and their shares do not
   decrypt. */
enum gm_status gm_secagg_round_derive(const struct gm_task *task, struct gm_task_secagg *out,
                                      struct gm_error *err) GM_MUST_USE;

/* Sets out->seed to the seed of the pairwise mask that this site shares with `peer`. */
bool gm_secagg_mask_seed(const struct gm_task_secagg *sum, const struct gm_key *key, uint32_t peer,
                         struct gm_pair *out) GM_MUST_USE;

/* In the next two functions, this site must be `from`, `to`, or both. */

/* Sets out->cipher to the key that encrypts the shares from one site to another. `print` is the
   hash of the seed of the sender's self-mask, so that no key encrypts two different messages. */
bool gm_secagg_seal_key(const struct gm_task_secagg *sum, const struct gm_key *key, uint32_t from,
                        uint32_t to, const uint8_t print[static GM_HASH_SIZE],
                        struct gm_pair *out) GM_MUST_USE;
/* Sets out->seed to a one-time pad that the two sites agree on only if they have the same `view` of
   the round (federated/privacy/secagg_view.h). */
bool gm_secagg_view_pad_derive(const struct gm_task_secagg *sum, const struct gm_key *key,
                               uint32_t from, uint32_t to, const struct gm_hash *view,
                               struct gm_pair *out) GM_MUST_USE;

/* Sets out->seed to a secret that only this site knows, and that differs for each view of the
   round. */
bool gm_secagg_view_seed_derive(const struct gm_task_secagg *sum, const struct gm_key *key,
                                const struct gm_hash *view, struct gm_pair *out) GM_MUST_USE;

#endif
