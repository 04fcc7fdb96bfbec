/* The gradient programs of two convolutional models, written with the operations that an export
   from PyTorch gives. Only their shapes mean anything. */
#ifndef GM_TESTS_PROOF_VISION_H
#define GM_TESTS_PROOF_VISION_H

#include "core/program.h"

/* Three levels with instance and group norms, for square images whose side is a multiple of 4. */
struct gm_program *vision_unet(uint64_t batch, uint64_t side);
/* With frozen batch norms. The side is a multiple of 32. */
struct gm_program *vision_resnet18(uint64_t batch, uint64_t side);
/* The gradient of a transposed convolution's weights, which an export writes as a matmul: a sum
   over all `pixels`, each of whose stages goes back through a rearrangement, one pixel at a time.
   Nothing before the sum is committed. `pixels` is a multiple of 512. */
struct gm_program *vision_rearranged_sum(uint64_t pixels);

#endif
