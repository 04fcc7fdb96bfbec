/* Stages of attention and of its gradient: where heads and positions stand in the operands of a
   stage, and a walk over the wanted elements head by head. */
#ifndef GM_PROOF_STAGES_HEADS_H
#define GM_PROOF_STAGES_HEADS_H

#include "kernels/num/tc.h"
#include "verification/proof/part/part_heads.h"
#include "verification/proof/stages.h"

struct gm_stage_heads {
    struct gm_part_heads box;
    void *const *slots;
    float scale;
    uint32_t tc;           /* the node's */
    uint32_t outputs;      /* the slot of the node's first output */
    const uint32_t *first; /* NULL: the node has no such operand */
};
struct gm_stage_heads gm_stage_heads_of(const struct gm_part *part, const struct gm_part_heads *box,
                                        void *const *slots);

/* Dimensions of a head at a position of a batch of the box: of q, o and their gradients; of k and
   v, by the head of their own. */
const float *gm_stage_heads_q(const struct gm_stage_heads *x, uint32_t slot, uint64_t batch,
                              uint64_t position, uint64_t head);
const float *gm_stage_heads_kv(const struct gm_stage_heads *x, uint32_t slot, uint64_t batch,
                               uint64_t position, uint64_t kv_head);
/* One of m or l. */
float gm_stage_heads_stat(const struct gm_stage_heads *x, uint32_t slot, uint64_t batch,
                          uint64_t position, uint64_t head);

/* The first key that a query sees, in any stage. */
uint64_t gm_stage_heads_first_key(const struct gm_stage_heads *x, uint64_t batch, uint64_t query);
/* The stage's keys begin and end here for a query; it has none unless the end is the greater. */
uint64_t gm_stage_heads_keys_begin(const struct gm_stage_heads *x, uint64_t batch, uint64_t query);
uint64_t gm_stage_heads_keys_end(const struct gm_stage_heads *x, uint64_t query);

/* Wanted dimensions [dim, + count) of one head at one position, and their chains. */
struct gm_stage_cell {
    uint64_t batch, position, head;
    uint64_t dim, count;
    float *state;
    uint32_t tc; /* the node's */
    struct gm_tc_rows open;
};
/* Term `index`: weight * x[dimension] for all of them. */
void gm_stage_cell_add(struct gm_stage_cell *cell, uint64_t index, float weight, const float *x);
typedef void gm_stage_cell_terms(const struct gm_stage_heads *x, struct gm_stage_cell *cell);
/* Calls `terms` for every cell. */
void gm_stage_heads_each(const struct gm_part *part, const struct gm_stage_heads *x, float *state,
                         gm_stage_cell_terms *terms);

#endif
