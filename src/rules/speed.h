/* How long a worker is expected to take, for the quote and the simulator.
   bench/results/segments.md says where the constants come from. */
#ifndef GM_RULES_SPEED_H
#define GM_RULES_SPEED_H

#include "core/program.h"
#include "proof/answer/answer_cost.h"

enum {
    GM_SPEED_HOME_UP_BYTES_PER_MS = 2500, /* assumed of an uplink that has not been measured */
    GM_SPEED_HOME_DOWN_BYTES_PER_MS = 10000,
};

/* The bytes that a traced run of the program hashes. */
double gm_speed_traced_bytes(const struct gm_program *program);
double gm_speed_task_ms(double flops_per_s, double flops, double traced_bytes);
/* The bytes that a task which shares prefixes reads and writes in its gathers and their gradients.
   These have almost no operations, so they are unpaid, and their time comes on top. */
double gm_speed_gathered_bytes(const struct gm_program *program);
double gm_speed_gather_ms(double flops_per_s, double bytes);
/* Between a device and its host. */
double gm_speed_copy_ms(uint64_t bytes);
/* What a step waits for a copy of its state, which is made beside its first gradient task. */
double gm_speed_hold_ms(uint64_t state_bytes, double step_ms, uint32_t shard_count);
/* Opening and checking the answer to a challenge. */
double gm_speed_answer_ms(const struct gm_evidence_cost *cost);
/* Checking it alone, on one CPU core. */
double gm_speed_check_ms(uint64_t answer_bytes);
/* From a trusted worker into the store of the broker beside it. */
double gm_speed_store_ms(uint64_t bytes);

#endif
