/* Jobs take turns at a worker's disk.

   A worker caches the data and the base of its jobs. If two jobs do not fit its disk together, and
   it alternates between their tasks, it downloads both again and again. So the broker follows which
   jobs a worker has cached. Another job that would evict one of them waits until that one has had
   its turn, which lasts ten times its download, or until it has no more work for the worker.

   A turn always ends, so no job starves. It holds back only work that another key could take. */
#ifndef GM_BROKER_DEVICES_DISK_TURNS_H
#define GM_BROKER_DEVICES_DISK_TURNS_H

#include "roles/broker/state/state.h"

/* Whether the job must wait, because it would evict a job that is still using its turn. */
bool gm_broker_disk_is_taken(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request);
/* Records that the request has got a lease of the job. */
void gm_broker_disk_note(struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_broker_parked *request);

#endif
