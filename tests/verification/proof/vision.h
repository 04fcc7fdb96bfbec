/* These functions build the gradient programs of convolutional models, from the operations that an
   export from PyTorch gives. Only their shapes are realistic, not the values that they compute. */
#ifndef GM_TESTS_PROOF_VISION_H
#define GM_TESTS_PROOF_VISION_H

#include "foundations/tensors/program.h"

/* Builds a UNet of three levels with instance and group norms. The images are square, and `side`
   must be a multiple of 4. */
struct gm_program *vision_unet(uint64_t batch, uint64_t side);
/* Builds a ResNet-18 with frozen batch norms. `side` must be a multiple of 32. */
struct gm_program *vision_resnet18(uint64_t batch, uint64_t side);
/* Builds a sum whose audit is very slow to plan: the gradient of a transposed convolution's
   weights, which an export writes as a matmul over all `pixels`. No value before the sum is hashed,
   so each stage must be traced back through a rearrangement, one pixel at a time. `pixels` must be
   a multiple of 512. */
struct gm_program *vision_rearranged_sum(uint64_t pixels);

#endif
