/* This header encodes the operations ("stages") of the fused elementwise kernels in tensor_map.cu
   (prefix gm_tm_, for tensor map). The kernels interpret a list of stages, so fusion needs no
   compiler at run time. The header is plain C, because the host builds those lists
   (src/backends/cuda/fuse/fuse_chain.c). */
#ifndef GM_CUDA_TENSOR_MAP_H
#define GM_CUDA_TENSOR_MAP_H

/* The argument `stages` holds up to four stages of 8 bits, the first in its lowest bits. A thread
   block of gm_k_tensor_map covers 512 pairs of elements, and one of gm_k_tensor_map_sums covers 32
   columns. */
enum { GM_TM_STAGES = 4, GM_TM_STAGE_BITS = 8, GM_TM_GROUP_WORDS = 512, GM_TM_SUMS_COLS = 32 };

/* A branch is a further stage on a list's result, with outputs of its own. gm_k_tensor_map_sums has
   this many, so that a batch norm's gradient reads its tensors only once. */
enum { GM_TM_BRANCHES = 2 };

/* A stage replaces the running value v, and may read a tensor w of its own. The host tests ranges
   of these constants, so their order matters. */
enum gm_tm_stage {
    GM_TM_NONE,
    GM_TM_COPY,
    GM_TM_SCALE, /* This stage multiplies by the argument `factor`. */
    GM_TM_RELU,
    GM_TM_GELU,
    GM_TM_GELU_TANH,
    GM_TM_SILU,
    /* The stages from here on read w. */
    GM_TM_ADD,
    GM_TM_MUL,
    GM_TM_SUB,
    GM_TM_SUB_FROM, /* w - v */
    GM_TM_DIV,
    GM_TM_COMPARE, /* The bits of `factor` are the outcomes that give 1. */
    GM_TM_REPEAT,  /* This stage takes w, and begins a list that has no input. */
    /* For an activation's gradient, w is the activation's input and v is dy. */
    GM_TM_RELU_GRAD,
    GM_TM_GELU_GRAD,
    GM_TM_GELU_TANH_GRAD,
    GM_TM_SILU_GRAD,
    /* A loss gradient must be the only stage, and v is a logit. The tensors w0 to w3 are the
       targets, the rows' maxima, their softmax denominators, and dloss. */
    GM_TM_CROSS_ENTROPY_GRAD,
    GM_TM_TOKEN_LOSSES_GRAD,
    /* RoPE must be the only stage too, with the cosines in w0 and the sines in w1. The upper 24
       bits of `stages` count these tables' rows. The sign bit of `factor` selects the inverse
       rotation, and its other bits hold the head dimension as an integer. */
    GM_TM_ROPE,
};

/* The upper bits of a stage say how its w is broadcast. */
enum {
    GM_TM_KIND = 31,       /* These bits hold the enum gm_tm_stage. */
    GM_TM_ONE_COLUMN = 32, /* w has one element for each row. */
    GM_TM_ONE_ROW = 64,
    GM_TM_FEWER_ROWS = 128, /* A row of w serves as many rows as the bits of `factor` say. */
};

#endif
