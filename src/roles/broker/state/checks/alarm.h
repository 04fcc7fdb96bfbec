/* Anomaly detection. Alarms only inform people, and never affect pay or trust. The operator sees
   all of them, and workers and job owners see their own, each with the metrics that show the
   anomaly. They are not stored. */
#ifndef GM_BROKER_STATE_ALARM_H
#define GM_BROKER_STATE_ALARM_H

#include "roles/broker/state/state.h"

extern const char *const gm_alarm_names[GM_ALARM_KINDS];

/* Raises an alarm if the job's loss has jumped. Call it with each new loss, before the step counter
   advances. */
enum gm_status gm_alarm_loss(struct gm_broker *broker, struct gm_broker_job *job) GM_MUST_USE;
/* Raises an alarm if a worker's unaudited gradients are repeatedly outliers. */
enum gm_status gm_alarm_shard(struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_task *task) GM_MUST_USE;
/* Raises an alarm if a device has slowed down or its clock has jumped. `issued_s` is the time at
   which it finished the work, by its own clock. */
enum gm_status gm_alarm_work(struct gm_broker *broker, const struct gm_broker_lease *lease,
                             uint64_t flops, uint64_t issued_s) GM_MUST_USE;
/* Raises an alarm if heartbeats have become slow. This one came `after_ms` after the previous
   one. */
enum gm_status gm_alarm_heartbeat_check(struct gm_broker *broker,
                                        const struct gm_broker_lease *lease,
                                        uint64_t after_ms) GM_MUST_USE;
/* Raises an alarm if a device has proved much less speed than before. `before` is 0 if there was no
   earlier proof. */
enum gm_status gm_alarm_capacity(struct gm_broker *broker, const struct gm_key_public *key,
                                 uint64_t before, uint64_t now) GM_MUST_USE;
typedef uint64_t gm_alarm_describe(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);
/* Raises alarms for stalled jobs, with the explanation that `describe` writes, and for jumps of the
   broker's own clock. */
enum gm_status gm_alarm_tick(struct gm_broker *broker, gm_alarm_describe *describe) GM_MUST_USE;

#endif
