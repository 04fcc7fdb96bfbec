/* A small ResNet as gradmill.export has written it. It has a stem with pooling, a bottleneck block
   with a strided shortcut, and a block with a depthwise convolution. One batch norm learns its
   statistics, and the others are frozen. tests/backends/cuda/resnet.py makes the graph. */
#ifndef GM_CONFORMANCE_RESNET_RESNET_H
#define GM_CONFORMANCE_RESNET_RESNET_H

#include "foundations/tensors/program.h"

#define GM_RESNET_NAME "resnet" /* `selftest --only` takes this name. */
enum { GM_RESNET_CLASSES = 10 };

extern const char gm_resnet_graph[];

/* Builds the gradient program for so many images. The caller frees it. */
enum gm_status gm_resnet_program(uint64_t samples, struct gm_program **out,
                                 struct gm_error *err) GM_MUST_USE;

#endif
