/* Programs that the planner derives from a task's, to save memory. One has the task's inputs, and
   its outputs before any others; it computes the same bits. Internal to the planner. */
#ifndef GM_CORE_PLAN_DERIVE_H
#define GM_CORE_PLAN_DERIVE_H

#include "core/plan.h"

struct gm_derived {
    struct gm_program program;
    struct gm_plan_value *values; /* without their places */
    uint32_t turn;                /* after this node, what was dropped or stored comes back */
    uint64_t recompute_flops;
    uint32_t node_capacity, value_capacity, output_capacity;
    bool failed; /* for lack of memory; nothing more is added */
};

/* The task's program as it is. All of these functions return NULL without memory. */
struct gm_derived *gm_derived_of(const struct gm_program *program, enum gm_trace trace);
void gm_derived_free(struct gm_derived *derived); /* NULL is allowed */

/* ---- the three derivations, in the order in which they are applied ---- */

/* With the logits by bands of rows (plan_bands.c). *out is NULL if the program has no such part. */
enum gm_status gm_derive_bands(const struct gm_derived *from, struct gm_derived **out) GM_MUST_USE;

/* Values that can be given up until they are needed again, the best first. */
struct gm_plan_moves {
    gm_value *values;
    uint32_t count;
};

/* Activation recomputation (plan_recompute.c): what to drop, within GM_PLAN_RECOMPUTE_PERCENT, for
   the lowest peak with so much host memory. It also sets from->turn. */
enum gm_status gm_plan_drops(struct gm_derived *from, uint64_t host_bytes,
                             struct gm_plan_moves *out) GM_MUST_USE;
struct gm_derived *gm_derive_recompute(const struct gm_derived *from, struct gm_plan_moves drops);

/* Offloading (plan_offload.c): what to keep in host memory, within so many bytes of it. */
enum gm_status gm_plan_offloads(const struct gm_derived *from, uint64_t host_bytes,
                                struct gm_plan_moves *out) GM_MUST_USE;
struct gm_derived *gm_derive_offload(const struct gm_derived *from, struct gm_plan_moves offloads);

/* ---- for these ---- */

/* Has the inputs, and room for the outputs. `map` gets a number for every value of `from`: that of
   an input is its own, the others are GM_VALUE_NONE. The caller frees it. */
struct gm_derived *gm_derived_begin(const struct gm_derived *from, gm_value **map);
/* Appends a node, without commit bits, whose outputs have these shapes. Returns the first. */
gm_value gm_derived_node(struct gm_derived *to, const struct gm_node *node,
                         const struct gm_tensor_desc *outputs);
/* Appends node n of `from`, with its inputs by `map`, and maps its outputs that are not mapped yet.
   `first`: it is computed for the first time, and keeps its part in the trace. */
void gm_derived_copy(struct gm_derived *to, const struct gm_derived *from, uint32_t n,
                     gm_value *map, bool first);
/* The newest node's output `added` is `from`'s value `was`, for the trace. */
void gm_derived_inherit(struct gm_derived *to, gm_value added, const struct gm_derived *from,
                        gm_value was);
void gm_derived_output(struct gm_derived *to, gm_value value);
/* Names the outputs of `from` by `map`, and frees that. NULL, and `to` is freed, if it has failed.
 */
struct gm_derived *gm_derived_finish(struct gm_derived *to, const struct gm_derived *from,
                                     gm_value *map);

/* Per value: the node that writes it, and the last that reads it or else writes it. Inputs and
   outputs, which are not in the arena, have `buffer`. The caller frees the array. */
struct gm_plan_life {
    uint32_t first, last;
    uint32_t forward_last; /* the same among the nodes up to the turn */
    uint32_t read_count;
    bool buffer;
};
struct gm_plan_life *gm_plan_lives(const struct gm_program *program, uint32_t turn);
/* The most bytes of the arena that are alive at once, and the first node at which they are. */
enum gm_status gm_plan_peak(const struct gm_program *program, uint64_t *bytes,
                            uint32_t *node) GM_MUST_USE;

/* plan.c: places a derived program, which the plan owns from then on, also on failure. */
enum gm_status gm_plan_derived(const struct gm_program *task, enum gm_trace trace,
                               struct gm_derived *derived, struct gm_plan **out) GM_MUST_USE;

#endif
