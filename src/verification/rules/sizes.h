/* Reduces a job to the sizes and operation counts that the scheduling rules use. The broker and the
   buyer's price quote both get them from here, so they cannot disagree about a job's size. */
#ifndef GM_RULES_SIZES_H
#define GM_RULES_SIZES_H

#include "training/job/memory.h"
#include "verification/segment/segment.h"

enum { GM_TASK_KINDS = GM_TASK_PACK + 1 };

struct gm_job_sizes {
    /* These arrays are indexed by task kind, and describe the kind's largest program. In a DiLoCo
       job, GRADIENT is a shard of an inner step, UPDATE the outer step, and PACK the programs that
       only replicas run. */
    struct gm_task_memory memory[GM_TASK_KINDS];
    uint64_t upload_bytes[GM_TASK_KINDS];
    uint64_t flops[GM_TASK_KINDS];
    /* the operations that a trusted worker is paid for (job/cost.h) */
    uint64_t trusted_flops[GM_TASK_KINDS];

    uint64_t data_bytes; /* the data that a worker's disk must hold at once */

    /* The remaining fields describe a segment, which in DiLoCo is one replica's run. */
    /* An audit of a segment verifies a task of at least this many operations. */
    uint64_t audit_flops;
    struct gm_segment_cost cost;
    uint64_t state_bytes, frozen_bytes;
    /* the upload at the segment's end: the training state, or a replica's update */
    uint64_t delivery_bytes;
    /* the weights of one DiLoCo round, or 0 if the job does not use DiLoCo */
    uint64_t weights_bytes;
    struct gm_results_waiting waiting;
};

/* Computes a job's sizes. Memory is counted as if no activation could be recomputed. */
enum gm_status gm_job_sizes_make(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs,
                                 struct gm_job_sizes *out, struct gm_error *err) GM_MUST_USE;
/* Plans the least memory that gradient and evaluation tasks can run in, and stores it in `sizes`.
   This takes some tenths of a second for a model of 8B parameters. */
enum gm_status gm_job_sizes_lower(const struct gm_recipe *recipe,
                                  const struct gm_recipe_programs *programs,
                                  struct gm_job_sizes *sizes, struct gm_error *err) GM_MUST_USE;

/* Calls `visit` with each program that a worker may be asked to run for the job. */
typedef enum gm_status gm_job_program_visit(void *ctx, enum gm_task_kind kind,
                                            const struct gm_program *program, struct gm_error *err);
enum gm_status gm_job_programs_visit(const struct gm_recipe_programs *programs,
                                     gm_job_program_visit *visit, void *ctx,
                                     struct gm_error *err) GM_MUST_USE;

#endif
