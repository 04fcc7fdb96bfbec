/* The fake CUDA driver's matrix instructions. Operands are words that hold two bf16 or four int8,
   the first in the low bits. These functions are compiled separately from the kernels, and so
   without a sanitizer. */
#ifndef GM_TESTS_CUDA_TENSOR_CORES_H
#define GM_TESTS_CUDA_TENSOR_CORES_H

/* The registers that one lane gives to mma. The result replaces the accumulator. */
struct fake_fragments {
    unsigned a[4];
    unsigned b[2];
    union {
        float c[4];
        unsigned c_int[4];
    };
};

/* mma.m16n8k16 in bf16 and mma.m16n8k32 in int8, on the fake_fragments of a warp's 32 lanes. */
void fake_mma(void *lanes);
void fake_mma_int8(void *lanes);

/* The operands that one thread needs for its results of a wgmma.m64n192k16: 2 rows of a and 48
   columns of b. */
struct fake_operands {
    unsigned a[2][8], b[48][8];
};

void fake_wgmma(const struct fake_operands *x, float c[24][4]);

#endif
