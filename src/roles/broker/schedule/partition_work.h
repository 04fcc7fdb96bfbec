/* Tells other partitions what work waits here, and sends idle workers to theirs. */
#ifndef GM_BROKER_SCHEDULE_PARTITION_WORK_H
#define GM_BROKER_SCHEDULE_PARTITION_WORK_H

#include "roles/broker/state/state.h"

/* Returns a partition where a worker that is idle here may find work, or 0. That work is reserved,
   so that no other worker is sent for it. */
uint32_t gm_broker_partition_with_work(struct gm_broker *broker,
                                       const struct gm_broker_parked *request);

#endif
