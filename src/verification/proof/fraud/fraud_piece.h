/* What a proof of each kind opens of committed values, and how it is checked. */
#ifndef GM_PROOF_FRAUD_PIECE_H
#define GM_PROOF_FRAUD_PIECE_H

#include "verification/proof/answer/answer.h"
#include "verification/proof/audit/audit_piece.h"

struct gm_fraud_piece {
    enum gm_fraud_kind kind;
    struct gm_audit_tile tile;
    uint32_t stage;
    uint32_t point; /* of a whole product's tiles this one, from 1; 0: the challenge lists it */
};

/* The tile is one of the program's trace, and has this stage: GM_INVALID. */
enum gm_status gm_fraud_piece_valid(const struct gm_fraud_piece *piece,
                                    const struct gm_program *program, uint64_t iterations,
                                    struct gm_error *err) GM_MUST_USE;

/* The cone that the proof runs; NULL for kinds without one. */
enum gm_status gm_fraud_piece_cone(const struct gm_fraud_piece *piece,
                                   const struct gm_program *program, struct gm_cone **out,
                                   struct gm_error *err) GM_MUST_USE;
/* Chunks of committed values that the proof opens. Free `needs` after failure too. */
enum gm_status gm_fraud_piece_needs(const struct gm_fraud_piece *piece,
                                    const struct gm_audit_view *view, struct gm_audit_needs *needs,
                                    struct gm_error *err) GM_MUST_USE;

/* Bytes of the answer that hold the stated states: before and after the stage (STAGE), of the first
   only after it, or all (SUM); of a point its place from the beginning. The shape
   has been drawn. GM_INVALID: the challenge does not ask for this tile. */
enum gm_status gm_fraud_piece_stated(const struct gm_fraud_piece *piece,
                                     const struct gm_answer_shape *shape, uint64_t *at,
                                     uint64_t *size_bytes, struct gm_error *err) GM_MUST_USE;

/* Computes it again. `stated`: those bytes; NULL for other kinds. finding->kind is the piece's
   when it is proven, NONE when there is nothing wrong. Not for OUTPUTS. */
enum gm_status gm_fraud_piece_check(const struct gm_fraud_piece *piece,
                                    struct gm_audit_ground *ground, const uint8_t *stated,
                                    struct gm_audit_finding *finding,
                                    struct gm_error *err) GM_MUST_USE;

#endif
