/* A group is a worker's identical devices, which can compute one segment together
   (docs/internals/segments.md#groups).

   The broker reserves no device for a group, and stores nothing about one. Each device keeps asking
   for work of its own, and its worker lets it help with a segment as long as it has none. So the
   broker only says how many devices a segment may use, and plans its length for them. */
#ifndef GM_BROKER_DEVICES_GROUPS_H
#define GM_BROKER_DEVICES_GROUPS_H

#include "roles/broker/state/state.h"
#include "verification/rules/group.h"

/* Returns the number of connected devices in the slot's group, busy or not: at least 1. */
uint32_t gm_broker_group_count(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t slot);
/* Whether the slot's group computes a segment on more than one device. */
bool gm_broker_group_is_at_work(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                uint32_t slot);

/* Returns the speedup expected from the idle devices of the slot's group, if the slot ran the job's
   next segment now. */
double gm_broker_group_speedup(const struct gm_broker *broker, const struct gm_broker_job *job,
                               const struct gm_broker_parked *request);
/* Returns the run's speedup from the devices that its worker says it uses. A measured rate is
   divided by this, so a key that overstates their number only makes its device seem slower. */
double gm_broker_run_speedup(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_segment *run);
/* Returns how many of `offered` devices would speed up the run, and how many of those it may
   use. */
struct gm_group_use gm_broker_run_group_use(const struct gm_broker *broker,
                                            const struct gm_broker_job *job,
                                            const struct gm_broker_segment *run, uint32_t offered);
/* Returns the largest number of devices that the run may use now. */
uint32_t gm_broker_run_devices_max(const struct gm_broker *broker,
                                   const struct gm_broker_segment *run);

/* Records how many devices have computed the run's newest step. */
void gm_broker_run_devices_record(struct gm_broker *broker, struct gm_broker_segment *run,
                                  uint32_t devices);

#endif
