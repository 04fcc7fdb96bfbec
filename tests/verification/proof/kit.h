/* Audits of chunks, for tests: what fails ends the test. */
#ifndef GM_TESTS_PROOF_KIT_H
#define GM_TESTS_PROOF_KIT_H

#include "../../backends/common/kit.h"
#include "values.h"

/* The chunk recomputed is the value's, or the test ends; `text` says what it is of. */
void test_audit(const struct gm_program *program, const struct gm_tensor *values, gm_value value,
                uint64_t chunk, struct audit_cost *cost, const char *text);

#endif
