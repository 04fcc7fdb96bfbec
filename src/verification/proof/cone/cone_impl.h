/* The inside of a cone, between the files that make and run it. */
#ifndef GM_PROOF_CONE_IMPL_H
#define GM_PROOF_CONE_IMPL_H

#include "verification/proof/cone/cone.h"
#include "verification/proof/part/part.h"

/* A region of a value that a run holds in memory: given by the source, or computed by a step. */
struct gm_cone_piece {
    gm_value value;
    struct gm_region region;
    uint32_t leaf; /* its number, or UINT32_MAX */
};

/* One small call. */
struct gm_cone_step {
    const struct gm_node *node;
    struct gm_part part;
    uint32_t piece; /* that it writes */
};

struct gm_cone {
    const struct gm_program *program;
    gm_value value;
    uint64_t chunk;
    uint32_t step_count;
    struct gm_cone_step **steps; /* in the order in which they run */
    uint32_t piece_count;
    struct gm_cone_piece *pieces; /* ascending by value; sparse leaves have none */
    uint32_t leaf_count;
    struct gm_cone_leaf *leaves;
    uint64_t flops;
    uint64_t leaf_bytes;
    uint64_t bytes;
    enum gm_part_extent extent; /* of its last step */
    uint64_t state_floats;      /* that gm_cone_stage_run and gm_cone_end_run take */
    bool has_strip;             /* it alone is computed */
    uint32_t strip;
};

/* ---- making ---- */

/* A region that somebody reads, in a list per value. */
struct gm_cone_want {
    struct gm_region region;
    struct gm_region hull; /* holds it and all that follow it */
    gm_value value;        /* GM_VALUE_NONE: it is in no list */
    bool sparse;
    uint32_t next; /* UINT32_MAX: the last */
};

struct gm_cone_builder {
    const struct gm_program *program;
    struct gm_cone *cone;
    gm_value end;    /* of the values that can have a part in it */
    bool *known;     /* per value before the end; set for those that a step has named */
    uint32_t *first; /* the same: its list of wants */
    uint16_t *dense; /* the same: how many of these are not sparse */
    gm_value lowest; /* of the wanted values that are not known */
    struct gm_effort *effort;
    struct gm_cone_step *scratch; /* of an outline, which uses it for every step */
    struct gm_cone_want *wants;
    uint32_t want_count, want_capacity;
    uint32_t want_free; /* list of those given back */
    uint32_t step_capacity;
    uint64_t workspace_bytes; /* most that a step takes */
    /* Of an end: the value that comes from its states, if it is another than the cone's. */
    gm_value ended;
    struct gm_region ended_region;
};

/* What a cone is asked for. */
struct gm_cone_goal {
    enum gm_part_extent extent;
    uint32_t stage; /* of STAGE */
    bool outline;
    struct gm_effort *effort; /* may be NULL */
};

#define GM_CONE_ALL_STRIPS UINT32_MAX

enum gm_status gm_cone_make(const struct gm_program *program, gm_value value, uint64_t chunk,
                            uint32_t strip, struct gm_cone_goal goal, struct gm_cone **out,
                            struct gm_error *err) GM_MUST_USE;

/* GM_INVALID for a strip that the chunk does not have; a lone one becomes GM_CONE_ALL_STRIPS. */
enum gm_status gm_cone_strip_pick(const struct gm_program *program, gm_value value, uint64_t chunk,
                                  uint32_t *strip, struct gm_error *err) GM_MUST_USE;
/* Elements of one strip of a chunk that has several; of GM_CONE_ALL_STRIPS those of the chunk. */
struct gm_region gm_cone_strip_region(const struct gm_program *program, gm_value value,
                                      uint64_t chunk, uint32_t strip);
/* The chunk with the strip's elements out of the region, zero beside them. */
void gm_cone_strip_pack(const struct gm_cone *cone, const struct gm_region *region,
                        const void *data, uint8_t chunk[static GM_TILE_BYTES]);

enum { GM_CONE_WANTS_PER_VALUE = 512 }; /* beyond, they become one region that holds them all */

/* Whether the value is an input or committed. */
bool gm_cone_is_leaf(const struct gm_program *program, gm_value value);
/* The operand's elements, in the value's own matrix, as wants. */
enum gm_status gm_cone_want_operand(struct gm_cone_builder *builder,
                                    const struct gm_part_operand *operand, gm_value value,
                                    struct gm_error *err) GM_MUST_USE;
/* Adds the step that computes `region` of a value, as far as the goal says, and what it wants. */
enum gm_status gm_cone_step_add(struct gm_cone_builder *builder, gm_value value,
                                const struct gm_region *region, struct gm_cone_goal goal,
                                struct gm_error *err) GM_MUST_USE;

/* Number of the small call's tensor that the operand goes to. */
static inline uint32_t gm_cone_target(const struct gm_cone_step *step,
                                      const struct gm_part_operand *operand)
{
    return operand->slot < step->node->input_count || gm_part_is_direct(&step->part)
               ? operand->to
               : step->part.small.input_count + (operand->slot - step->node->input_count);
}

static inline uint64_t gm_cone_region_bytes(const struct gm_program *program, gm_value value,
                                            const struct gm_region *region)
{
    return gm_region_count(region) * gm_dtype_size_bytes(program->values[value].dtype);
}

/* ---- running ---- */

/* The memory of a run: one block per piece. */
struct gm_cone_run_state {
    const struct gm_cone *cone;
    const struct gm_cone_source *source;
    void **blocks; /* per piece */
    float *states; /* of a stage or an end */
    uint64_t mode; /* of floating point, before */
};

/* The piece of a value that holds element (row, col); UINT32_MAX if none does. */
uint32_t gm_cone_piece_at(const struct gm_cone *cone, gm_value value, uint64_t row, uint64_t col);
enum gm_status gm_cone_step_run(struct gm_cone_run_state *run, const struct gm_cone_step *step,
                                struct gm_error *err) GM_MUST_USE;

static inline enum gm_status gm_cone_no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "no memory to compute a cone");
}

#endif
