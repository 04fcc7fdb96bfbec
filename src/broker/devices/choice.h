/* Gathers what has been measured of the connected workers, for the rules that say whether a job
   runs in segments (rules/mode.h) and which devices fit it (rules/fit.h). */
#ifndef GM_BROKER_DEVICES_CHOICE_H
#define GM_BROKER_DEVICES_CHOICE_H

#include "broker/state/state.h"
#include "rules/audit.h"

/* Updates the supply of every running job, where that is too old. */
void gm_broker_supplies_update(struct gm_broker *broker);
/* Whether the job's next step is not given out in shards. */
bool gm_broker_in_segments(const struct gm_broker_job *job);
/* Whether work has begun on the shards of the running step, or on the update before it. */
bool gm_broker_shards_begun(const struct gm_broker_job *job);

/* A key says that the running step diverges, and nobody is connected who could test that. */
bool gm_broker_claim_pauses(const struct gm_broker *broker, const struct gm_broker_job *job,
                            uint64_t mono_ms);

/* The slot's last request for a lease, as far as it is known. */
struct gm_broker_parked gm_broker_slot_request(const struct gm_broker_peer *peer, uint32_t slot);
/* Whether the slot can run the job's segments, and would at today's price. */
bool gm_broker_segment_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request);
/* The price of a segment that is leased now. */
uint64_t gm_broker_segment_price(const struct gm_broker *broker, const struct gm_broker_job *job);
/* What these steps cost at that price, rounded up. */
uint64_t gm_broker_steps_nano(const struct gm_broker_job *job, uint32_t first, uint32_t count,
                              uint64_t price);
/* Whether the budget covers a second run of the segment now. */
bool gm_broker_second_affordable(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment);
/* Whether a device of this speed replays it in good time; -1 stands for no device. */
bool gm_broker_replay_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_segment *segment, double flops_per_s);
/* The key's verified work, in shards of the job. */
uint64_t gm_broker_segment_trust(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_key_public *key);
bool gm_broker_is_established(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key);

/* Operations per second of the slot's device, without transfers; 0: unknown. */
double gm_broker_pace(const struct gm_broker *broker, const struct gm_broker_job *job,
                      const struct gm_key_public *key, uint32_t slot);
/* That was measured on the job's model, and is no benchmark. */
bool gm_broker_pace_known(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key, uint32_t slot);
/* The lease's device took so long for these operations. */
void gm_broker_pace_note(struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_broker_lease *lease, uint64_t flops, double took_ms);

/* One sentence: which of the two it is, and why. */
void gm_broker_choice_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX]);
/* For who has just submitted the job; false: the market is not much slower than one worker. */
bool gm_broker_choice_warns(struct gm_broker *broker, struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX]);

#endif
