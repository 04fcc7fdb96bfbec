/* Shapes that kernels treat specially, where several sizes matter together: on both sides of tiles
   (16 to 256), of segments of 1024 and of blocks of 4096, and single rows and columns. A seed names
   one; any 28 seeds in a row hold all of them. */
#ifndef GM_CONFORMANCE_EDGES_H
#define GM_CONFORMANCE_EDGES_H

#include <stdbool.h>
#include <stdint.h>

struct gm_edge_matmul {
    uint64_t m, n, k;
    uint64_t batch; /* 0: not batched */
    bool trans_a, trans_b, bias;
};

struct gm_edge_attention {
    uint64_t batch, t_count, heads, kv_heads, head_dim;
    bool causal;
};

/* x (n, c, h, w), w (o, c, kh, kw). */
struct gm_edge_conv {
    uint64_t n, c, h, w, o, kh, kw, stride_h, stride_w, pad_h, pad_w;
};

struct gm_edge_matmul gm_edge_matmul(uint64_t seed);
struct gm_edge_attention gm_edge_attention(uint64_t seed);
struct gm_edge_conv gm_edge_conv(uint64_t seed);

#endif
