/* A case in double precision, and how far from it a device may be. */
#ifndef GM_CONFORMANCE_DOUBLES_H
#define GM_CONFORMANCE_DOUBLES_H

#include "training/conformance/case.h"
#include "training/conformance/suite.h"

struct gm_doubles {
    double *in[GM_OP_INPUTS_MAX];
    double *out[GM_OP_OUTPUTS_MAX];
};

/* The case's inputs, exactly; room for its outputs. Free with gm_doubles_fini, after failure too.
 */
enum gm_status gm_doubles_init(struct gm_doubles *d, const struct gm_case *c,
                               struct gm_error *err) GM_MUST_USE;
void gm_doubles_fini(struct gm_doubles *d);

/* What `tolerance` is a share of: the greatest magnitude in the output; or that and, where terms
   cancel, what a sum of so many random terms reaches: the greatest magnitude among the inputs times
   the square root of the elements of the first input that stand behind one of the output. */
enum gm_doubles_scale { GM_DOUBLES_OUTPUT, GM_DOUBLES_TERMS };

/* Adds the case's outputs to the result. With a tolerance of 0 an f32 is the double, rounded. Whole
   numbers are equal. */
void gm_doubles_compare(struct gm_conformance_result *result, const struct gm_case *c,
                        const struct gm_doubles *d, double tolerance, enum gm_doubles_scale scale);

/* An element as a double. */
double gm_tensor_element(const struct gm_tensor *tensor, uint64_t i);

#endif
