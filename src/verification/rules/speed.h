/* Estimates how long a worker takes, for price quotes and the simulator. bench/results/segments.md
   says where the constants come from. */
#ifndef GM_RULES_SPEED_H
#define GM_RULES_SPEED_H

#include "foundations/tensors/program.h"
#include "verification/proof/answer/answer_cost.h"

enum {
    /* These home bandwidths are assumed for a link that has not been measured. */
    GM_SPEED_HOME_UP_BYTES_PER_MS = 2500,
    GM_SPEED_HOME_DOWN_BYTES_PER_MS = 10000,
};

/* Returns how many bytes of intermediate tensors a run of the program hashes for audits. */
double gm_speed_traced_bytes(const struct gm_program *program);
double gm_speed_task_ms(double flops_per_s, double flops, double traced_bytes);
/* Returns the bytes that a task with shared prefixes reads and writes in its gathers and their
   gradients. These have almost no arithmetic, so they are unpaid, and their time is added to the
   task's. */
double gm_speed_gathered_bytes(const struct gm_program *program);
double gm_speed_gather_ms(double flops_per_s, double bytes);
/* Returns the time of a copy between a device and its host. */
double gm_speed_copy_ms(uint64_t bytes);
/* Returns how long a step waits for the copy of its state to the host, which overlaps with its
   first gradient task. */
double gm_speed_state_copy_stall_ms(uint64_t state_bytes, double step_ms, uint32_t shard_count);
/* Returns the time to build the answer to an audit challenge and to check it. */
double gm_speed_audit_answer_ms(const struct gm_evidence_cost *cost);
/* Returns the time just to check such an answer, on one CPU core. */
double gm_speed_check_ms(uint64_t answer_bytes);
/* Returns the time for a trusted worker to upload `bytes` into the store of the broker beside
   it. */
double gm_speed_store_ms(uint64_t bytes);

#endif
