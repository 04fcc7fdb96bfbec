/* Every operation in double precision, written from its definition and not from its kernel: plain
   loops, plain libm, no rule of summation. Inputs and outputs are arrays of doubles, u32 included.
 */
#ifndef GM_CONFORMANCE_REFERENCE_H
#define GM_CONFORMANCE_REFERENCE_H

struct gm_case;

#define GM_OP(number, NAME, name)                                                                  \
    void gm_reference_##name(const struct gm_case *c, double *const *in, double *const *out);
#include "foundations/tensors/op.def"
#undef GM_OP

#endif
