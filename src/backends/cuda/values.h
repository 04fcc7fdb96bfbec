/* How fast/1 keeps the values of a program, and where.

   Between operations that know it a value is bf16, in rows of whole eights of elements, +0 behind
   the last: half the bytes to write and to read, and products take it as it lies. All others are
   f32, and products read a copy of that kind. Slices of columns that attention reads, and what its
   gradient writes to be joined, are no tensors of their own but columns of the whole. The gradient
   of a norm that is only there to be added to what came before is added by who computes it.

   So sizes and lifetimes are not the plan's, and every value that is neither input nor output of
   the program finds a place anew. */
#ifndef GM_CUDA_VALUES_H
#define GM_CUDA_VALUES_H

#include "backends/common/steps.h"
#include "backends/cuda/device.h"

struct gm_cuda_value {
    bool half;          /* bf16 */
    bool copied;        /* f32, and products read a copy in bf16, */
    uint32_t copy_node; /* made by the operation that writes it, or before the first to need it */
    gm_value in;        /* whose rows hold it, from `column` on: mostly its own */
    uint64_t column;
    uint64_t rows;         /* that there is room for */
    uint64_t offset_bytes; /* in the arena */
    uint64_t copy_offset_bytes;
};

/* Which tensors of an operation are in bf16, bits by their places. */
struct gm_cuda_halves {
    uint8_t inputs, outputs;
};

struct gm_cuda_node {
    struct gm_cuda_halves halves; /* none: it runs as under exact-f32/1 */
    bool done;       /* it has nothing to do: others left its result where it belongs */
    bool reads_copy; /* of its first input */
    gm_value sum;    /* added to its first output; GM_VALUE_NONE: nothing */
};

struct gm_cuda_values {
    const struct gm_plan *plan; /* NULL: there are none, the plan's places hold */
    struct gm_cuda_value *values;
    struct gm_cuda_node *nodes;
    uint64_t arena_bytes;
};

/* For steps with products by the library. Free with gm_cuda_values_fini, after failure too. */
enum gm_status gm_cuda_values_init(struct gm_cuda_values *values,
                                   const struct gm_cuda_device *device,
                                   const struct gm_steps *steps, struct gm_error *err) GM_MUST_USE;
void gm_cuda_values_fini(struct gm_cuda_values *values);

static inline uint64_t gm_cuda_eights(uint64_t count)
{
    return (count + 7) / 8 * 8;
}

static inline bool gm_cuda_runs_halves(const struct gm_cuda_values *values, uint32_t node)
{
    const struct gm_cuda_node *at = values->plan == NULL ? NULL : &values->nodes[node];
    return at != NULL && (at->halves.inputs | at->halves.outputs) != 0;
}

/* Elements from one row of a value to the next. */
uint64_t gm_cuda_value_step(const struct gm_cuda_values *values, gm_value value);

/* ---- halves.def (halves.c) ---- */

enum gm_cuda_half_kind { GM_CUDA_HALF_PLAIN, GM_CUDA_HALF_ROWS, GM_CUDA_HALF_ADDS };

struct gm_cuda_half_kernel {
    enum gm_kernel exact;
    enum gm_cuda_special special;
    struct gm_cuda_halves halves;
    enum gm_cuda_half_kind kind;
};

/* NULL: the kernel has none for bf16. */
const struct gm_cuda_half_kernel *gm_cuda_half_kernel_find(enum gm_kernel exact);
/* Decides `half`, `in` and `column` of every value, and all but reads_copy of every node. */
enum gm_status gm_cuda_halves_find(struct gm_cuda_values *values,
                                   const struct gm_cuda_device *device,
                                   const struct gm_steps *steps) GM_MUST_USE;

/* A product that the library computes: one whose right factor is f32. */
bool gm_cuda_is_product(const struct gm_program *program, const struct gm_node *node);

#endif
