/* Tensors in host memory, drawn from a seed. */
#ifndef GM_CONFORMANCE_DRAW_H
#define GM_CONFORMANCE_DRAW_H

#include "foundations/tensors/tensor.h"

/* A stream of random numbers; begins at next = 0. */
struct gm_draw {
    uint64_t seed;
    uint64_t next;
};

uint32_t gm_draw_u32(struct gm_draw *draw);
/* In [low, high], both included. */
uint64_t gm_draw_range(struct gm_draw *draw, uint64_t low, uint64_t high);

/* How a tensor's elements are drawn. */
enum gm_fill {
    GM_FILL_NORMAL,   /* about 1 in size, any sign */
    GM_FILL_POSITIVE, /* in [0.25, 4) */
    GM_FILL_INDEX,    /* u32 below `limit` */
    GM_FILL_TARGET,   /* the same, some of them 0xffffffff */
    GM_FILL_SMALL_U32,
    GM_FILL_DISTINCT, /* all different and well apart, in random order: for maxima */
};

/* f32 takes every fill but those of whole numbers, which u32 takes. */
void gm_draw_fill(struct gm_draw *draw, struct gm_tensor *tensor, enum gm_fill fill,
                  uint64_t limit);
/* NaN, infinities, subnormals, huge and tiny values here and there among those of an f32 tensor. */
void gm_draw_spoil(struct gm_draw *draw, struct gm_tensor *tensor);

/* Zeroed. The caller frees `data` with gm_mem_free. */
enum gm_status gm_host_tensor_new(const struct gm_tensor_desc *desc, struct gm_tensor *out,
                                  struct gm_error *err) GM_MUST_USE;
/* Frees `count` tensors' data, which may be NULL, and forgets it. */
void gm_host_tensors_fini(struct gm_tensor *tensors, uint32_t count);

#endif
