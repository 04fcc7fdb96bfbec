/* Chooses who checks another key's work (docs/internals/segments.md#the-second-key).

   Repeating a segment proves nothing if a cheat can volunteer for it under another key. So the
   broker draws checkers by a lottery (rules/draw.h) whose random numbers come from its secret key.
   A job with twins keeps one checker for its segments, its second key, until that key fails or
   stays away, or, under the option "--draw even" for rented cards, is busy with other jobs. A claim
   that a step yields NaN goes to a drawn panel of keys that are past probation.

   No key is drawn to check its own owner's work, and a second key that the buyer named is never
   replaced. After a restart, draws wait up to eight heartbeats for known keys to return, so that
   connecting first does not win. */
#ifndef GM_BROKER_DEVICES_SECOND_KEY_H
#define GM_BROKER_DEVICES_SECOND_KEY_H

#include "roles/broker/state/state.h"
#include "verification/rules/draw.h"

/* A strike is a failure as a job's checker. With GM_BROKER_STRIKES_MAX strikes, a key comes last in
   the job's draws, and is replaced as its second key. */
enum {
    GM_BROKER_STRIKES_MAX = 2,
    GM_BROKER_STRIKES_OUT = 1 << 20, /* The key has lost a dispute, and gets no second run. */
};

/* Draws the job's second key if it needs one, and the checker of each segment that waits for a
   second run. */
void gm_broker_checkers_update(struct gm_broker *broker, struct gm_broker_job *job);
/* Says whether a key may enter a draw for the job. */
typedef bool gm_broker_draw_admits(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_key_public *key);
/* Draws a checker for the job among the admitted keys that are independent of `checked`, and notes
   in the job how it was chosen. Returns zeros if there is none. */
struct gm_key_public gm_broker_checker_draw(const struct gm_broker *broker,
                                            struct gm_broker_job *job,
                                            gm_broker_draw_admits *admits,
                                            const struct gm_key_public *checked);
/* Draws like gm_broker_checker_draw, but only among keys with weight, and notes nothing. *out is
   zeros if there is none. Returns false while draws wait for known keys to reconnect. */
bool gm_broker_weighted_draw(const struct gm_broker *broker, const struct gm_broker_job *job,
                             gm_broker_draw_admits *admits, const struct gm_key_public *checked,
                             struct gm_key_public *out);
/* Returns how many keys of equal weight the admitted ones are worth in such a draw. */
double gm_broker_checkers_effective_count(const struct gm_broker *broker,
                                          const struct gm_broker_job *job,
                                          gm_broker_draw_admits *admits);
/* Whether a checker is banned, expelled, or has failed too often at the job. */
bool gm_broker_checker_is_out(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key);
/* Draws the keys that test a worker's claim that a step yields NaN. Unless the buyer contests the
   claim, it is confirmed once another key has reproduced it and the remaining testers have agreed
   or timed out. */
void gm_broker_nan_panel_update(const struct gm_broker *broker, struct gm_broker_job *job);
/* Adds `count` strikes for a failed second run or dispute. A count of 0 clears the key's
   strikes. */
void gm_broker_strikes_add_or_clear(struct gm_broker_job *job, const struct gm_key_public *key,
                                    uint32_t count);
/* Returns how long a drawn key may take to begin, as it may have its own segment to finish. */
uint64_t gm_broker_checker_start_wait_ms(const struct gm_broker *broker);
/* Whether the key may run the step that another key claims to yield NaN. */
bool gm_broker_may_test_nan_claim(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_key_public *key);

/* Returns how long the key drawn to check a job may be absent before another one is drawn. */
uint64_t gm_broker_checker_absence_max_ms(const struct gm_broker *broker,
                                          const struct gm_broker_job *job);
/* Whether the key has a connected device that can run the job, and has lost no dispute in it. */
bool gm_broker_key_can_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key);

/* Whether the key could run the job, but all its devices that are fast enough serve other jobs. */
bool gm_broker_key_is_busy_elsewhere(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     const struct gm_key_public *key);
/* Whether the key serves other jobs, and --draw even therefore prefers other keys. */
bool gm_broker_lottery_skips_key(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_key_public *key);

#endif
