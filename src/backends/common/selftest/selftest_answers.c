#include "backends/common/selftest/selftest_answers.h"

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

#define MATRIX(rows, columns)                                                                      \
    {                                                                                              \
        .rank = 2, .dims = {rows, columns}, .span = 2, .centre = 126                               \
    }
#define SEQUENCE(rows, columns)                                                                    \
    {                                                                                              \
        .rank = 3, .dims = {1, rows, columns}, .span = 2, .centre = 126                            \
    }

#define POSITIVE(n, middle)                                                                        \
    {                                                                                              \
        .rank = 1, .dims = {n}, .span = 1, .centre = middle, .positive = true                      \
    }

/* Two query heads share their keys and values. */
#define HEADS(size) SEQUENCE(19, UINT64_C(2) * (size)), SEQUENCE(19, size), SEQUENCE(19, size)
#define PER_QUERY(middle)                                                                          \
    {                                                                                              \
        .rank = 3, .dims = {1, 2, 19}, .span = 1, .centre = middle, .positive = true               \
    }
#define ATTENTION(size) .op = GM_OP_ATTENTION, .attrs = {2, 1, 1, TENTH}, .inputs = {HEADS(size)}
#define ATTENTION_GRAD(size)                                                                       \
    .op = GM_OP_ATTENTION_GRAD, .attrs = {2, 1, 1, TENTH},                                         \
    .inputs = {HEADS(size), SEQUENCE(19, UINT64_C(2) * (size)), PER_QUERY(130), PER_QUERY(128),    \
               SEQUENCE(19, UINT64_C(2) * (size))}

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

/* The operation has a single result, and a root that is not rounded before it divides changes only
   a quarter of results. So there are 16 of these answers. */
#define CLIPPING(digest)                                                                           \
    {                                                                                              \
        .name = "clipping", .expected = UINT64_C(digest), .op = GM_OP_CLIP_FACTOR,                 \
        .inputs = {POSITIVE(1, 130)}, .attrs = {                                                   \
            ONE                                                                                    \
        }                                                                                          \
    }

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
    {.name = "hashing in bands",
     .expected = UINT64_C(0x9ec733dbfdbf87ac),
     .op = GM_OP_CHUNK_VALUES,
     .inputs = {MATRIX(19, 40)},
     .attrs = {5},
     .dim_count = 2,
     .dims = {6, 8}},
    {.name = "hashing in bands",
     .expected = UINT64_C(0xf1301c2323032482),
     .op = GM_OP_TREE_ROOT,
     .inputs = {{.rank = 2, .dims = {67, 8}, .limit = UINT32_MAX}},
     .dim_count = 1,
     .dims = {8}},
    {.name = "embedding",
     .expected = UINT64_C(0xd752d1d70285e560),
     .op = GM_OP_EMBEDDING,
     .inputs = {MATRIX(11, 40), INDICES(19, 11)}},
    {.name = "gradient of embedding",
     .expected = UINT64_C(0xb0805efb1c1aad53),
     .op = GM_OP_EMBEDDING_GRAD,
     .inputs = {INDICES(19, 11), MATRIX(19, 40)},
     .attrs = {11}},
    {.name = "rope",
     .expected = UINT64_C(0xb99870d9e16b2cc9),
     .op = GM_OP_ROPE,
     .inputs = {SEQUENCE(9, 32), MATRIX(9, 8), MATRIX(9, 8)},
     .attrs = {16, 0}},
    {.name = "attention", .expected = UINT64_C(0xbd138693b2809f17), ATTENTION(64)},
    {.name = "gradient of attention", .expected = UINT64_C(0x8b9d0dea360ffaaa), ATTENTION_GRAD(64)},
    {.name = "gradient of rmsnorm",
     .expected = UINT64_C(0x8ac800f06bba6779),
     .op = GM_OP_RMSNORM_GRAD_X,
     .inputs = {MATRIX(5, 72), VECTOR(72, 1, 127), VECTOR(5, 1, 127), MATRIX(5, 72)}},
    {.name = "gradient of cross-entropy",
     .expected = UINT64_C(0x59d3e76c914d0788),
     .op = GM_OP_CROSS_ENTROPY_GRAD,
     .inputs = {MATRIX(5, 72), INDICES(5, 72), POSITIVE(5, 129), POSITIVE(5, 128),
                VECTOR(1, 1, 127)}},
    {.name = "attention", .expected = UINT64_C(0xb09cc5eafc546cae), ATTENTION(128)},
    {.name = "gradient of attention",
     .expected = UINT64_C(0xf6c5b60949c2dfdc),
     ATTENTION_GRAD(128)},
    {.name = "gradient of rmsnorm",
     .expected = UINT64_C(0x9952afb91e6dfa76),
     .op = GM_OP_RMSNORM_GRAD_W,
     .inputs = {MATRIX(5, 72), VECTOR(5, 1, 127), MATRIX(5, 72)}},
    {.name = "layernorm",
     .expected = UINT64_C(0xaa8587c772fb2a77),
     .op = GM_OP_LAYERNORM,
     .inputs = {MATRIX(5, 72), VECTOR(72, 1, 127), VECTOR(72, 1, 127)},
     .attrs = {TINY}},
    {.name = "gradient of layernorm",
     .expected = UINT64_C(0xeed1aab4bfd3906e),
     .op = GM_OP_LAYERNORM_GRAD_X,
     .inputs = {MATRIX(5, 72), VECTOR(72, 1, 127), VECTOR(5, 1, 127), VECTOR(5, 1, 127),
                MATRIX(5, 72)}},
    {.name = "gradient of layernorm",
     .expected = UINT64_C(0xc1eb919094301e95),
     .op = GM_OP_LAYERNORM_GRAD_W,
     .inputs = {MATRIX(5, 72), VECTOR(5, 1, 127), VECTOR(5, 1, 127), MATRIX(5, 72)}},
    {.name = "bias",
     .expected = UINT64_C(0xf639aaebda7243d3),
     .op = GM_OP_ADD_ROW,
     .inputs = {MATRIX(5, 72), VECTOR(72, 1, 127)}},
    {.name = "gradient of bias",
     .expected = UINT64_C(0xe781bf0ea1000d11),
     .op = GM_OP_SUM_ROWS,
     .inputs = {MATRIX(5, 72)}},
    {.name = "scaling",
     .expected = UINT64_C(0x36f4dd3ad28dd3ff),
     .op = GM_OP_SCALE,
     .inputs = {MATRIX(5, 72)},
     .attrs = {TENTH}},
    {.name = "scaling",
     .expected = UINT64_C(0x04cf1a165f825788),
     .op = GM_OP_SCALE_BY,
     .inputs = {MATRIX(5, 72), POSITIVE(1, 127)}},
    {.name = "clipping",
     .expected = UINT64_C(0x397b31bf49a791fb),
     .op = GM_OP_SUM_SQUARES,
     .inputs = {MATRIX(5, 72)}},
    CLIPPING(0x14cc96a8f452e09a),
    {.name = "packing",
     .expected = UINT64_C(0x6885e0ea164365b3),
     .op = GM_OP_UNPACK,
     .inputs = {{.rank = 2, .dims = {2, 40}, .limit = UINT32_MAX}}},
    {.name = "packing",
     .expected = UINT64_C(0xee014888897fa21d),
     .op = GM_OP_FIRST_KEYS,
     .inputs = {{.rank = 2, .dims = {2, 40}, .limit = 9}},
     .attrs = {4}},
    {.name = "tiled matmuls",
     .expected = UINT64_C(0xf6285eb54c77c02d),
     .op = GM_OP_MATMUL,
     .inputs = {MATRIX(70, 20), MATRIX(20, 132)}},
    {.name = "tiled matmuls",
     .expected = UINT64_C(0xd7ee9417ce7974be),
     .op = GM_OP_MATMUL,
     .inputs = {MATRIX(70, 20), MATRIX(132, 20)},
     .attrs = {0, 1}},
    {.name = "tiled matmuls",
     .expected = UINT64_C(0x427a9dba3ff41885),
     .op = GM_OP_MATMUL,
     .inputs = {MATRIX(20, 70), MATRIX(20, 132)},
     .attrs = {1, 0}},
    CLIPPING(0x7cd39fa9a516d4e5),
    CLIPPING(0x31eed9a925d41873),
    CLIPPING(0x5754eaa965608756),
    CLIPPING(0x83913da9b08b085f),
    CLIPPING(0x559e9ba96277bf19),
    CLIPPING(0x497b24a94dd77be4),
    CLIPPING(0x2d9d58a91e7d9a40),
    CLIPPING(0x13d683a8f2b0be51),
    CLIPPING(0x5f70b3a97327bde1),
    CLIPPING(0x35b454a92c3ca874),
    CLIPPING(0x314144a924ad2444),
    CLIPPING(0x37a5e0a92f8a1958),
    CLIPPING(0x2215bea90ae62f92),
    CLIPPING(0x1c6220a90135fa18),
    CLIPPING(0x2cc5f2a91d0f97ee),
    {.name = "a weight's gradient under int8/2",
     .expected = UINT64_C(0x979a4e7bac8b6a73),
     .op = GM_OP_MATMUL, /* two segments */
     .inputs = {{.rank = 2, .dims = {1200, 9}, .span = 6, .centre = 127},
                {.rank = 2, .dims = {1200, 8}, .span = 6, .centre = 127}},
     .attrs = {1},
     .int8 = true},
};

const uint32_t gm_selftest_answer_count = sizeof gm_selftest_answers / sizeof *gm_selftest_answers;
