/* Who checks another key's work (docs/internals/segments.md#the-second-key). */
#ifndef GM_BROKER_DEVICES_SECOND_KEY_H
#define GM_BROKER_DEVICES_SECOND_KEY_H

#include "broker/state/state.h"

/* With so many, a key comes last in the job's draws, and is replaced as its second key. */
enum {
    GM_BROKER_STRIKES_MAX = 2,
    GM_BROKER_STRIKES_OUT = 1 << 20, /* it has lost a dispute, and gets no second run at all */
};

/* Draws the job's second key if it needs one, and the checker of each segment that waits for a
   second run. */
void gm_broker_checkers_update(struct gm_broker *broker, struct gm_broker_job *job);
/* Draws the keys that test an open claim of NaN, and confirms it once they all agree. */
void gm_broker_panel_update(const struct gm_broker *broker, struct gm_broker_job *job);
/* The key has failed in a second run or a dispute of the job; a count of 0 clears its strikes. */
void gm_broker_strike(struct gm_broker_job *job, const struct gm_key_public *key, uint32_t count);
/* How long a drawn key may take to begin, as it may have to finish a segment of its own first. */
uint64_t gm_broker_second_wait_ms(const struct gm_broker *broker);
/* Whether the key may run the step of which others say that it diverges. */
bool gm_broker_may_test_claim(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key);

/* How long a drawn second key may be away before another one is drawn. */
uint64_t gm_broker_second_away_ms(const struct gm_broker *broker, const struct gm_broker_job *job);
/* It is connected, with a device that can compute for the job. */
bool gm_broker_key_can_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key);

/* Whether the key could run the job, but other jobs have all its devices that would keep up. */
bool gm_broker_key_serves_others(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_key_public *key);
/* Whether that is so, and the broker therefore prefers other keys (--draw even). */
bool gm_broker_draw_skips(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);

#endif
