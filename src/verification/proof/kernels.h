/* The plain kernels of kernels/ as C, over ranges of their work-items: what accuses is the text
   that devices are held to. Compiled once per instruction level; all give the same bits. */
#ifndef GM_PROOF_KERNELS_H
#define GM_PROOF_KERNELS_H

#include <stdint.h>

#include "backends/common/cpu_kernel.h"

typedef void gm_proof_kernel(enum gm_kernel kernel, const union gm_cpu_arg *args,
                             const struct gm_cpu_range *range);

/* Chains of the dot rule that go on: state (rows, cols), compact, takes in all terms, rising.
   Element (row, term) of a and (term, col) of b stand as the strides say, in elements. */
struct gm_proof_chains {
    const float *a, *b;
    uint64_t rows, cols, terms;
    uint64_t a_row, a_term, b_term, b_col;
    uint32_t tc; /* as tensor cores add, from the start of a step on (kernels/num/tc.h); 0: not */
    bool int8;   /* by the rule of kernels/num/int8.h, from the start of a block on */
};
typedef void gm_proof_chains_kernel(const struct gm_proof_chains *chains, float *state);

/* By the best level that this machine runs. */
gm_proof_kernel gm_proof_kernel_run;
gm_proof_chains_kernel gm_proof_chains_run;

/* By one level. */
gm_proof_kernel gm_proof_kernel_scalar, gm_proof_kernel_avx2;
gm_proof_chains_kernel gm_proof_chains_scalar, gm_proof_chains_avx2;

#endif
