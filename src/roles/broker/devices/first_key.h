/* Draws the key that computes the segments of a job with twins
   (docs/internals/segments.md#the-first-key).

   If any key could be the first worker, a forger would need to win only the draw of the second key,
   and would send its accomplice. So the first key is the next in the same lottery, among those that
   are free. It stays until it leaves, stalls the job or serves another one.

   Any key may be the first where no key with weight is free, and in one job of ten, so that new
   keys can earn some. The choice is not stored.

   In a recheck with a witness (state/segment/witness.h), the first key takes the place of the
   second, and is drawn as that would be. */
#ifndef GM_BROKER_DEVICES_FIRST_KEY_H
#define GM_BROKER_DEVICES_FIRST_KEY_H

#include "roles/broker/state/state.h"

/* Whether both keys of the job's pairs are drawn, in segments and in shards. */
bool gm_broker_draws_both_keys(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Whether this is the one job in ten that admits any first key. */
bool gm_broker_job_is_open_to_all(const struct gm_broker *broker, const struct gm_broker_job *job);

void gm_broker_first_key_update(const struct gm_broker *broker, struct gm_broker_job *job);
/* Whether the key may take the job's next segment, as far as that draw goes. */
bool gm_broker_may_be_first(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_key_public *key);
/* Whether the key was drawn to confirm a witness. */
bool gm_broker_is_drawn_for_witness(const struct gm_broker_job *job,
                                    const struct gm_key_public *key);

#endif
