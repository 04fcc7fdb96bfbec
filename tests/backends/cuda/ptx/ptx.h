/* A PTX interpreter, which replaces the compiled kernels of the fake CUDA driver. It follows
   NVIDIA's "Parallel Thread Execution ISA", and includes no header of our kernels. Any unknown
   construct ends the process when the text is loaded. Loaded code is never freed.

   tokens.c, names.c and parse.c read the text. grid.c runs it, one warp at a time. arithmetic.c,
   access.c, exchange.c and matrix.c each implement a family of instructions. module.c is the
   interface to the driver and the test. */
#ifndef GM_TESTS_CUDA_PTX_H
#define GM_TESTS_CUDA_PTX_H

#include <string.h>

#include "../fake/fake.h"
#include "usage.h"

enum { PTX_LANES = 32, PTX_VARIABLES_MAX = 32 };

#define PTX_ALL_LANES UINT32_MAX
#define PTX_NAN       0x7fffffffu /* the only NaN that arithmetic in f32 returns */
#define PTX_POISON    0xfefefefeu /* stands for an undefined value */

#define PTX_EACH_LANE(lane, mask)                                                                  \
    for (uint32_t rest_ = (mask), lane; rest_ != 0 && (lane = __builtin_ctz(rest_), true);         \
         rest_ &= rest_ - 1)

/* ---- registers ---- */

/* Every operand is a row of the warp's register file, with 32 bits for each lane. That includes
   predicates, immediates and parameters. A wide operand has its upper 32 bits in the next row. */
struct ptx_operand {
    uint32_t row;
    int32_t offset_bytes; /* the constant offset, if the operand is an address */
    bool wide;
};

/* The first rows of the register file hold special registers, and then the kernel's parameters with
   two rows each. */
enum {
    PTX_ROW_TID,
    PTX_ROW_LANEID,
    PTX_ROW_NTID,
    PTX_ROW_CTAID_X,
    PTX_ROW_CTAID_Y,
    PTX_ROW_NCTAID_X,
    PTX_ROW_NCTAID_Y,
    PTX_ROW_PARAMS
};

struct ptx_immediate {
    uint32_t row;
    uint64_t value;
};

/* ---- memory ---- */

/* A generic address is the address within a state space, with the space in its two top bits. */
enum ptx_space { PTX_GLOBAL, PTX_SHARED, PTX_LOCAL, PTX_CONST, PTX_GENERIC };
#define PTX_SPACE_BASE(space) ((uint64_t)(space) << 62)

struct ptx_variable {
    enum ptx_space space;
    uint32_t address;
    uint32_t size_bytes; /* 0: dynamic shared memory, whose size the launch gives */
    uint8_t *data;       /* local memory has a copy for each thread */
};

/* A range of generic addresses that lies within one variable or allocation. */
struct ptx_window {
    uint64_t address, size_bytes;
    uint8_t *data;
    uint32_t thread_stride_bytes;
    uint32_t launch; /* The window is valid only during the launch with this number. */
};

/* ---- code ---- */

enum ptx_flow {
    PTX_NEXT,
    PTX_BRANCH,
    PTX_EXIT,
    PTX_SYNC_MEMBERS, /* waits for the lanes that the last operand names */
    PTX_SYNC_WARP,
    PTX_SYNC_BLOCK,
};

struct ptx_warp;
struct ptx_instruction;
typedef void ptx_execute(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask);

enum { PTX_OPERANDS_MIN = 5 };

struct ptx_instruction {
    ptx_execute *execute;
    /* The operands are in source order, with vectors flattened, and padded to PTX_OPERANDS_MIN. */
    struct ptx_operand *operands;
    uint32_t operand_count;
    enum ptx_flow flow;
    uint32_t guard_row, target;
    bool guarded, guard_negated, reached;
    uint32_t cost; /* roughly the interpreter's time, where an addition takes 1 */
    int variant;   /* Each instruction family gives this its own meaning. */
    enum ptx_space space;
    uint32_t element_bytes;
    uint32_t line;
    const char *opcode;
    struct ptx_window window; /* caches the memory range of the last access */
};

struct ptx_kernel {
    struct fake_kernel base;
    struct ptx_usage usage;
    const char *path;
    size_t param_bytes[FAKE_PARAMS_MAX];
    uint8_t *structure; /* the memory of the one parameter that may be a structure */
    struct ptx_instruction *code;
    struct ptx_immediate *immediates;
    struct ptx_variable variables[PTX_VARIABLES_MAX];
    uint32_t code_count, immediate_count, variable_count, row_count;
};

/* Calls `found` with each kernel of the file. */
void ptx_file_parse(const char *path, void (*found)(struct ptx_kernel *kernel));

/* Each decoder completes an instruction whose operands are already parsed, or returns false if it
   does not know the opcode. */
bool ptx_arithmetic_decode(struct ptx_instruction *in, const char *opcode);
bool ptx_access_decode(struct ptx_instruction *in, const char *opcode);
bool ptx_exchange_decode(struct ptx_instruction *in, const char *opcode);
bool ptx_matrix_decode(struct ptx_instruction *in, const char *opcode);

/* A row of a family's table of instructions. The table ends with a row without an opcode. */
struct ptx_form {
    const char *opcode;
    ptx_execute *execute;
    enum ptx_flow flow;
    int variant;
    enum ptx_space space;
    uint32_t cost;
};

static inline bool ptx_form_apply(struct ptx_instruction *in, const char *opcode,
                                  const struct ptx_form *form)
{
    while (form->opcode != NULL && strcmp(form->opcode, opcode) != 0)
        form++;
    in->execute = form->execute;
    in->flow = form->flow;
    in->variant = form->variant;
    in->space = form->space;
    in->cost = form->cost;
    return form->opcode != NULL;
}

/* ---- execution ---- */

struct ptx_launch {
    struct ptx_kernel *kernel;
    void *const *params;
    struct fake_dim grid;
    uint32_t thread_count, shared_bytes, number;
    uint64_t cost;
};

/* A cp.async that has not been awaited. */
struct ptx_copy {
    uint32_t lane, group, size_bytes;
    uint8_t *target, data[16];
};

struct ptx_warp {
    struct ptx_launch *launch;
    uint32_t (*rows)[PTX_LANES];
    uint32_t index;
    uint32_t live; /* the lanes that have not exited */
    uint32_t pcs[PTX_LANES];
    struct ptx_copy *copies;
    uint32_t copy_count, committed_groups[PTX_LANES];
};

void ptx_grid_run(struct ptx_launch *launch);
[[noreturn]] void ptx_fault(const struct ptx_warp *warp, const struct ptx_instruction *in,
                            const char *what);

/* Sets the lanes of `mask` in a row. */
void ptx_row_write(uint32_t *restrict row, const uint32_t *restrict values, uint32_t mask);
/* Returns the mask of the lanes in which the predicate `row` is true. */
uint32_t ptx_row_mask(const uint32_t *row);

/* Translates an address in the instruction's state space to a host pointer. An access that is
   misaligned, or not within one variable or allocation, is a fault. */
uint8_t *ptx_memory_at(struct ptx_warp *warp, struct ptx_instruction *in, uint64_t address,
                       uint32_t size_bytes, uint32_t lane);

static inline uint32_t *ptx_row(const struct ptx_warp *warp, const struct ptx_instruction *in,
                                uint32_t operand)
{
    return warp->rows[in->operands[operand].row];
}

/* Returns the operand's value in one lane, plus its address offset. */
static inline uint64_t ptx_value(const struct ptx_warp *warp, struct ptx_operand operand,
                                 uint32_t lane)
{
    const uint32_t low = warp->rows[operand.row][lane];
    if (!operand.wide)
        return low + (uint32_t)operand.offset_bytes;
    return ((uint64_t)warp->rows[operand.row + 1][lane] << 32 | low) + operand.offset_bytes;
}

static inline float ptx_float(uint32_t bits)
{
    float x;
    memcpy(&x, &bits, sizeof x);
    return x;
}

/* Returns the bits of an f32 result, with every NaN replaced by PTX_NAN. */
static inline uint32_t ptx_float_bits(float x)
{
    uint32_t bits;
    memcpy(&bits, &x, sizeof bits);
    return (bits & 0x7fffffff) > 0x7f800000 ? PTX_NAN : bits;
}

/* ---- helpers ---- */

/* If `*text` begins with `prefix`, skips it and returns true. */
static inline bool ptx_prefix_skip(const char **text, const char *prefix)
{
    const bool found = strncmp(*text, prefix, strlen(prefix)) == 0;
    *text += found ? strlen(prefix) : 0;
    return found;
}

/* The size of a type such as ".u32", or 0 if it is none. */
uint32_t ptx_type_bytes(const char *type);

/* Allocates a zeroed array, or ends the process. */
void *ptx_new(size_t count, size_t item_bytes);
/* Makes room for one more item in an array that began as NULL. */
void *ptx_grow(void *items, size_t count, size_t item_bytes);
#define PTX_APPEND(items, count, ...)                                                              \
    ((items) = ptx_grow(items, count, sizeof *(items)), (items)[(count)++] = (__VA_ARGS__))

#endif
