/* How large a fraud proof can get, worked out from the program alone: what it opens follows from
   the tile, and all else has a size that does not depend on values. Nothing is run. */
#ifndef GM_TESTS_PROOF_PROOF_SIZE_H
#define GM_TESTS_PROOF_PROOF_SIZE_H

#include "verification/proof/fraud/fraud_piece.h"

/* Of a gradient task over a data set of up to 2^30 tokens. */
struct proof_sizes {
    const struct gm_program *program;
    struct gm_audit_view view;
    uint64_t papers_bytes; /* tokens, program, task and roots */
};
enum gm_status proof_sizes_init(struct proof_sizes *sizes, const struct gm_program *program,
                                struct gm_error *err) GM_MUST_USE;
void proof_sizes_fini(struct proof_sizes *sizes);

/* No proof of this piece is larger. */
enum gm_status proof_size_bytes(const struct proof_sizes *sizes, const struct gm_fraud_piece *piece,
                                uint64_t *size_bytes, struct gm_error *err) GM_MUST_USE;
/* The largest one of this tile, and what it proves. 0 of a tile that is too dear to be drawn. */
enum gm_status proof_size_most(const struct proof_sizes *sizes, const struct gm_audit_tile *tile,
                               uint64_t *size_bytes, struct gm_fraud_piece *of,
                               struct gm_error *err) GM_MUST_USE;

#endif
