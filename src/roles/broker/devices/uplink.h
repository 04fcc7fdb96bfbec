/* How fast a slot uploads, and the tasks that it is therefore not given. */
#ifndef GM_BROKER_DEVICES_UPLINK_H
#define GM_BROKER_DEVICES_UPLINK_H

#include "roles/broker/state/state.h"
#include "verification/rules/speed.h"

/* The lease's upload is there; or it is not, though its worker lives and its time is over. */
void gm_broker_uplink_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                           uint64_t bytes, bool is_there);
/* What the slot takes for so many bytes; 0 if its link is too fast to measure, or has not been
 * tried. */
double gm_broker_upload_ms(const struct gm_broker *broker, const struct gm_key_public *key,
                           uint32_t slot, uint64_t bytes);
/* The time that a deadline leaves for a transfer of so many bytes. A key can have as much by
   claiming no rate, so no lease is held longer for it. */
uint64_t gm_broker_transfer_ms(const struct gm_broker *broker, uint64_t bytes);
struct gm_broker_waits {
    uint64_t upload_ms, compute_ms;
};
/* The upload of such a task takes longer than computing it, and longer than anybody would wait for;
 *waits says how long each. False where either rate is unknown, and of trusted workers. */
bool gm_broker_uplink_short(const struct gm_broker *broker, const struct gm_broker_job *job,
                            enum gm_task_kind kind, const struct gm_broker_parked *request,
                            struct gm_broker_waits *waits);

#endif
