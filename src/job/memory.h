/* The device memory that a worker needs for a task: what the broker schedules by, and what a buyer
   is told. Pure. */
#ifndef GM_JOB_MEMORY_H
#define GM_JOB_MEMORY_H

#include "job/graph.h"

struct gm_task_memory {
    uint64_t plain_bytes; /* without recomputation */
    /* With it, and room for the trace and a device's overhead. */
    uint64_t least_bytes;
    /* The same when `host_bytes` of host memory take all that they can. */
    uint64_t offloaded_bytes, host_bytes;
    uint64_t host_tensor_bytes; /* the largest tensor in host memory */
};

/* What a worker's device offers. */
struct gm_task_room {
    bool recomputes; /* it knows GM_FEATURE_RECOMPUTE */
    uint64_t host_bytes;
};

static inline uint64_t gm_task_outputs_bytes(const struct gm_program *program)
{
    return gm_program_outputs_bytes(program, 0, program->output_count);
}

/* As if nothing could be recomputed. Takes time close to linear in the program. */
enum gm_status gm_task_memory_plain(const struct gm_program *program, struct gm_task_memory *out,
                                    struct gm_error *err) GM_MUST_USE;

/* Lowers the figures of gm_task_memory_plain, in some tenths of a second for a model of 8B
   parameters. They stay as they are for a program that would take much longer to plan. */
enum gm_status gm_task_memory_lower(const struct gm_program *program, enum gm_profile profile,
                                    struct gm_task_memory *memory,
                                    struct gm_error *err) GM_MUST_USE;

/* Makes `memory` suffice for the other task, too. */
void gm_task_memory_join(struct gm_task_memory *memory, const struct gm_task_memory *other);

uint64_t gm_task_memory_needed(const struct gm_task_memory *memory, struct gm_task_room room);

#endif
