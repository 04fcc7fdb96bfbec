#include "backend/selftest/selftest_answers.h"

#include "kernels/num/tc.h"

/* Attributes that are f32, as their bits. */
enum {
    ONE = 0x3f800000,
    TENTH = 0x3dcccccd,
    THOUSANDTH = 0x3a83126f,
    TEN_THOUSAND = 0x461c4000,
    TINY = 0x322bcc77, /* 1e-8 */
};

#define VECTOR(n, width, middle)                                                                   \
    {                                                                                              \
        .rank = 1, .dims = {n}, .span = width, .centre = middle                                    \
    }
#define INDICES(n, below)                                                                          \
    {                                                                                              \
        .rank = 1, .dims = {n}, .limit = below                                                     \
    }

/* Three tokens with two heads of 24, whose spans are any words below 90. */
#define CACHED(type)                                                                               \
    .op = GM_OP_ATTENTION_CACHED, .attrs = {2, 1, ONE, 0, 90},                                     \
    .inputs = {{.rank = 3, .dims = {3, 1, 48}, .span = 2, .centre = 126},                          \
               {.rank = 2, .dims = {180, 48}, .span = 2, .centre = 126, .weights = (type)},        \
               INDICES(12, 90)}

/* One row by weights, over more than one tile and segment of the kernels for generation. */
#define ROW_BY(type, k, rows, cols)                                                                \
    .op = GM_OP_MATMUL, .attrs = {0, (k) == (cols), 0},                                            \
    .inputs = {{.rank = 2, .dims = {1, k}, .span = 2, .centre = 127},                              \
               {.rank = 2, .dims = {rows, cols}, .span = 2, .centre = 127, .weights = (type)}}

const struct gm_selftest_answer gm_selftest_answers[] = {
    {.name = "subnormal results",
     .expected = UINT64_C(0x32b83f0f09bfd9f1),
     .op = GM_OP_MUL, /* around 2^-130 */
     .inputs = {VECTOR(1024, 12, 62), VECTOR(1024, 12, 62)}},
    {.name = "subnormal operands",
     .expected = UINT64_C(0x127c05e501967208),
     .op = GM_OP_ADD,
     .inputs = {VECTOR(1024, 3, 3), VECTOR(1024, 3, 3)}},
    {.name = "addition",
     .expected = UINT64_C(0x34445f0a3fd8eb2f),
     .op = GM_OP_ADD,
     .inputs = {VECTOR(1024, 20, 127), VECTOR(1024, 20, 127)}},
    {.name = "division",
     .expected = UINT64_C(0x202b8c0af7f2036c),
     .op = GM_OP_DIV,
     .inputs = {VECTOR(1024, 60, 127), VECTOR(1024, 60, 127)}},
    {.name = "square root",
     .expected = UINT64_C(0xe797296130ec25cf),
     .op = GM_OP_RMSNORM,
     .inputs = {{.rank = 2, .dims = {1024, 2}, .span = 30, .centre = 127}, VECTOR(2, 1, 127)},
     .attrs = {TINY}},
    {.name = "fma",
     .expected = UINT64_C(0x04b37e7fdd95597f),
     .op = GM_OP_MATMUL, /* 1024 products of length 2, so that rounding twice shows */
     .inputs = {{.rank = 3, .dims = {1024, 1, 2}, .span = 2, .centre = 127},
                {.rank = 3, .dims = {1024, 2, 1}, .span = 2, .centre = 127}},
     .attrs = {0, 0, 1}},
    {.name = "dot of 5000 elements",
     .expected = UINT64_C(0xe7a642febb6c8154),
     .op = GM_OP_MATMUL,
     .inputs = {{.rank = 2, .dims = {3, 5000}, .span = 10, .centre = 127},
                {.rank = 2, .dims = {5000, 2}, .span = 10, .centre = 127}}},
    {.name = "sum of 5000 elements",
     .expected = UINT64_C(0x09586bdcf8dc7d3c),
     .op = GM_OP_SUM,
     .inputs = {VECTOR(5000, 10, 127)}},
    {.name = "comparison",
     .expected = UINT64_C(0xcdf1b5ad3dd824e6),
     .op = GM_OP_RELU,
     .inputs = {VECTOR(1024, 20, 127)}},
    {.name = "exp",
     .expected = UINT64_C(0xd2fcdd9c2e199477),
     .op = GM_OP_SILU,
     .inputs = {VECTOR(1024, 12, 124)}},
    {.name = "erf",
     .expected = UINT64_C(0xd3ac4b03f3fd73ec),
     .op = GM_OP_GELU,
     .inputs = {VECTOR(1024, 12, 124)}},
    {.name = "tanh",
     .expected = UINT64_C(0x1850a212eb78c82e),
     .op = GM_OP_GELU_TANH,
     .inputs = {VECTOR(1024, 12, 124)}},
    {.name = "sin and cos",
     .expected = UINT64_C(0x138a176031b256e5),
     .op = GM_OP_ROPE_TABLE, /* frequency 1: of 0, 1, ... 1023 */
     .attrs = {1024, 2, ONE}},
    {.name = "pow",
     .expected = UINT64_C(0xf39896754f42d60b),
     .op = GM_OP_ROPE_TABLE,
     .attrs = {16, 128, TEN_THOUSAND}},
    {.name = "random numbers",
     .expected = UINT64_C(0x36f1a8caff0b8555),
     .op = GM_OP_RANDOM_UNIFORM,
     .inputs = {INDICES(2, UINT32_MAX)},
     .attrs = {3, 0, ONE},
     .dim_count = 1,
     .dims = {1024}},
    {.name = "log",
     .expected = UINT64_C(0xc8bc684bda021254),
     .op = GM_OP_RANDOM_NORMAL,
     .inputs = {INDICES(2, UINT32_MAX)},
     .attrs = {4, 0, ONE},
     .dim_count = 1,
     .dims = {1024}},
    {.name = "softmax",
     .expected = UINT64_C(0x0146ed428c26796f),
     .op = GM_OP_CROSS_ENTROPY,
     .inputs = {{.rank = 2, .dims = {64, 50}, .span = 8, .centre = 124}, INDICES(64, 50)}},
    {.name = "adamw",
     .expected = UINT64_C(0x1cd90953311520af),
     .op = GM_OP_ADAMW,
     .inputs = {VECTOR(1024, 8, 124),
                VECTOR(1024, 8, 120),
                VECTOR(1024, 8, 120),
                {.rank = 1, .dims = {1024}, .span = 8, .centre = 112, .positive = true},
                {.rank = 1, .dims = {1}, .span = 1, .centre = 118, .positive = true},
                INDICES(1, 100)},
     .attrs = {0x3f666666, 0x3f733333, TINY, TENTH}}, /* betas 0.9 and 0.95 */
    {.name = "schedule",
     .expected = UINT64_C(0x037bd8adefe6adc0),
     .op = GM_OP_LEARNING_RATE,
     .inputs = {INDICES(1, 1000)},
     .attrs = {GM_SCHEDULE_COSINE, THOUSANDTH, 0, 10, 1000}},
    {.name = "sgd",
     .expected = UINT64_C(0xa1318925186d45ec),
     .op = GM_OP_SGD,
     .inputs = {VECTOR(1024, 8, 124),
                VECTOR(1024, 8, 120),
                VECTOR(1024, 8, 120),
                {.rank = 1, .dims = {1}, .span = 1, .centre = 118, .positive = true},
                INDICES(1, 100)},
     .attrs = {0x3f666666, TENTH, 1}}, /* momentum 0.9 */
    {.name = "gradient of silu",
     .expected = UINT64_C(0xa7440a703109cac0),
     .op = GM_OP_SILU_GRAD,
     .inputs = {VECTOR(1024, 12, 124), VECTOR(1024, 12, 124)}},
    {.name = "gradient of gelu",
     .expected = UINT64_C(0xe48688c000dcd88c),
     .op = GM_OP_GELU_GRAD,
     .inputs = {VECTOR(1024, 12, 124), VECTOR(1024, 12, 124)}},
    {.name = "gradient of gelu by tanh",
     .expected = UINT64_C(0x9df549076b0f9b50),
     .op = GM_OP_GELU_TANH_GRAD,
     .inputs = {VECTOR(1024, 12, 124), VECTOR(1024, 12, 124)}},
    {.name = "matmuls of tensor25/1",
     .expected = UINT64_C(0x66b1a7e570c03ba4),
     .op = GM_OP_MATMUL,
     .inputs = {{.rank = 2, .dims = {9, 1100}, .span = 10, .centre = 127},
                {.rank = 2, .dims = {1100, 20}, .span = 10, .centre = 127}},
     .tc = GM_TC_25_1},
    {.name = "matmuls of tensor24/1",
     .expected = UINT64_C(0xa84e7d7fdd76dcc0),
     .op = GM_OP_MATMUL,
     .inputs = {{.rank = 2, .dims = {9, 1100}, .span = 10, .centre = 127},
                {.rank = 2, .dims = {1100, 20}, .span = 10, .centre = 127}},
     .tc = GM_TC_24_1},
    {.name = "matmuls of tensor25/2",
     .expected = UINT64_C(0x330ff86709185abc),
     .op = GM_OP_MATMUL, /* around 2^-134, where the versions differ */
     .inputs = {{.rank = 2, .dims = {9, 40}, .span = 4, .centre = 60},
                {.rank = 2, .dims = {40, 20}, .span = 4, .centre = 60}},
     .tc = GM_TC_25},
    {.name = "matmuls of tensor24/2",
     .expected = UINT64_C(0x7397712b1818e5ab),
     .op = GM_OP_MATMUL,
     .inputs = {{.rank = 2, .dims = {9, 40}, .span = 4, .centre = 60},
                {.rank = 2, .dims = {40, 20}, .span = 4, .centre = 60}},
     .tc = GM_TC_24},
    {.name = "overflow",
     .expected = UINT64_C(0x9e07caea48d87569),
     .op = GM_OP_MUL, /* around 2^128 */
     .inputs = {VECTOR(1024, 4, 191), VECTOR(1024, 4, 191)}},
    {.name = "f32 weights", .expected = UINT64_C(0xb0afa8092642ebfe), ROW_BY(0, 1032, 33, 1032)},
    {.name = "bf16 weights",
     .expected = UINT64_C(0x64e002e9bd551705),
     ROW_BY(GM_DTYPE_BF16, 1032, 33, 1032)},
    {.name = "f16 weights",
     .expected = UINT64_C(0x3ddf69a7da8672fa),
     ROW_BY(GM_DTYPE_F16, 1027, 1027, 40)},
    {.name = "NF4 weights",
     .expected = UINT64_C(0xde56f68681094b3f),
     ROW_BY(GM_DTYPE_NF4, 1088, 33, 1088)},
    {.name = "Q8 weights",
     .expected = UINT64_C(0x8a47a0e758b3459d),
     ROW_BY(GM_DTYPE_Q8, 1088, 33, 1088)},
    {.name = "merging an adapter",
     .expected = UINT64_C(0x08fa995a65ebd8d7),
     .op = GM_OP_MERGE_LORA, /* its operand is the beginning of this tensor */
     .inputs = {{.rank = 2, .dims = {43, 70}, .span = 1, .centre = 127, .widened = true}},
     .attrs = {5, TENTH, 0}},
    {.name = "merging into subnormal f16",
     .expected = UINT64_C(0x3d46c58951ade69e),
     .op = GM_OP_MERGE_LORA,
     .inputs = {{.rank = 2, .dims = {43, 70}, .span = 1, .centre = 127, .widened = true}},
     .attrs = {5, 0x00800000 /* 2^-126 */, 1}},
    {.name = "matmuls of int8/1",
     .expected = UINT64_C(0xea4c975fd31ad863),
     .op = GM_OP_MATMUL, /* the products of the scales are around 2^-126 */
     .inputs = {{.rank = 2, .dims = {9, 300}, .span = 6, .centre = 66},
                {.rank = 2, .dims = {300, 20}, .span = 6, .centre = 66}},
     .int8 = true},
    {.name = "decoding", .expected = UINT64_C(0xf7f4b94b65a489ae), CACHED(0)},
    {.name = "decoding under tensor24/2",
     .expected = UINT64_C(0xe021bf922192fca0),
     CACHED(GM_DTYPE_BF16),
     .tc = GM_TC_24},
    {.name = "decoding under tensor25/2",
     .expected = UINT64_C(0xa0e751d2ad47e426),
     CACHED(GM_DTYPE_BF16),
     .tc = GM_TC_25},
};

const uint32_t gm_selftest_answer_count = sizeof gm_selftest_answers / sizeof *gm_selftest_answers;
