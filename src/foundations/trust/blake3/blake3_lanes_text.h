/* The text of one instruction level: the including file sets GM_LANES (4, 8 or 16), GM_GROUPS and
   the name GM_LANES_HASH, which hashes GM_GROUPS * GM_LANES inputs at once. Two groups where the
   registers hold the state of both: a single one waits for its own results (measured with 16 lanes:
   8.5 GB/s with one group, 11.7 with two, from the second cache). Vector types are those of gcc and
   clang, so that a level needs few intrinsics of its own; loops are written plainly and unrolled by
   the compiler (-O3). */
#include <string.h>

#include "foundations/trust/blake3/blake3_lanes.h"
#include "kernels/num/blake3.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "words are loaded as they lie");

#define LIST_4(f, d, k)  f((k), d), f((k) + 1, d), f((k) + 2, d), f((k) + 3, d)
#define LIST_8(f, d, k)  LIST_4(f, d, k), LIST_4(f, d, (k) + 4)
#define LIST_16(f, d, k) LIST_8(f, d, k), LIST_8(f, d, (k) + 8)

typedef uint32_t lanes __attribute__((vector_size(4 * GM_LANES)));

/* Lane k of the two halves of a butterfly between rows that lie d apart: bit d of the row number
   changes places with bit d of the lane number. */
#define LOW(k, d)    ((k) & (d) ? GM_LANES + (k) - (d) : (k))
#define HIGH(k, d)   ((k) & (d) ? GM_LANES + (k) : (k) + (d))
#define PASTE(a, b)  a##b
#define LIST_NAME(n) PASTE(LIST_, n)

/* gcc has clang's builtin only since version 12. */
#ifdef __clang__
#define SHUFFLE(a, b, ...) __builtin_shufflevector(a, b, __VA_ARGS__)
#else
#define SHUFFLE(a, b, ...) __builtin_shuffle(a, b, (lanes){__VA_ARGS__})
#endif

#define BUTTERFLY(rows, count, d)                                                                  \
    for (int i = 0; i < (count); i++) {                                                            \
        if ((i & (d)) == 0) {                                                                      \
            lanes low = (rows)[i], high = (rows)[i + (d)];                                         \
            (rows)[i] = SHUFFLE(low, high, LIST_NAME(GM_LANES)(LOW, d, 0));                        \
            (rows)[i + (d)] = SHUFFLE(low, high, LIST_NAME(GM_LANES)(HIGH, d, 0));                 \
        }                                                                                          \
    }

/* words[w] = word w of the block of every lane: squares of words, (lane, word) -> (word, lane). */
#if GM_LANES == 8
#include <immintrin.h>

/* Rows i and i + 4 are loaded side by side, which saves the butterfly over halves of a vector: the
   one that is dear. */
static inline void load_block(lanes words[16], const uint8_t *const at[GM_LANES])
{
    for (int first = 0; first < 16; first += 4) {
        lanes *rows = words + first;
        for (int i = 0; i < 4; i++)
            rows[i] = (lanes)_mm256_loadu2_m128i((const void *)(at[i + 4] + 4 * first),
                                                 (const void *)(at[i] + 4 * first));
        BUTTERFLY(rows, 4, 1)
        BUTTERFLY(rows, 4, 2)
    }
}
#else
static inline void load_block(lanes words[16], const uint8_t *const at[GM_LANES])
{
    for (int first = 0; first < 16; first += GM_LANES) {
        lanes *rows = words + first;
        for (int i = 0; i < GM_LANES; i++)
            memcpy(&rows[i], at[i] + 4 * first, sizeof(lanes));
        BUTTERFLY(rows, GM_LANES, 1)
        BUTTERFLY(rows, GM_LANES, 2)
#if GM_LANES > 8
        BUTTERFLY(rows, GM_LANES, 4)
        BUTTERFLY(rows, GM_LANES, 8)
#endif
    }
}
#endif

/* (word, lane) -> (lane, word), in place. Of sixteen lanes a row holds two hashes, eight apart; of
   four, half of one. */
static inline void store_hashes(uint8_t *out, lanes cv[8], size_t count)
{
    BUTTERFLY(cv, 8, 1)
    BUTTERFLY(cv, 8, 2)
#if GM_LANES > 4
    BUTTERFLY(cv, 8, 4)
    for (size_t i = 0; i < count; i++)
        memcpy(out + 32 * i, (const uint8_t *)&cv[i % 8] + 32 * (i / 8), 32);
#else
    for (size_t i = 0; i < count; i++) {
        memcpy(out + 32 * i, &cv[i], 16);
        memcpy(out + 32 * i + 16, &cv[i + 4], 16);
    }
#endif
}

enum { WIDTH = GM_GROUPS * GM_LANES };

#if GM_GROUPS == 2
/* The groups take turns every half round: what a processor looks ahead must reach into both. */
#undef GM_BLAKE3_ROUND
#define GM_BLAKE3_ROUND(v, m, s0, s1, s2, s3, s4, s5, s6, s7, s8, s9, s10, s11, s12, s13, s14,     \
                        s15)                                                                       \
    do {                                                                                           \
        HALF(v[0], m[0], 0, s0, s1, s2, s3, s4, s5, s6, s7);                                       \
        HALF(v[1], m[1], 0, s0, s1, s2, s3, s4, s5, s6, s7);                                       \
        HALF(v[0], m[0], 1, s8, s9, s10, s11, s12, s13, s14, s15);                                 \
        HALF(v[1], m[1], 1, s8, s9, s10, s11, s12, s13, s14, s15);                                 \
    } while (0)
/* Columns with d = 0, diagonals with d = 1. */
#define HALF(v, m, d, s0, s1, s2, s3, s4, s5, s6, s7)                                              \
    do {                                                                                           \
        GM_BLAKE3_MIX(v, 0, 4 + (d), 8 + 2 * (d), 12 + 3 * (d), m[s0], m[s1]);                     \
        GM_BLAKE3_MIX(v, 1, 5 + (d), 9 + 2 * (d), 13 - (d), m[s2], m[s3]);                         \
        GM_BLAKE3_MIX(v, 2, 6 + (d), 10 - 2 * (d), 14 - (d), m[s4], m[s5]);                        \
        GM_BLAKE3_MIX(v, 3, 7 - 3 * (d), 11 - 2 * (d), 15 - (d), m[s6], m[s7]);                    \
    } while (0)
#define ROUNDS(v, m) GM_BLAKE3_ROUNDS(v, m)
#else
#if GM_LANES == 8
#include "foundations/trust/blake3/blake3_avx2_text.h"
#endif
#define ROUNDS(v, m) GM_BLAKE3_ROUNDS(v[0], m[0])
#endif

#if GM_GROUPS == 2 || GM_LANES == 8
/* All registers are the state's: called, it reads the words from memory where they are added;
   inlined, gcc moves others out of the way for them (9 GB/s in place of 11.7 with two groups). */
#define COMPRESS __attribute__((noinline)) static
#else
#define COMPRESS static inline
#endif

/* Each group's chaining values take in a block. */
COMPRESS void compress(lanes cv[GM_GROUPS][8], lanes words[GM_GROUPS][16],
                       lanes counter[2][GM_GROUPS], uint32_t flags)
{
    static const uint32_t initial[4] = {GM_BLAKE3_IV0, GM_BLAKE3_IV1, GM_BLAKE3_IV2, GM_BLAKE3_IV3};
    const lanes zero = {0};
    lanes v[GM_GROUPS][16];
    for (int g = 0; g < GM_GROUPS; g++) {
        for (int w = 0; w < 8; w++)
            v[g][w] = cv[g][w];
        for (int w = 0; w < 4; w++)
            v[g][8 + w] = zero + initial[w];
        v[g][12] = counter[0][g];
        v[g][13] = counter[1][g];
        v[g][14] = zero + GM_BLAKE3_BLOCK_BYTES;
        v[g][15] = zero + flags;
    }
    ROUNDS(v, words);
    for (int g = 0; g < GM_GROUPS; g++) {
        for (int w = 0; w < 8; w++)
            cv[g][w] = v[g][w] ^ v[g][8 + w];
    }
}

void GM_LANES_HASH(const struct gm_blake3_batch *batch, uint8_t *out)
{
    const uint8_t *at[WIDTH];
    size_t strides[WIDTH];
    uint32_t counter_words[2][WIDTH];
    for (size_t i = 0; i < WIDTH; i++) {
        size_t from = i < batch->count ? i : batch->count - 1; /* idle lanes repeat the last */
        uint64_t counter = batch->counters != NULL ? batch->counters[from]
                                                   : batch->counter + from * batch->counter_step;
        at[i] = batch->inputs[from];
        strides[i] = batch->strides[from];
        counter_words[0][i] = (uint32_t)counter;
        counter_words[1][i] = (uint32_t)(counter >> 32);
    }
    lanes counter[2][GM_GROUPS], cv[GM_GROUPS][8];
    const lanes zero = {0};
    memcpy(counter, counter_words, sizeof counter);
    for (int w = 0; w < 8 * GM_GROUPS; w++)
        cv[w / 8][w % 8] = zero + batch->key[w % 8];
    for (size_t block = 0; block < batch->block_count; block++) {
        uint32_t flags = batch->flags;
        flags |= block == 0 ? batch->flags_first : 0;
        flags |= block + 1 == batch->block_count ? batch->flags_last : 0;
        lanes words[GM_GROUPS][16];
        for (int g = 0; g < GM_GROUPS; g++)
            load_block(words[g], at + (size_t)g * GM_LANES);
        for (int i = 0; i < WIDTH; i++)
            __builtin_prefetch((const void *)((uintptr_t)at[i] + batch->ahead_bytes));
        compress(cv, words, counter, flags);
        if (block + 1 < batch->block_count) {
            for (int i = 0; i < WIDTH; i++)
                at[i] += strides[i];
        }
    }
    for (size_t first = 0; first < batch->count; first += GM_LANES) {
        size_t left = batch->count - first;
        store_hashes(out + 32 * first, cv[first / GM_LANES], left < GM_LANES ? left : GM_LANES);
    }
}
