/* What the fake driver takes for kernels, in the place of what nvcc would have made. */
#include "backends/cuda/image.h"

struct gm_cuda_image gm_cuda_image(void)
{
    static const char text[] = "fake kernels";
    return (struct gm_cuda_image){.data = text, .size_bytes = sizeof text, .toolkit = "13.0"};
}
