#include "training/conformance/edges.h"

#define COUNT(table) (sizeof(table) / sizeof *(table))

/* m, n, k, batch */
static const uint64_t MATMULS[][4] = {
    {1, 1, 1, 0},        {1, 1, 3000, 0},     {1, 257, 1025, 0}, {257, 1, 1023, 0},
    {16, 16, 7, 0},      {17, 15, 1024, 0},   {31, 33, 1, 0},    {32, 32, 2048, 0},
    {63, 65, 1023, 0},   {64, 64, 1024, 0},   {65, 63, 1025, 0}, {127, 129, 7, 0},
    {128, 128, 1024, 0}, {129, 127, 1025, 0}, {255, 257, 7, 0},  {256, 256, 64, 0},
    {257, 255, 33, 0},   {4099, 3, 7, 0},     {3, 4099, 65, 0},  {9, 5, 4097, 0},
    {70, 130, 3000, 0},  {1, 4097, 1, 0},     {17, 19, 1025, 3}, {64, 64, 64, 7},
    {1, 1, 1, 5},        {65, 33, 7, 13},     {128, 16, 129, 2}, {5, 7, 2048, 33},
};

/* batch, T, heads, kv heads, head dimension. The longest stands where a short run from seed 0 or
   1000 passes it once: it takes as long as all others. */
static const uint64_t ATTENTIONS[][5] = {
    {1, 1, 1, 1, 1},     {2, 7, 3, 1, 63},    {1, 17, 2, 2, 64},  {1, 33, 2, 1, 65},
    {1, 65, 4, 2, 80},   {1, 129, 2, 2, 128}, {1, 64, 1, 1, 200}, {2, 31, 6, 3, 5},
    {1, 257, 2, 1, 16},  {1, 1025, 1, 1, 3},  {1, 4099, 1, 1, 2}, {1, 127, 1, 1, 96},
    {1, 2, 12, 12, 64},  {1, 128, 1, 1, 1},   {1, 63, 8, 1, 33},  {1, 255, 1, 1, 64},
    {5, 1, 2, 1, 257},   {1, 1024, 1, 1, 2},  {3, 16, 2, 2, 32},  {2, 100, 2, 1, 7},
    {1, 1030, 2, 1, 32},
};

/* n, c, h, w, o, kh, kw, strides, pads */
static const uint64_t CONVS[][11] = {
    {1, 1, 1, 1, 1, 1, 1, 1, 1, 0, 0},     {2, 3, 8, 8, 16, 3, 3, 1, 1, 1, 1},
    {1, 16, 17, 15, 33, 3, 3, 2, 2, 1, 1}, {2, 64, 9, 9, 64, 3, 3, 1, 1, 1, 1},
    {1, 128, 7, 7, 65, 3, 3, 1, 1, 1, 1},  {1, 3, 32, 32, 8, 5, 5, 1, 1, 2, 2},
    {1, 3, 33, 31, 7, 7, 7, 2, 2, 3, 3},   {3, 8, 6, 7, 9, 1, 1, 1, 1, 0, 0},
    {2, 5, 12, 9, 4, 4, 2, 3, 1, 0, 2},    {1, 2, 5, 5, 3, 5, 5, 1, 1, 0, 0},
    {1, 1, 65, 130, 1, 3, 3, 1, 1, 1, 1},  {20, 1, 28, 28, 6, 5, 5, 1, 1, 0, 0},
    {1, 1100, 2, 2, 3, 1, 1, 1, 1, 0, 0},  {1, 2, 4, 4, 2, 1, 2, 1, 1, 2, 2},
    {1, 2, 16, 16, 17, 2, 2, 2, 2, 0, 0},  {7, 1, 3, 64, 2, 3, 1, 1, 3, 1, 0},
    {1, 4, 31, 33, 130, 3, 3, 1, 1, 1, 1}, {33, 2, 2, 2, 2, 2, 2, 1, 1, 1, 1},
};

struct gm_edge_matmul gm_edge_matmul(uint64_t seed)
{
    const uint64_t *e = MATMULS[seed % COUNT(MATMULS)];
    uint64_t turn = seed + seed / COUNT(MATMULS); /* another turn of every shape, next time round */
    return (struct gm_edge_matmul){.m = e[0],
                                   .n = e[1],
                                   .k = e[2],
                                   .batch = e[3],
                                   .trans_a = turn % 2 != 0,
                                   .trans_b = turn / 2 % 2 != 0,
                                   .bias = turn % 3 == 0};
}

struct gm_edge_attention gm_edge_attention(uint64_t seed)
{
    const uint64_t *e = ATTENTIONS[seed % COUNT(ATTENTIONS)];
    return (struct gm_edge_attention){.batch = e[0],
                                      .t_count = e[1],
                                      .heads = e[2],
                                      .kv_heads = e[3],
                                      .head_dim = e[4],
                                      .causal = (seed + seed / COUNT(ATTENTIONS)) % 2 == 0};
}

struct gm_edge_conv gm_edge_conv(uint64_t seed)
{
    const uint64_t *e = CONVS[seed % COUNT(CONVS)];
    return (struct gm_edge_conv){e[0], e[1], e[2], e[3], e[4], e[5], e[6], e[7], e[8], e[9], e[10]};
}
