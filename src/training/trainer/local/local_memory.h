/* The memory that a job takes when it runs in one process (local_job.h), planned before it starts.
   Nothing is allocated on the device, so the limits may be those of another machine. */
#ifndef GM_TRAINER_LOCAL_LOCAL_MEMORY_H
#define GM_TRAINER_LOCAL_LOCAL_MEMORY_H

#include "training/trainer/compose/compose.h"
#include "training/trainer/job_memory.h"

/* Plans the job's memory within the device's own limits. */
enum gm_status gm_local_memory(const struct gm_composed *composed, const struct gm_device *device,
                               struct gm_local_memory *out, struct gm_error *err) GM_MUST_USE;

/* Plans the memory of one of several devices that share a job (data_parallel.h). A device that has
   room for shards but not for text generation leaves the generation to the others. */
enum gm_status gm_local_memory_plan_parallel(const struct gm_composed *composed,
                                             const struct gm_device *device,
                                             enum gm_memory_role role, uint32_t device_count,
                                             struct gm_local_memory *out,
                                             struct gm_error *err) GM_MUST_USE;

/* Finds the least device memory with which the job runs, given `host_bytes` of host memory. */
enum gm_status gm_local_memory_minimum_plan(const struct gm_composed *composed,
                                            const struct gm_device *device, uint64_t host_bytes,
                                            struct gm_local_memory *out,
                                            struct gm_error *err) GM_MUST_USE;

#endif
