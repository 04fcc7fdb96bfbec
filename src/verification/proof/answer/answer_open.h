/* Builds Merkle openings of committed tensors as their bytes stream past. The chunks that an audit
   needs are kept, and all others are folded into sibling hashes, so no tensor is ever in memory as
   a whole. */
#ifndef GM_PROOF_ANSWER_OPEN_H
#define GM_PROOF_ANSWER_OPEN_H

#include "verification/proof/audit/audit_need.h"

/* Fills in the chunks (`data`) and sibling hashes (`siblings`) of each entry of `needs`, in one
   pass over `values`. Free them with gm_answer_close, even after a failure. */
enum gm_status gm_answer_open(struct gm_audit_needs *needs, const struct gm_audit_values *values,
                              struct gm_error *err) GM_MUST_USE;
void gm_answer_close(struct gm_audit_needs *needs);

/* Writes the BLAKE3 chaining value (32 bytes) of each chunk of a committed tensor to `cvs`. The
   tensor must have at least two chunks. */
enum gm_status gm_answer_chunk_hashes(const struct gm_program *program, struct gm_audit_value at,
                                      const struct gm_audit_values *values, uint8_t *cvs,
                                      struct gm_error *err) GM_MUST_USE;

#endif
