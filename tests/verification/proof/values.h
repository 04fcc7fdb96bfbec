/* Every value of a program as a device gives it, and tiles recomputed from the leaves of their
   cones alone: what the tests and the long run of this folder have in common. Faults are returned,
   not asserted, so that both can use it. */
#ifndef GM_TESTS_PROOF_VALUES_H
#define GM_TESTS_PROOF_VALUES_H

#include "training/conformance/draw.h"
#include "verification/proof/cone/cone.h"

/* Makes every value an output, behind the program's own ones; commit bits stay as they are, so
   cones do too. */
enum gm_status values_show(struct gm_program *program, struct gm_error *err) GM_MUST_USE;
/* Where value 0 is among the outputs of such a program; the others follow in order. */
const struct gm_tensor *values_of(const struct gm_program *program,
                                  const struct gm_tensor *outputs);
/* Whether a record of the trace holds this value's root. */
bool value_is_committed(const struct gm_program *program, gm_value value);
/* Chunks in the value's blob. */
uint64_t value_chunks(const struct gm_program *program, gm_value value);

/* What recomputing came to, added up. */
struct audit_cost {
    uint64_t tiles;
    uint64_t wrong;
    uint64_t flops;
    uint64_t leaf_bytes; /* that were asked for */
};

/* Recomputes the chunk by its cone, and where it has strips some of them by cones of their
   own, from nothing but the regions that these ask for, and compares with the value's blob. What is
   not equal is counted as wrong and told to standard error. */
enum gm_status audit_chunk(const struct gm_program *program, const struct gm_tensor *values,
                           gm_value value, uint64_t chunk, struct audit_cost *cost,
                           struct gm_error *err) GM_MUST_USE;

/* The same of one strip, or element (proof/cone/cone.h), alone. */
enum gm_status audit_strip(const struct gm_program *program, const struct gm_tensor *values,
                           gm_value value, uint64_t chunk, uint32_t strip, struct audit_cost *cost,
                           struct gm_error *err) GM_MUST_USE;

#endif
