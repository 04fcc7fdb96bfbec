/* How much of a value an audit reads. The model of the planner in commit.c, which weighs it; audits
   themselves ask src/verification/proof. */
#ifndef GM_TENSORS_COMMIT_REACH_H
#define GM_TENSORS_COMMIT_REACH_H

#include "foundations/tensors/program.h"

/* Of a value as a matrix (rows = product of the leading dimensions, columns = the last one). */
enum gm_reach {
    GM_REACH_NONE,
    GM_REACH_TILE,    /* 16 x 16, or a chunk of 1 KiB */
    GM_REACH_ROWS,    /* 16 rows */
    GM_REACH_COLUMNS, /* 16 columns */
    GM_REACH_WHOLE,
    GM_REACH_COUNT
};

/* `times` / `parts` of what the reach says. */
struct gm_reach_need {
    enum gm_reach reach;
    uint32_t times;
    uint32_t parts;
};

/* What computing `reach` of output `output` reads of slot `slot` of the node: its inputs, and
   counted on from the last one its own outputs, as an operation may go on from its own sums. Of
   heavy operations only tiles are asked for. */
struct gm_reach_need gm_reach_need(const struct gm_program *program, const struct gm_node *node,
                                   uint32_t output, enum gm_reach reach, uint32_t slot);

/* Bytes of an opening: whole chunks, and about as many siblings as they need. */
uint64_t gm_reach_bytes(const struct gm_tensor_desc *desc, enum gm_reach reach);
/* Elements of the value that the reach holds. */
uint64_t gm_reach_elements(const struct gm_tensor_desc *desc, enum gm_reach reach);

/* Every input is read where the output is written, one element for each. */
bool gm_reach_is_elementwise(enum gm_op op);
/* Whether the node is a permutation that tears tiles apart, as one that moves an image's channels
   does. Its readers would open many times the bytes that they need, so its result is committed. */
bool gm_reach_scatters(const struct gm_program *program, const struct gm_node *node);

#endif
