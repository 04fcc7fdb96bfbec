/* Processors of this architecture differ in what matters most: whether they fuse multiply and add.
 */
#include "foundations/base/cpu.h"
#include "verification/proof/kernels.h"

void gm_proof_kernel_run(enum gm_kernel kernel, const union gm_cpu_arg *args,
                         const struct gm_cpu_range *range)
{
    if (gm_cpu_level_available(GM_CPU_AVX2))
        gm_proof_kernel_avx2(kernel, args, range);
    else
        gm_proof_kernel_scalar(kernel, args, range);
}

void gm_proof_chains_run(const struct gm_proof_chains *chains, float *state)
{
    if (gm_cpu_level_available(GM_CPU_AVX2))
        gm_proof_chains_avx2(chains, state);
    else
        gm_proof_chains_scalar(chains, state);
}
