/* Anomaly detection, with the metrics that show each anomaly. Alarms are for people: the operator
   sees all, a worker and a job's owner their own; pay and trust never depend on them. Known while
   this process runs. */
#ifndef GM_BROKER_STATE_ALARM_H
#define GM_BROKER_STATE_ALARM_H

#include "broker/state/state.h"

extern const char *const gm_alarm_names[GM_ALARM_KINDS];

/* The running job's newest loss, before its step is counted. */
enum gm_status gm_alarm_loss(struct gm_broker *broker, struct gm_broker_job *job) GM_MUST_USE;
/* A gradient that nobody checks. */
enum gm_status gm_alarm_shard(struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_task *task) GM_MUST_USE;
/* Work that a slot did, at its time by its own clock. */
enum gm_status gm_alarm_work(struct gm_broker *broker, const struct gm_broker_lease *lease,
                             uint64_t flops, uint64_t issued_s) GM_MUST_USE;
/* A heartbeat, so long after the last one. */
enum gm_status gm_alarm_beat(struct gm_broker *broker, const struct gm_broker_lease *lease,
                             uint64_t after_ms) GM_MUST_USE;
/* A device proved so much, and had proved so much before; 0: nothing. */
enum gm_status gm_alarm_capacity(struct gm_broker *broker, const struct gm_key_public *key,
                                 uint64_t before, uint64_t now) GM_MUST_USE;
typedef uint64_t gm_alarm_describe(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);
/* Jobs that stand still, with what `describe` says of each, and the broker's own clock. */
enum gm_status gm_alarm_tick(struct gm_broker *broker, gm_alarm_describe *describe) GM_MUST_USE;

#endif
