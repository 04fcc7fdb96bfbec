/* The known answers of the operations: what one line of tests/golden/operations.txt says. The file
   is part of the program. */
#ifndef GM_CONFORMANCE_GOLDEN_H
#define GM_CONFORMANCE_GOLDEN_H

#include "foundations/trust/hash.h"
#include "training/conformance/case.h"

struct gm_golden {
    struct gm_hash inputs;  /* differs: the cases are drawn differently, nothing is said of bits */
    struct gm_hash outputs; /* of fixed cases: plain, large and hostile ones */
};

enum gm_status gm_golden_compute(const struct gm_case_op *op, enum gm_profile profile,
                                 struct gm_device *device, struct gm_golden *out,
                                 struct gm_error *err) GM_MUST_USE;
/* "matmul", "tensor25/1:matmul": how a line begins; into the caller's buffer, returns `out`. */
enum { GM_GOLDEN_NAME_CHARS = 64 };
char *gm_golden_name(char out[GM_GOLDEN_NAME_CHARS], const struct gm_case_op *op,
                     enum gm_profile profile);
/* What the file says of it. GM_NOT_FOUND: nothing. */
enum gm_status gm_golden_known(const char *name, struct gm_golden *out,
                               struct gm_error *err) GM_MUST_USE;

/* "matmul HASH HASH" into the caller's buffer; returns `out`. */
enum { GM_GOLDEN_LINE_CHARS = 192 };
char *gm_golden_line(char out[GM_GOLDEN_LINE_CHARS], const char *name,
                     const struct gm_golden *golden);

/* The lines of tests/golden/operations.txt; written into the build folder by CMake. */
extern const char *const gm_golden_lines[];
extern const uint32_t gm_golden_line_count;

#endif
