/* What the fake driver takes for kernels, in the place of what nvcc would have made: two fatbins
   that have only their header. */
#include <stdint.h>

#include "backends/cuda/image.h"

struct gm_cuda_image gm_cuda_image(void)
{
    static const uint64_t words[] = {0x00100001ba55ed50, 0, 0x00100001ba55ed50, 0};
    return (struct gm_cuda_image){.data = words, .size_bytes = sizeof words, .toolkit = "13.0"};
}
