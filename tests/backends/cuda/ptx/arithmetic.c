/* Generates a function for each row of arithmetic.def. It computes all 32 lanes, so that its loop
   is vectorized, and keeps the results of the active ones. Signed integers wrap (-fwrapv). */
#include <math.h>
#include <stdlib.h>

#include "ptx.h"

/* PTX's names of types. */
typedef uint8_t u8;
typedef uint16_t u16;
typedef uint32_t u32, pred;
typedef uint64_t u64;
typedef unsigned _BitInt(128) u128;
typedef int8_t s8;
typedef int16_t s16;
typedef int32_t s32;
typedef int64_t s64;
typedef float f32;
typedef double f64;

/* ---- helpers for arithmetic.def ---- */

static inline u64 halves_join(u32 low, u32 high)
{
    return (u64)high << 32 | low;
}

static inline s32 byte_product(s32 a, s32 b, int byte)
{
    return (s8)(a >> 8 * byte) * (s8)(b >> 8 * byte);
}

/* One byte of prmt's result. Three bits of its selector choose a byte, and the fourth its sign. */
static inline u32 byte_select(u32 a, u32 b, u32 selectors, int byte)
{
    const u32 selector = selectors >> 4 * byte;
    const u32 chosen = (selector & 4 ? b : a) >> 8 * (selector & 3) & 255;
    return (selector & 8 ? 255 * (chosen >> 7) : chosen) << 8 * byte;
}

static inline u64 bit_field(u8 position, u8 length)
{
    const u64 ones = length < 64 ? (UINT64_C(1) << length) - 1 : UINT64_MAX;
    return position < 64 ? ones << position : 0;
}

static inline s32 signed_field(s32 a, u32 position, u32 length)
{
    const s32 shifted = a >> (position < 32 ? position : 31);
    const u32 unused = length < 32 ? 32 - length : 0;
    return length == 0 ? 0 : (s32)((u32)shifted << unused) >> unused;
}

static inline u32 bf16_rounded(f32 x)
{
    const u32 bits = ptx_float_bits(x), is_odd = bits >> 16 & 1;
    return (bits == PTX_NAN ? bits : bits + 0x7fff + is_odd) >> 16;
}

/* ---- the generated functions ---- */

union binary64 {
    u64 bits;
    f64 value;
};

#define RAW(type, row)                                                                             \
    __builtin_choose_expr(sizeof(type) == 8, halves_join(row[lane], row[PTX_LANES + lane]),        \
                          row[lane])
/* clang-format off */
#define LOAD(type, row) _Generic((type)0,            \
    f32: ptx_float(row[lane]),                       \
    f64: (union binary64){RAW(type, row)}.value,     \
    default: (type)RAW(type, row))
#define BITS_OF(x) _Generic(x,                       \
    f32: ptx_float_bits(x),                          \
    f64: (union binary64){.value = x}.bits,          \
    default: x)
/* clang-format on */

#define PASTE(type, line) execute_##type##_##line
#define NAME(type, line)  PASTE(type, line)

/* Each macro is a common pattern of operand and result types. */
#define SAME(T, opcode, result)   ROW(opcode "." #T, T, T, T, T, result)
#define TEST(T, opcode, result)   ROW(opcode "." #T, u32, T, T, u32, result)
#define SHIFT(T, opcode, result)  ROW(opcode "." #T, T, T, u32, u32, result)
#define SELECT(T, opcode, result) ROW(opcode "." #T, T, T, T, u32, result)
#define CONVERT(T, opcode, To)    ROW(opcode "." #T, To, T, u32, u32, a)

/* Each macro applies a pattern to a set of types. */
#define UNSIGNED(form, ...) form(u16, __VA_ARGS__) form(u32, __VA_ARGS__) form(u64, __VA_ARGS__)
#define SIGNED(form, ...)   form(s16, __VA_ARGS__) form(s32, __VA_ARGS__) form(s64, __VA_ARGS__)
#define FLOATS(form, ...)   form(f32, __VA_ARGS__) form(f64, __VA_ARGS__)
#define INTEGERS(form, ...) UNSIGNED(form, __VA_ARGS__) SIGNED(form, __VA_ARGS__)
#define NUMBERS(form, ...)  INTEGERS(form, __VA_ARGS__) form(f32, __VA_ARGS__)
#define SOURCES(form, ...)  INTEGERS(form, __VA_ARGS__) form(u8, __VA_ARGS__)

#define ROW(opcode, Result, A, B, C, expression)                                                   \
    static void NAME(A, __LINE__)(struct ptx_warp * warp, struct ptx_instruction * in, u32 mask)   \
    {                                                                                              \
        enum { BITS = 8 * sizeof(A) };                                                             \
        const u32 *as = ptx_row(warp, in, 1), *bs = ptx_row(warp, in, 2);                          \
        const u32 *cs = ptx_row(warp, in, 3), *ds = ptx_row(warp, in, 4);                          \
        u32 low[PTX_LANES], high[PTX_LANES];                                                       \
        for (size_t lane = 0; lane < PTX_LANES; lane++) {                                          \
            const A a = LOAD(A, as);                                                               \
            const B b = LOAD(B, bs);                                                               \
            const C c = LOAD(C, cs);                                                               \
            const u32 d = ds[lane];                                                                \
            const Result result = (Result)(expression);                                            \
            (void)b, (void)c, (void)d;                                                             \
            low[lane] = (u32)BITS_OF(result);                                                      \
            high[lane] = (u32)((u64)BITS_OF(result) >> 32);                                        \
        }                                                                                          \
        ptx_row_write(ptx_row(warp, in, 0), low, mask);                                            \
        if (sizeof(Result) == 8)                                                                   \
            ptx_row_write(ptx_row(warp, in, 0) + PTX_LANES, high, mask);                           \
    }
#include "arithmetic.def"
#undef ROW

/* Executes "mov {low, high}, a", which splits a register in two. */
static void unpack(struct ptx_warp *warp, struct ptx_instruction *in, u32 mask)
{
    PTX_EACH_LANE (lane, mask) {
        const u64 a = ptx_value(warp, in->operands[2], lane);
        ptx_row(warp, in, 0)[lane] = (u32)a;
        ptx_row(warp, in, 1)[lane] = (u32)(a >> in->variant);
    }
}

/* ---- decoding ---- */

static struct definition {
    char opcode[24];
    ptx_execute *execute;
    bool wide; /* whether the result has 64 bits */
    int variant;
} definitions[] = {
    {"unpack.u32", unpack, false, 16},
    {"unpack.u64", unpack, false, 32},
#define ROW(opcode, Result, A, ...) {opcode, NAME(A, __LINE__), sizeof(Result) == 8, 0},
#include "arithmetic.def"
#undef ROW
};

static int definition_compare(const void *a, const void *b)
{
    return strcmp(((const struct definition *)a)->opcode, ((const struct definition *)b)->opcode);
}

bool ptx_arithmetic_decode(struct ptx_instruction *in, const char *opcode)
{
    static bool sorted;
    const size_t count = sizeof definitions / sizeof *definitions;
    struct definition key;
    if (!sorted)
        qsort(definitions, count, sizeof key, definition_compare);
    sorted = true;
    if (strlen(opcode) >= sizeof key.opcode)
        return false;
    memcpy(key.opcode, opcode, strlen(opcode) + 1);
    char *type = strrchr(key.opcode, '.');
    if (type != NULL && type[1] == 'b' && ptx_type_bytes(type) != 0)
        type[1] = 'u';
    const struct definition *found =
        bsearch(&key, definitions, count, sizeof key, definition_compare);
    if (found == NULL || found->wide != in->operands[0].wide)
        return false;
    in->execute = found->execute;
    in->variant = found->variant;
    return true;
}
