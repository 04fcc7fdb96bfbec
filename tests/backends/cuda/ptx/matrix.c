/* ldmatrix, mma and wgmma. The layouts are the formulas of the PTX ISA, in the sections that are
   named below. The ISA leaves open how tensor cores round, which tensor_core_model.h supplies. */
#include "../fake/tensor_core_model.h"
#include "ptx.h"

enum { M = 16, N = FAKE_COLUMNS, K_BF16 = FAKE_TERMS, K_INT8 = 32, WGMMA_N = 192 };
enum { LDMATRIX_COST = 20, MMA_COST = 200 };
enum { PLAIN, TRANSPOSED };

/* ---- fragments: where element i of a lane lies in its matrix ---- */

struct cell {
    uint32_t row, column;
};

/* `group` is the ISA's groupID, lane / 4, and `thread` its threadID_in_group, lane % 4. */
typedef struct cell layout(uint32_t group, uint32_t thread, uint32_t i);

/* "Matrix Fragments for mma.m16n8k16 with floating point type" */
static struct cell a_bf16(uint32_t group, uint32_t thread, uint32_t i)
{
    return (struct cell){i < 2 || (4 <= i && i < 6) ? group : group + 8,
                         thread * 2 + (i & 1) + (i < 4 ? 0 : 8)};
}

static struct cell b_bf16(uint32_t group, uint32_t thread, uint32_t i)
{
    return (struct cell){thread * 2 + (i & 1) + (i < 2 ? 0 : 8), group};
}

/* "Matrix Fragments for mma.m16n8k32". Those of mma.m8n8k16 are the first four elements. */
static struct cell a_int8(uint32_t group, uint32_t thread, uint32_t i)
{
    return (struct cell){i < 4 || (8 <= i && i < 12) ? group : group + 8,
                         thread * 4 + (i & 3) + (i < 8 ? 0 : 16)};
}

static struct cell b_int8(uint32_t group, uint32_t thread, uint32_t i)
{
    return (struct cell){thread * 4 + (i & 3) + (i < 4 ? 0 : 16), group};
}

/* The accumulator's layout is the same for all three mma shapes. mma.m8n8k16 has only its first two
   elements. */
static struct cell accumulator(uint32_t group, uint32_t thread, uint32_t i)
{
    return (struct cell){i < 2 ? group : group + 8, thread * 2 + (i & 1)};
}

/* A matrix holds the raw bits of each element. */
typedef uint32_t matrix[K_INT8][K_INT8];

/* Unpacks `count` registers, from operand `first` on, into a matrix. Each register's elements start
   at its low bits. */
static inline void fragments_read(const struct ptx_warp *warp, const struct ptx_instruction *in,
                                  uint32_t first, uint32_t count, uint32_t element_bits,
                                  layout *cell_of, matrix out)
{
    const uint32_t per_register = 32 / element_bits, mask = UINT32_MAX >> (32 - element_bits);
    for (uint32_t i = 0; i < count * per_register; i++) {
        const uint32_t *row = ptx_row(warp, in, first + i / per_register);
        for (uint32_t lane = 0; lane < PTX_LANES; lane++) {
            const struct cell cell = cell_of(lane / 4, lane % 4, i);
            out[cell.row][cell.column] = row[lane] >> i % per_register * element_bits & mask;
        }
    }
}

static void accumulator_write(struct ptx_warp *warp, const struct ptx_instruction *in,
                              uint32_t first, uint32_t count, matrix d)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t *row = ptx_row(warp, in, first + i);
        for (uint32_t lane = 0; lane < PTX_LANES; lane++) {
            const struct cell cell = accumulator(lane / 4, lane % 4, i);
            row[lane] = d[cell.row][cell.column];
        }
    }
}

/* ---- mma d, a, b, c ---- */

static void bf16_multiply_add(matrix a, matrix b, matrix c)
{
    struct fake_columns columns;
    for (int k = 0; k < K_BF16; k++) {
        for (int n = 0; n < N; n++)
            fake_columns_set(&columns, k, n, ptx_float(b[k][n] << 16));
    }
    for (int m = 0; m < M; m++) {
        float terms[K_BF16], sums[N];
        for (int k = 0; k < K_BF16; k++)
            terms[k] = ptx_float(a[m][k] << 16);
        memcpy(sums, c[m], sizeof sums);
        fake_tensor_core_row(fake_tensor_core_of(fake.capability), terms, &columns, sums);
        for (int n = 0; n < N; n++)
            c[m][n] = ptx_float_bits(sums[n]);
    }
}

static void mma_bf16(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    matrix a, b, c;
    (void)mask;
    fragments_read(warp, in, 4, 4, 16, a_bf16, a);
    fragments_read(warp, in, 8, 2, 16, b_bf16, b);
    fragments_read(warp, in, 10, 4, 32, accumulator, c);
    bf16_multiply_add(a, b, c);
    accumulator_write(warp, in, 0, 4, c);
}

/* The variant is the number of rows: 16 for m16n8k32, and 8 for Turing's m8n8k16. */
static void mma_int8(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    const uint32_t rows = in->variant, terms = 2 * rows;
    const uint32_t a_count = rows * terms / (4 * PTX_LANES), b_count = terms * N / (4 * PTX_LANES);
    const uint32_t c_count = rows * N / PTX_LANES;
    matrix a, b, c;
    (void)mask;
    fragments_read(warp, in, c_count, a_count, 8, a_int8, a);
    fragments_read(warp, in, c_count + a_count, b_count, 8, b_int8, b);
    fragments_read(warp, in, c_count + a_count + b_count, c_count, 32, accumulator, c);
    for (uint32_t k = 0; k < terms; k++) {
        for (uint32_t m = 0; m < rows; m++) {
            for (uint32_t n = 0; n < N; n++)
                c[m][n] += (uint32_t)((int8_t)a[m][k] * (int8_t)b[k][n]);
        }
    }
    accumulator_write(warp, in, 0, c_count, c);
}

/* ---- ldmatrix ---- */

/* Lanes 8j to 8j + 7 give the addresses of the rows of matrix j. Each group of four lanes gets one
   row of it in register j, or one column with .trans. */
static void ldmatrix(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    const uint32_t count = in->operand_count - 1;
    uint16_t x[4][8][8];
    (void)mask;
    for (uint32_t lane = 0; lane < 8 * count; lane++) {
        const uint64_t address = ptx_value(warp, in->operands[count], lane);
        memcpy(x[lane / 8][lane % 8], ptx_memory_at(warp, in, address, 16, lane), 16);
    }
    for (uint32_t j = 0; j < count; j++) {
        uint32_t *row = ptx_row(warp, in, j);
        for (uint32_t lane = 0; lane < PTX_LANES; lane++) {
            const uint32_t group = lane / 4, first = lane % 4 * 2;
            row[lane] = in->variant == TRANSPOSED
                            ? (uint32_t)x[j][first + 1][group] << 16 | x[j][first][group]
                            : (uint32_t)x[j][group][first + 1] << 16 | x[j][group][first];
        }
    }
}

/* ---- wgmma ---- */

/* Reads a row of A or a column of B. By "Matrix Descriptor Format", bits 0 to 13 hold the start and
   bits 32 to 45 the stride SBO, both in units of 16 bytes. Bits 49 to 51 hold the base offset, and
   bits 62 and 63 the swizzle, where 1 means 128 bytes. The canonical K-major layout is then
   ((8,m),(T,2k)):((8T,SBO),(1,T)) under Swizzle<3,4,3>, where T elements are 16 bytes. */
static void terms_read(struct ptx_warp *warp, struct ptx_instruction *in, uint64_t descriptor,
                       uint32_t index, uint16_t terms[K_BF16])
{
    const uint32_t start = descriptor & 0x3fff, stride = descriptor >> 32 & 0x3fff;
    if (descriptor >> 62 != 1 || (descriptor >> 49 & 7) != 0)
        ptx_fault(warp, in, "only the swizzle of 128 bytes without a base offset is known");
    for (uint32_t half = 0; half < 2; half++) {
        const uint32_t address = 16 * (start + index % 8 * 8 + index / 8 * stride + half);
        const uint32_t swizzled = address ^ (address >> 7 & 7) << 4;
        memcpy(&terms[8 * half], ptx_memory_at(warp, in, swizzled, 16, 0), 16);
    }
}

static uint64_t uniform_value(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t operand)
{
    const uint64_t value = ptx_value(warp, in->operands[operand], 0);
    for (uint32_t lane = 1; lane < PTX_LANES; lane++) {
        if (ptx_value(warp, in->operands[operand], lane) != value)
            ptx_fault(warp, in, "the lanes disagree about an operand");
    }
    return value;
}

/* wgmma d, a, b, scale-d, scale-a, scale-b, trans-a, trans-b. Each warp of the four has 16 rows of
   d, and every four registers hold eight columns as in mma. It completes at once, so a missing wait
   or fence does not show here. */
static void wgmma(struct ptx_warp *warp, struct ptx_instruction *in, uint32_t mask)
{
    enum { A = WGMMA_N / 2, B, OPTIONS };
    static const uint64_t known_options[] = {1, 1, 1, 0, 0};
    const uint64_t a_descriptor = uniform_value(warp, in, A);
    const uint64_t b_descriptor = uniform_value(warp, in, B);
    uint16_t terms[K_BF16];
    matrix a, b, d;
    (void)mask;
    for (uint32_t i = 0; i < sizeof known_options / sizeof *known_options; i++) {
        if (uniform_value(warp, in, OPTIONS + i) != known_options[i])
            ptx_fault(warp, in, "scaled and transposed operands are unknown");
    }
    for (uint32_t m = 0; m < M; m++) {
        terms_read(warp, in, a_descriptor, warp->index % 4 * M + m, terms);
        for (uint32_t k = 0; k < K_BF16; k++)
            a[m][k] = terms[k];
    }
    for (uint32_t tile = 0; tile < WGMMA_N / N; tile++) {
        for (uint32_t n = 0; n < N; n++) {
            terms_read(warp, in, b_descriptor, tile * N + n, terms);
            for (uint32_t k = 0; k < K_BF16; k++)
                b[k][n] = terms[k];
        }
        fragments_read(warp, in, 4 * tile, 4, 32, accumulator, d);
        bf16_multiply_add(a, b, d);
        accumulator_write(warp, in, 4 * tile, 4, d);
    }
}

/* ---- decoding ---- */

#define LDMATRIX(shape, variant)                                                                   \
    "ldmatrix.sync.aligned.m8n8." shape ".shared.b16", ldmatrix, PTX_SYNC_WARP, variant,           \
        PTX_SHARED, LDMATRIX_COST

bool ptx_matrix_decode(struct ptx_instruction *in, const char *opcode)
{
    static const struct ptx_form forms[] = {
        {LDMATRIX("x1", PLAIN)},
        {LDMATRIX("x2", PLAIN)},
        {LDMATRIX("x4", PLAIN)},
        {LDMATRIX("x1.trans", TRANSPOSED)},
        {LDMATRIX("x2.trans", TRANSPOSED)},
        {LDMATRIX("x4.trans", TRANSPOSED)},
        {"mma.sync.aligned.m16n8k16.row.col.f32.bf16.bf16.f32", mma_bf16, PTX_SYNC_WARP,
         .cost = MMA_COST},
        {"mma.sync.aligned.m16n8k32.row.col.s32.s8.s8.s32", mma_int8, PTX_SYNC_WARP, 16,
         .cost = MMA_COST},
        {"mma.sync.aligned.m8n8k16.row.col.s32.s8.s8.s32", mma_int8, PTX_SYNC_WARP, 8,
         .cost = MMA_COST / 4},
        {"wgmma.mma_async.sync.aligned.m64n192k16.f32.bf16.bf16", wgmma, PTX_SYNC_WARP,
         .space = PTX_SHARED, .cost = WGMMA_N / N * MMA_COST},
        {"wgmma.fence.sync.aligned", .flow = PTX_SYNC_WARP},
        {"wgmma.commit_group.sync.aligned", .flow = PTX_SYNC_WARP},
        {"wgmma.wait_group.sync.aligned", .flow = PTX_SYNC_WARP},
        {"fence.proxy.async.shared::cta", .flow = PTX_NEXT},
        {0},
    };
    return ptx_form_apply(in, opcode, forms);
}
