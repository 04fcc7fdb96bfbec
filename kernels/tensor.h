/* The names of all kernels, and what a row of tensor.def says of one. The host's C and the device's
   C++ both read this file. */
#ifndef GM_KERNELS_TENSOR_H
#define GM_KERNELS_TENSOR_H

/* Those of kernels.def run everywhere, those of groups.def on GPUs, those of tensor.def by CUDA,
   and those of vector.def on CPUs behind OpenCL. */
enum gm_kernel {
#define GM_KERNEL_ROW(name, ...) GM_KERNEL_##name,
#include "kernels/kernels.def"
#undef GM_KERNEL_ROW
    GM_KERNEL_COUNT,
    GM_KERNEL_BEFORE_GROUPS = GM_KERNEL_COUNT - 1,
#define GM_GROUP_ROW(name, ...) GM_KERNEL_##name,
#include "kernels/groups.def"
#include "kernels/tensor.def"
    GM_KERNEL_library_matmul, /* stands for a call of cuBLASLt or CLBlast */
#include "kernels/vector.def"
#undef GM_GROUP_ROW
    GM_KERNEL_ALL_COUNT,
    GM_KERNEL_TENSOR_FIRST = GM_KERNEL_tensor_operand,
    GM_KERNEL_TENSOR_END = GM_KERNEL_library_matmul,
};

enum { GM_FOR_BF16 = 1, GM_FOR_INT8 = 2 };

/* Kernels of one role take the same struct of arguments.def, and can stand in for each other. */
enum gm_kernel_role {
    GM_ROLE_NONE, /* The kernel has a list of parameters of its own. */
    GM_ROLE_MATMUL,
    GM_ROLE_INT8_MATMUL,
    GM_ROLE_THIN_MATMUL,
    GM_ROLE_ATTENTION,
    GM_ROLE_GRAD_Q,
    GM_ROLE_GRAD_KV,
    GM_ROLE_NORM,
};

enum {
    /* These are the layouts that a matmul reads, besides operands with K along their rows. */
    GM_CAN_TURN = 1,  /* transposed operands */
    GM_CAN_SPLIT = 2, /* split-K and a convolution's indirect operand, in int8 */
    /* These are the fields of struct gm_epilogue that a kernel honours. */
    GM_CAN_ADD = 4,
    GM_CAN_COPY = 8,
    GM_CAN_PAD = 16, /* The copy's rows may need padding. */
    GM_CAN_HASH = 32,
    /* The total of a matmul's segments of K stays in registers, and not in y. */
    GM_CAN_TOTAL = 64,
};

struct gm_kernel_row {
    unsigned threads;  /* of a block; 0 for a plain kernel, which takes blocks of any size */
    unsigned profiles; /* GM_FOR_BF16, GM_FOR_INT8 or both */
    unsigned only;     /* the one architecture that it is for, such as 90 for sm_90a, or 0 */
    enum gm_kernel_role role;
    /* A block computes a tile of so many results. Attention's rows are queries or keys, and its
       columns are dimensions of a head. */
    unsigned rows, cols;
    /* Attention takes heads of up to `dims` dimensions. Each tile has `passes` blocks, such as one
       for dk and one for dv, and all blocks together multiply `products` times as much as
       q . k^T. */
    unsigned dims, passes, products;
    unsigned stages;       /* of its pipeline in shared memory */
    unsigned shared_bytes; /* of dynamic shared memory; 0 if it declares what it needs */
    unsigned can;
    double rate; /* its speed beside other kernels of its role, as bench_tune measures it */
    /* The kernel that does its work if it fails the start-up test, or 0 for the portable ones. */
    enum gm_kernel fallback;
};

/* These are the bits of a matmul's `flags`, unless it is in int8 (kernels/num/int8.h). */
enum {
    GM_MATMUL_ONE_LEFT = 1,     /* The whole batch shares one matrix a. */
    GM_MATMUL_TURNED_LEFT = 2,  /* a is stored as (k, m) */
    GM_MATMUL_TURNED_RIGHT = 4, /* b is stored as (k, n) */
};

#endif
