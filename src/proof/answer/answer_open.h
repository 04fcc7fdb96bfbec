/* Opens committed values while they pass by: keeps the chunks that are needed and folds all others
   into their siblings. No value is ever in memory as a whole. */
#ifndef GM_PROOF_ANSWER_OPEN_H
#define GM_PROOF_ANSWER_OPEN_H

#include "proof/audit/audit_need.h"

/* Sets `data` and `siblings` of every need, in one pass over `values`. Free them with
   gm_answer_close, after failure too. */
enum gm_status gm_answer_open(struct gm_audit_needs *needs, const struct gm_audit_values *values,
                              struct gm_error *err) GM_MUST_USE;
void gm_answer_close(struct gm_audit_needs *needs);

/* The chaining values of all chunks of a committed value that has two or more, 32 bytes each. */
enum gm_status gm_answer_chunk_values(const struct gm_program *program, struct gm_audit_value at,
                                      const struct gm_audit_values *values, uint8_t *cvs,
                                      struct gm_error *err) GM_MUST_USE;

#endif
