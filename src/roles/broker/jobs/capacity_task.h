/* Builds the task of a proof of capacity, a timed chain of matmuls that belongs to no job. */
#ifndef GM_BROKER_JOBS_CAPACITY_TASK_H
#define GM_BROKER_JOBS_CAPACITY_TASK_H

#include "roles/broker/state/state.h"
#include "roles/broker/state/tokens.h"

/* Builds the proof's program, and describes it in `out`. The caller frees the program. */
enum gm_status gm_broker_capacity_work(const struct gm_broker_lease *lease, struct gm_hash *name,
                                       struct gm_program **program,
                                       struct gm_broker_work *out) GM_MUST_USE;
enum gm_status gm_broker_capacity_task(const struct gm_broker *broker,
                                       const struct gm_broker_lease *lease,
                                       const struct gm_broker_work *work,
                                       struct gm_task *out) GM_MUST_USE;
/* Builds the task of a lease for a proof of capacity. Release it with gm_task_fini. */
enum gm_status gm_broker_prove_task(const struct gm_broker *broker,
                                    const struct gm_broker_lease *lease,
                                    struct gm_task *out) GM_MUST_USE;

#endif
