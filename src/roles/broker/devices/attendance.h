/* Tracks what an operator needs in order to shut down the right machine: a key's label, how much of
   its time it has computed, when it was last connected, and why it left.

   The broker samples its connected keys every second. It copies the result into a key's stored
   record only every ten minutes and when the key leaves or changes its label, so a crash loses at
   most that much. All of this is for the operator's reports: no decision depends on it, and no
   buyer sees it. */
#ifndef GM_BROKER_DEVICES_ATTENDANCE_H
#define GM_BROKER_DEVICES_ATTENDANCE_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_attendance_tick(struct gm_broker *broker) GM_MUST_USE;
/* Records a worker's message that it is exiting, even if it has never offered a device. */
enum gm_status gm_broker_peer_exit_record(struct gm_broker *broker, struct gm_broker_peer *peer,
                                          const struct gm_msg_trouble *farewell) GM_MUST_USE;

/* Returns zeros for a key that has never been sampled. The result lasts until the next event. */
const struct gm_broker_attendance *gm_broker_attendance_of(const struct gm_broker *broker,
                                                           const struct gm_key_public *key);

#endif
