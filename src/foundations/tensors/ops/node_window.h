/* The geometry of a node that convolves or pools images with the channels last. */
#ifndef GM_TENSORS_OPS_NODE_WINDOW_H
#define GM_TENSORS_OPS_NODE_WINDOW_H

#include "foundations/tensors/program.h"
#include "kernels/num/window.h"

/* These are the attributes. Pooling has its kernel where a convolution has its dilation. */
enum {
    GM_WINDOW_STRIDES = 0,
    GM_WINDOW_PADS = 2,
    GM_WINDOW_DILATIONS = 4,
    GM_WINDOW_KERNEL = 4,
    GM_WINDOW_GROUPS = 6,
};

/* Whether the operation is one of the three passes of a convolution with the channels last. */
bool gm_op_convolves(enum gm_op op);

/* `first` and `second` are the node's first two inputs, of which max_pool has only one. Pooling has
   a group for each channel. */
struct gm_window gm_node_window(const struct gm_node *node, const struct gm_tensor_desc *first,
                                const struct gm_tensor_desc *second,
                                const struct gm_tensor_desc *output);

/* Whether the node is a convolution with several groups of one input channel each. Tensor cores
   could not help with it, so it is f32 under every profile. */
bool gm_node_is_depthwise(const struct gm_node *node, const struct gm_tensor_desc *values);
/* Whether a convolution's windows have at most one segment of int8 blocks each, and so few in all
   that kernels can count them in 32 bits. */
bool gm_node_window_fits_int8(const struct gm_node *node, const struct gm_tensor_desc *values);

#endif
