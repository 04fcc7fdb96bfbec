/* Where there is one level, that of the architecture itself. */
#include "verification/proof/kernels.h"

void gm_proof_kernel_run(enum gm_kernel kernel, const union gm_cpu_arg *args,
                         const struct gm_cpu_range *range)
{
    gm_proof_kernel_scalar(kernel, args, range);
}

void gm_proof_chains_run(const struct gm_proof_chains *chains, float *state)
{
    gm_proof_chains_scalar(chains, state);
}
