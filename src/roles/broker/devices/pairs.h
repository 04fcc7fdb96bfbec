/* Gives each key a second key of its own, which repeats its shards or DiLoCo replicas in a job with
   twins (docs/internals/market.md#twins-in-shards).

   A draw for every key would let an owner of many keys draw until one of them gets an accomplice.
   So the job draws its checkers once, by the lottery of second_key.h: half as many as the market
   has keys of equal weight, and at most one for each shard. Every other key is given the checker
   that serves the fewest, and the checkers' own results go to drawn keys. A second key stays until
   it fails, or the job gains a checker.

   Any of an owner's keys could still meet its checker. So where keys have weight, a job in shards
   also draws a partner for each checker, and the two repeat each other. Only these keys have a
   *seat*, besides vouched keys and new ones, whose shards a trusted worker replays. One job in ten
   admits all other keys too, and gives them a single checker.

   Pairs are not stored. The lottery's random numbers are the same after a restart. */
#ifndef GM_BROKER_DEVICES_PAIRS_H
#define GM_BROKER_DEVICES_PAIRS_H

#include "roles/broker/state/state.h"

/* Replaces failed checkers, and finds a second key for each result that waits for one. */
void gm_broker_pairs_update(struct gm_broker *broker, struct gm_broker_job *job);
/* Returns the key that repeats this key's results, or zeros if it has none yet. */
struct gm_key_public gm_broker_pair_second(const struct gm_broker_job *job,
                                           const struct gm_key_public *key);
/* Whether the key gets no shard of the job, because others were drawn. */
bool gm_broker_lacks_seat(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);

#endif
