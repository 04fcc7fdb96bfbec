/* Rewrites a task's program so that it needs less memory. A derived program has the same inputs and
   computes the same bits; any outputs that it adds follow the task's. Internal to the planner. */
#ifndef GM_TENSORS_PLAN_DERIVE_H
#define GM_TENSORS_PLAN_DERIVE_H

#include "foundations/tensors/plan.h"

struct gm_derived {
    struct gm_program program;
    /* The plan's record of each value, without a memory address yet. */
    struct gm_plan_value *values;
    uint32_t turn; /* Values that were dropped or offloaded are brought back after this node. */
    uint64_t recompute_flops;
    uint32_t node_capacity, value_capacity, output_capacity;
    bool failed; /* An allocation has failed, and further additions are ignored. */
};

/* Returns an unchanged copy of the task's program. Every function here that returns a pointer
   returns NULL if out of memory. */
struct gm_derived *gm_derived_from_program(const struct gm_program *program, enum gm_trace trace);
void gm_derived_free(struct gm_derived *derived); /* NULL is allowed */

/* ---- the three derivations, in the order in which they are applied ---- */

/* Rewrites the program to compute its logits in bands of rows (plan_bands.c). *out is NULL if the
   program has no logits that can be split. */
enum gm_status gm_derive_bands(const struct gm_derived *from, struct gm_derived **out) GM_MUST_USE;

/* Values to drop or offload until they are needed again, with the best candidates first. */
struct gm_plan_moves {
    gm_value *values;
    uint32_t count;
};

/* Chooses the activations to drop and recompute (plan_recompute.c) for the lowest peak memory,
   given `host_bytes` for offloading and at most GM_PLAN_RECOMPUTE_PERCENT more work. Sets
   from->turn. */
enum gm_status gm_plan_drops_choose(struct gm_derived *from, uint64_t host_bytes,
                                    struct gm_plan_moves *out) GM_MUST_USE;
struct gm_derived *gm_derive_recompute(const struct gm_derived *from, struct gm_plan_moves drops);

/* Chooses the values to offload to host memory (plan_offload.c), up to `host_bytes` in all. */
enum gm_status gm_plan_offloads_choose(const struct gm_derived *from, uint64_t host_bytes,
                                       struct gm_plan_moves *out) GM_MUST_USE;
struct gm_derived *gm_derive_offload(const struct gm_derived *from, struct gm_plan_moves offloads);

/* ---- helpers for writing a derived program ---- */

/* Starts a new program with the inputs of `from` and room for its outputs. *map translates each
   value of `from` to the new program: inputs map to themselves, and the rest start as
   GM_VALUE_NONE. The caller frees *map, usually through gm_derived_finish. */
struct gm_derived *gm_derived_begin(const struct gm_derived *from, gm_value **map);
/* Appends a node whose outputs have the given shapes and are not hashed into the trace. Returns its
   first output. */
gm_value gm_derived_node_add(struct gm_derived *to, const struct gm_node *node,
                             const struct gm_tensor_desc *outputs);
/* Appends a copy of node `n` of `from`, translating its inputs through `map`, and adds its unmapped
   outputs to `map`. `first` is false for a recomputation, whose outputs are not traced again. */
void gm_derived_node_copy(struct gm_derived *to, const struct gm_derived *from, uint32_t n,
                          gm_value *map, bool first);
/* Makes `added`, an output of the newest node, stand in the trace for the value `was` of `from`. */
void gm_derived_trace_inherit(struct gm_derived *to, gm_value added, const struct gm_derived *from,
                              gm_value was);
void gm_derived_output_add(struct gm_derived *to, gm_value value);
/* Sets the program's outputs to those of `from`, translated through `map`, and frees `map`. If an
   allocation has failed, it frees `to` and returns NULL. */
struct gm_derived *gm_derived_finish(struct gm_derived *to, const struct gm_derived *from,
                                     gm_value *map);

/* A value's lifetime, from the node that writes it to the last that reads it (the writer, if none
   does). `buffer` marks the program's inputs and outputs, which live outside the arena.
   gm_plan_lifetimes_new returns an array with one per value, which the caller frees. */
struct gm_plan_life {
    uint32_t first, last;
    uint32_t forward_last; /* like `last`, but only among the nodes up to `turn` */
    uint32_t read_count;
    bool buffer;
};
struct gm_plan_life *gm_plan_lifetimes_new(const struct gm_program *program, uint32_t turn);
/* Computes the arena's peak of live bytes, and the first node at which it is reached. */
enum gm_status gm_plan_peak_memory_find(const struct gm_program *program, uint64_t *bytes,
                                        uint32_t *node) GM_MUST_USE;

/* Assigns memory to a derived program's values (plan.c). It takes ownership of `derived`, even on
   failure. */
enum gm_status gm_plan_derived(const struct gm_program *task, enum gm_trace trace,
                               struct gm_derived *derived, struct gm_plan **out) GM_MUST_USE;

#endif
