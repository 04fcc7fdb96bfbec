/* The stages of gm_k_tensor_map (tensor_map.cu), which the host that chains them names as well. */
#ifndef GM_CUDA_TENSOR_MAP_H
#define GM_CUDA_TENSOR_MAP_H

enum { GM_TM_STAGES = 4, GM_TM_STAGE_BITS = 8, GM_TM_GROUP_WORDS = 512, GM_TM_SUMS_COLS = 32 };

/* What a stage makes of the value so far, v, and of its own tensor, w. */
enum gm_tm_stage {
    GM_TM_NONE,
    GM_TM_COPY,
    GM_TM_SCALE,
    GM_TM_GELU,
    GM_TM_GELU_TANH,
    GM_TM_SILU,
    GM_TM_ADD, /* this one and all below read w */
    GM_TM_MUL,
    GM_TM_GELU_GRAD, /* of gradients, w is x and v is dy */
    GM_TM_GELU_TANH_GRAD,
    GM_TM_SILU_GRAD,
    /* These two stand alone, and the tensors of all four stages are theirs: target, m, l, dloss. */
    GM_TM_CROSS_ENTROPY_GRAD,
    GM_TM_TOKEN_LOSSES_GRAD,
    /* So does this, with cosines and sines. Their rows are counted in the bits of the other stages.
       The bits of its factor are the sign of the angle, and the size of a head. */
    GM_TM_ROPE,
};

#endif
