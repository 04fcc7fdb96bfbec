/* How a device likes its work cut. Tile sizes are constants in a kernel's text, given when it is
   built, so the host that counts the groups and the kernel must be told the same. */
#ifndef GM_BACKENDS_COMMON_TUNING_H
#define GM_BACKENDS_COMMON_TUNING_H

#include <stdint.h>

#include "kernels/tensor.h"

enum gm_tuning_kind {
    GM_TUNING_PLAIN,  /* no group kernels */
    GM_TUNING_GPU,    /* many items per group, tiles in local memory */
    GM_TUNING_VECTOR, /* a CPU behind OpenCL: one item computes a tile in vector registers */
};

/* Of GM_TUNING_VECTOR, register tiles: GM_VECTOR_WIDTH, GM_VECTOR_ROWS, GM_VECTOR_COUNT in the
 * kernels' text. */
struct gm_tuning_vector {
    uint32_t width; /* floats in a vector: 4, 8 or 16 */
    uint32_t rows;  /* of a tile, a multiple of 4 */
    uint32_t count; /* vectors across a tile */
};

enum { GM_TUNING_TILES = 3 };

/* The kernels of attention that make dimensions of a head, in the order of attention_dims. */
enum gm_tuning_attention {
    GM_TUNING_ATTENTION,
    GM_TUNING_ATTENTION_GRAD_Q,
    GM_TUNING_ATTENTION_GRAD_KV,
    GM_TUNING_ATTENTION_COUNT
};

/* Of GM_TUNING_GPU. Zeros: not measured. */
struct gm_tuning_gpu {
    /* How fast a device computes with tiles of 128, 64 and 32 rows and columns, in percent of the
       fastest. */
    uint32_t tile_rate[GM_TUNING_TILES];
    /* How many dimensions of a head with more than 64 a group makes, 64 or 128: fewer ask for half
       the registers, and for scores to be computed more often. */
    uint32_t attention_dims[GM_TUNING_ATTENTION_COUNT];
};

struct gm_kernel_set {
    bool has[GM_KERNEL_ALL_COUNT];
};

/* How a GPU multiplies the codes of int8/1. A device that has one of these has those before it. */
enum gm_int8_way {
    GM_INT8_FLOATS, /* in f32 */
    GM_INT8_DOTS,   /* by an instruction for four of them */
    GM_INT8_MMA,    /* on NVIDIA's tensor cores */
};

struct gm_tuning {
    enum gm_tuning_kind kind;
    uint32_t compute_units; /* to spread small outputs over */
    /* Which products its tensor cores add up to the bit: GM_TC_25 or GM_TC_24 (kernels/num/tc.h).
       0: none; both are then computed in whole numbers. Of GM_TUNING_GPU. */
    uint32_t tensor;
    enum gm_int8_way int8;
    uint32_t architecture;       /* It has the kernels whose row names this as `only`. */
    struct gm_kernel_set failed; /* the kernels that did not pass the start-up test */
    /* Tests and the tuner name a kernel that is taken wherever it fits, whatever it costs. */
    enum gm_kernel preferred;
    /* Under fast/1, products run as those of the tensor profile with this `tc`, unless it is 0,
       and matmuls go to the vendor's library, if there is one. */
    uint32_t rounds;
    bool library;
    /* Scratch memory for what is made in rounds or slices, wanted; 0: what the rules think fit. */
    uint64_t scratch_bytes;
    struct gm_tuning_vector vector;
    struct gm_tuning_gpu gpu;
};

static inline uint64_t gm_tuning_scratch_bytes(const struct gm_tuning *tuning)
{
    return tuning->scratch_bytes != 0 ? tuning->scratch_bytes : UINT64_C(256) << 20;
}

/* A backend's table of GPUs: `name` is how the device's begins. The last row's is "", which fits
   every device. */
struct gm_tuning_gpu_row {
    const char *name;
    struct gm_tuning_gpu gpu;
};

/* The first row that fits. */
struct gm_tuning_gpu gm_tuning_gpu_find(const struct gm_tuning_gpu_row *rows,
                                        const char *device_name);

#endif
