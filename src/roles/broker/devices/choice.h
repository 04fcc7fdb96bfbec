/* Chooses whether a job runs in shards or in segments.

   In shards, many workers share each step and upload their gradients. In a segment, one worker runs
   many steps alone. Which is faster depends on who is connected. So the broker sums up the speed
   and bandwidth of all suitable slots (a slot is one device of a key) as the job's supply, and the
   pure rules in rules/mode.h and rules/fit.h decide from that.

   A new choice never interrupts work: an open segment, or a step whose shards have begun, keeps its
   mode. The other functions give the facts behind the choice, which the planning of segments uses
   too. Prices are in nano-credits per TFLOPS-hour. */
#ifndef GM_BROKER_DEVICES_CHOICE_H
#define GM_BROKER_DEVICES_CHOICE_H

#include "roles/broker/state/state.h"
#include "verification/rules/audit.h"

/* Recomputes each active job's supply, mode and checkers if they are stale: every second, less
   often in a large market, and in a small market also whenever an offer changes. */
void gm_broker_supplies_update(struct gm_broker *broker);
/* Whether the job's next step runs in a segment rather than in shards. */
bool gm_broker_in_segments(const struct gm_broker_job *job);
/* Whether work has begun on the shards of the running step, or on the update before it. */
bool gm_broker_shards_begun(const struct gm_broker_job *job);

/* Whether the job is paused because a key claims that the current step yields NaN, and no connected
   key may test that claim. */
bool gm_broker_claim_pauses(const struct gm_broker *broker, const struct gm_broker_job *job,
                            uint64_t mono_ms);

/* Reconstructs the slot's last lease request, without its private datasets. */
struct gm_broker_parked gm_broker_slot_request(const struct gm_broker_peer *peer, uint32_t slot);
/* Whether the slot can run the job's segments, and accepts the current price. */
bool gm_broker_segment_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request);
/* Returns the price of a segment that is leased now, or 0 for an unpaid job. */
uint64_t gm_broker_segment_price(const struct gm_broker *broker, const struct gm_broker_job *job);
/* Returns the cost of `count` steps from `first` at `price`, in nano-credits, rounded up. */
uint64_t gm_broker_steps_nano(const struct gm_broker_job *job, uint32_t first, uint32_t count,
                              uint64_t price);
/* Whether the budget covers a second run of the segment now. */
bool gm_broker_second_run_affordable(const struct gm_broker *broker,
                                     const struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment);
/* Whether a device of this speed can replay the segment in time. A speed of -1 means no device. */
bool gm_broker_replay_fits(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_broker_segment *segment, double flops_per_s);
/* Returns the key's verified work, in units of one shard of the job. */
uint64_t gm_broker_verified_shard_count(const struct gm_broker *broker,
                                        const struct gm_broker_job *job,
                                        const struct gm_key_public *key);
/* Whether the key has enough verified work to be past probation for the job. A trusted worker
   always is, and so is every key if audits are off. */
bool gm_broker_is_established(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_key_public *key);

/* Returns the slot's throughput in FLOP/s without transfers, or 0 if it is unknown. A measurement
   on the job's model is preferred to the slot's benchmark. */
double gm_broker_slot_rate(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key, uint32_t slot);
/* Whether the slot's throughput was measured on the job's model. */
bool gm_broker_has_measured_speed(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_key_public *key, uint32_t slot);
/* Records that the lease's device computed `flops` operations in `took_ms`. */
void gm_broker_pace_note(struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_broker_lease *lease, uint64_t flops, double took_ms);
/* Returns the time in which a provider's slot computes and uploads a shard whose result needs no
   replay. Returns 0 if the slot would deliver no such result, or its speed is unknown. */
double gm_broker_provider_shard_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_parked *request);

/* Writes one sentence that names the job's mode and the reason for it. */
void gm_broker_choice_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX]);
/* Updates a new job's supply. If shards will be much slower than one worker alone, writes a warning
   for the buyer and returns true. */
bool gm_broker_choice_warns(struct gm_broker *broker, struct gm_broker_job *job,
                            char out[static GM_WIRE_TEXT_MAX]);

#endif
