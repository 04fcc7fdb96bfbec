/* Tells other partitions what work waits here, and sends idle workers to theirs. */
#ifndef GM_BROKER_SCHEDULE_PARTITION_WORK_H
#define GM_BROKER_SCHEDULE_PARTITION_WORK_H

#include "broker/state/state.h"

/* Where a worker for whom there is nothing here may find some work, or 0. Nobody else is sent for
   the same. */
uint32_t gm_broker_partition_with_work(struct gm_broker *broker,
                                       const struct gm_broker_parked *request);

#endif
