/* What one chunk of one committed value is computed from, back to leaves: other committed values,
   and inputs of the program. A cone says which regions of the leaves are needed, what recomputing
   costs, and recomputes: it runs the plain text of kernels/, compiled as C, over the items needed,
   so the chunk comes out with the bits that every honest device gave it.

   Leaves may come from a stranger: whatever they hold, nothing beyond them is read or written.
   Threads: a cone is constant once made and may be shared. Blocks for as long as it computes. */
#ifndef GM_PROOF_CONE_H
#define GM_PROOF_CONE_H

#include "foundations/tensors/program.h"
#include "verification/proof/effort.h"
#include "verification/proof/region.h"

enum {
    GM_CONE_STEPS_MAX = 4096,  /* calls of operations in a cone */
    GM_CONE_LEAVES_MAX = 16384 /* regions of leaves */
};

struct gm_cone;

struct gm_cone_leaf {
    gm_value value; /* a committed value, or an input of the program */
    /* Widened: what the chunks that must be opened hold (gm_region_widen). */
    struct gm_region region;
    /* Only some rows of the region will be asked for; which ones other leaves say (rows of a table
       by index). A program's input mostly: the checker has it, or asks what was read. */
    bool sparse;
};

/* Where leaves come from. Called in the order of leaves; of a leaf that is not sparse once, with
   its region; of a sparse one any number of times, with parts of it, rows of a table mostly. `out`
   takes the region, row-major and compact. What it returns other than GM_OK ends the run. */
struct gm_cone_source {
    void *ctx;
    enum gm_status (*leaf)(void *ctx, uint32_t leaf, const struct gm_region *region, void *out,
                           struct gm_error *err);
};

/* `value` must have a commit bit, `chunk` be in its blob: GM_INVALID. GM_LIMIT when it takes more
   steps or leaves than the limits above. The program must outlive the cone. */
enum gm_status gm_cone_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                           struct gm_cone **out, struct gm_error *err) GM_MUST_USE;
void gm_cone_free(struct gm_cone *cone); /* NULL is allowed */

/* Ascending by value, then region; regions of one value may overlap. A sparse leaf stands after the
   others of its value. */
const struct gm_cone_leaf *gm_cone_leaves(const struct gm_cone *cone, uint32_t *count);
/* Floating-point operations of recomputing, of the leaves' bytes, of the memory that gm_cone_run
   takes beyond the cone itself; they saturate. Look at them before running. */
uint64_t gm_cone_flops(const struct gm_cone *cone);
uint64_t gm_cone_leaf_bytes(const struct gm_cone *cone); /* sparse ones count nothing */
uint64_t gm_cone_bytes(const struct gm_cone *cone);

/* The chunk as it stands in the blob, padding zero. GM_UNTRUSTED: an index among the leaves points
   outside its table, which no honest run goes on with. GM_NO_MEMORY, or the source's own status. */
enum gm_status gm_cone_run(const struct gm_cone *cone, const struct gm_cone_source *source,
                           uint8_t chunk[static GM_TILE_BYTES], struct gm_error *err) GM_MUST_USE;

/* ---- strips ----
   A chunk of a vector or of narrow rows holds 256 elements, and each may be the work of a wide row,
   or of a column of all rows; a tile of attention's sums holds sixteen heads, each with all its
   keys; a product may run over fifty thousand terms. So audits recompute a strip of such a chunk at
   a time: sixteen elements, a row of the tile, or one element alone where that takes a plane of
   every sample or a sum over very many terms.

   Of any chunk one element alone can be asked for as well: strip GM_CONE_ELEMENTS + its place in
   the chunk. Of a product that costs a hundredth of the tile, or less. */

enum {
    GM_CONE_STRIP_MAX = 16, /* elements */
    GM_CONE_ELEMENTS = 256  /* beyond all other strips' numbers */
};

/* Strips of a chunk of the value's blob; 1: it is recomputed as a whole. */
uint32_t gm_cone_strips(const struct gm_program *program, gm_value value, uint64_t chunk);
/* Whether the chunk has this strip, or element. */
bool gm_cone_strip_exists(const struct gm_program *program, gm_value value, uint64_t chunk,
                          uint32_t strip);
/* The 4-byte words of the chunk that a strip is compared by: of a lone strip all. */
struct gm_cone_words {
    uint32_t first, count;
};
struct gm_cone_words gm_cone_strip_words(const struct gm_program *program, gm_value value,
                                         uint64_t chunk, uint32_t strip);
/* Where it stands in the value; a lone strip is the chunk. */
struct gm_region gm_cone_region(const struct gm_program *program, gm_value value, uint64_t chunk,
                                uint32_t strip);
/* The cone of one strip: gm_cone_run gives a chunk that is zero beside it. Of a lone strip the cone
   of the chunk. */
enum gm_status gm_cone_strip_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                                 uint32_t strip, struct gm_cone **out,
                                 struct gm_error *err) GM_MUST_USE;

/* ---- stages ----
   A long sum can be shown to be wrong from a small part of its operands, once it is known how far
   it was said to have come after every stage of its terms (proof/part/part.h). States are bytes of
   floats, of the strip's elements, or the chunk's. */

struct gm_cone_stages {
    uint32_t count;       /* 0: the value is no long sum */
    uint32_t state_bytes; /* of one state */
};
struct gm_cone_stages gm_cone_stages(const struct gm_program *program, gm_value value,
                                     uint64_t chunk, uint32_t strip);

/* Which element of the chunk the state's float number `word` belongs to. */
uint32_t gm_cone_state_element(const struct gm_program *program, gm_value value, uint64_t chunk,
                               uint32_t strip, uint32_t word);

/* What one stage takes: its leaves are those of the stage's terms alone. To be run by
   gm_cone_stage_run; gm_cone_run refuses it, and the next. */
enum gm_status gm_cone_stage_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                                 uint32_t strip, uint32_t stage, struct gm_cone **out,
                                 struct gm_error *err) GM_MUST_USE;
/* `state` goes from what it was before the stage to what it is after it. Before the first stage it
   may be anything. */
enum gm_status gm_cone_stage_run(const struct gm_cone *cone, const struct gm_cone_source *source,
                                 uint8_t *state, struct gm_error *err) GM_MUST_USE;

/* What is left to do once all states are known: to add up segments, a product's bias. To be run by
   gm_cone_end_run, on the states after all stages, one after the other. */
enum gm_status gm_cone_end_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                               uint32_t strip, struct gm_cone **out,
                               struct gm_error *err) GM_MUST_USE;
enum gm_status gm_cone_end_run(const struct gm_cone *cone, const struct gm_cone_source *source,
                               const uint8_t *states, uint8_t chunk[static GM_TILE_BYTES],
                               struct gm_error *err) GM_MUST_USE;

/* ---- outlines ----
   Planning needs only a cone's leaves and costs. An outline has these, and cannot be run. */

#define GM_CONE_WHOLE UINT32_MAX

/* `part` is GM_CONE_WHOLE for the cone of the strip, a stage, or the count of stages for the end.
   GM_LIMIT also when `effort` runs out, which may be NULL. */
enum gm_status gm_cone_outline_new(const struct gm_program *program, gm_value value, uint64_t chunk,
                                   uint32_t strip, uint32_t part, struct gm_effort *effort,
                                   struct gm_cone **out, struct gm_error *err) GM_MUST_USE;

#endif
