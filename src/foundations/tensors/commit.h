/* Which values the trace commits to (docs/internals/format-program.md). Every output of a heavy
   operation and of the program; and of the cheap ones those without which an audit would open far
   more than the value itself. Pure; time is linear in the operations. */
#ifndef GM_TENSORS_COMMIT_H
#define GM_TENSORS_COMMIT_H

#include "foundations/tensors/program.h"

/* Sets the commit bits of every node. */
enum gm_status gm_commit_choose(struct gm_program *program) GM_MUST_USE;

/* What audits of this program are expected to open, by the planner's own model: whole chunks and
   their siblings, one tile per sample, operations drawn by their cost. Inputs of the program count
   nothing, as a verifier has them, but for carried ones. Sums saturate. */
struct gm_commit_estimate {
    uint32_t record_count;
    uint64_t hashed_bytes;      /* of an iteration: blobs of all committed values */
    uint64_t opened_bytes_mean; /* of one sample */
    uint64_t opened_bytes_max;  /* of the dearest tile of a heavy operation */
    uint64_t flops_mean;        /* of recomputing one sample */
};

enum gm_status gm_commit_estimate(const struct gm_program *program,
                                  struct gm_commit_estimate *out) GM_MUST_USE;

#endif
