/* One piece of a trace, computed again and compared: what an audit does with a tile, and what a
   fraud proof is checked by. */
#ifndef GM_PROOF_AUDIT_PIECE_H
#define GM_PROOF_AUDIT_PIECE_H

#include "verification/proof/audit/audit_ground.h"

/* kind is NONE: the piece is right. */
struct gm_audit_finding {
    enum gm_fraud_kind kind;
    uint32_t stage;
    uint32_t point;   /* of a whole product (proof/operation.h); 0: of a tile that was drawn */
    uint32_t element; /* the first that differs, of the chunk's 4-byte words */
    uint32_t expected_bits, found_bits;
    uint64_t flops; /* of computing it again; added to */
};

/* The committed chunk, out of what was opened. */
const uint8_t *gm_audit_chunk(const struct gm_audit_ground *ground,
                              const struct gm_audit_tile *tile);

/* A tile against its cone's leaves. */
enum gm_status gm_audit_tile_check(struct gm_audit_ground *ground, const struct gm_audit_tile *tile,
                                   struct gm_audit_finding *out, struct gm_error *err) GM_MUST_USE;
/* A stated state against the one before it (of the first stage NULL) and the stage's leaves. */
enum gm_status gm_audit_stage_check(struct gm_audit_ground *ground,
                                    const struct gm_audit_tile *tile, uint32_t stage,
                                    const uint8_t *before, const uint8_t *stated,
                                    struct gm_audit_finding *out, struct gm_error *err) GM_MUST_USE;
/* The tile against all its stated states. */
enum gm_status gm_audit_sum_check(struct gm_audit_ground *ground, const struct gm_audit_tile *tile,
                                  const uint8_t *states, struct gm_audit_finding *out,
                                  struct gm_error *err) GM_MUST_USE;
/* What an audit asks of a tile: by its stages, if it has any. */
enum gm_status gm_audit_piece_check(struct gm_audit_ground *ground,
                                    const struct gm_audit_tile *tile, const uint8_t *states,
                                    struct gm_audit_finding *out, struct gm_error *err) GM_MUST_USE;
/* Whether the tile that a diverged result names holds NaN or infinity. */
void gm_audit_place_check(struct gm_audit_ground *ground, const struct gm_audit_tile *tile,
                          struct gm_audit_finding *out);

/* Where element `element` of the tile stands in the value's matrix. */
void gm_audit_element_place(const struct gm_program *program, const struct gm_audit_tile *tile,
                            uint32_t element, uint64_t *row, uint64_t *column);
/* One sentence for people. */
void gm_audit_finding_text(const struct gm_program *program, const struct gm_audit_tile *tile,
                           const struct gm_audit_finding *finding, char *out, size_t size_bytes);

/* The root of the outputs that the trace's roots make; inputs that are handed through are the
   task's. `roots` as in an answer. */
struct gm_answer_shape;
enum gm_status gm_audit_outputs_root(const struct gm_answer_shape *shape,
                                     const struct gm_task *task, const struct gm_audit_known *known,
                                     struct gm_bytes roots, struct gm_hash *out,
                                     struct gm_error *err) GM_MUST_USE;

static inline gm_value gm_audit_tile_value(const struct gm_program *program,
                                           const struct gm_audit_tile *tile)
{
    return program->nodes[tile->node].output_first + tile->output;
}

#endif
