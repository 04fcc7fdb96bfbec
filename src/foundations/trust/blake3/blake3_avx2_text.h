/* Inside blake3_lanes_text.h: a round on eight lanes with AVX2. It has sixteen registers, as many
   as the state has words. Four quarter rounds go step by step beside each other, so that none waits
   for its own results, and the block's words and the masks of rotations are taken from memory: gcc
   would keep them in registers and move the state out of the way. With the compiler scheduling for
   few registers (CMakeLists.txt) that is 4.2 GB/s from a cache of a Zen 3 in place of 3.2. */
typedef uint8_t lane_bytes __attribute__((vector_size(32)));

/* Within each 16 bytes: byte k of every word comes from byte (k + d) % 4. */
#define WORD_FROM(w, d) (w) + (d), (w) + ((d) + 1) % 4, (w) + ((d) + 2) % 4, (w) + ((d) + 3) % 4
#define HALF_FROM(d)    WORD_FROM(0, d), WORD_FROM(4, d), WORD_FROM(8, d), WORD_FROM(12, d)

/* AVX2 has no rotation, but moves whole bytes in one instruction. */
static inline lanes rotate_bytes(lanes x, const lane_bytes *from)
{
    __asm__("vpshufb %1, %0, %0" : "+x"(x) : "m"(*from));
    return x;
}

static inline lanes rotate(lanes x, int bits)
{
    static const lane_bytes from_2 = {HALF_FROM(2), HALF_FROM(2)};
    static const lane_bytes from_1 = {HALF_FROM(1), HALF_FROM(1)};
    if (bits == 16)
        return rotate_bytes(x, &from_2);
    if (bits == 8)
        return rotate_bytes(x, &from_1);
    return (x >> bits) | (x << (32 - bits));
}

static inline lanes add_word(lanes x, const lanes *word)
{
    __asm__("vpaddd %1, %0, %0" : "+x"(x) : "m"(*word));
    return x;
}

#define EACH_OF_4 _Pragma("GCC unroll 4") for (int i = 0; i < 4; i++)
#define B_OF(i)   (4 + ((i) + diagonal) % 4)
#define C_OF(i)   (8 + ((i) + 2 * diagonal) % 4)
#define D_OF(i)   (12 + ((i) + 3 * diagonal) % 4)

/* Columns with diagonal = 0, diagonals with 1; s: the order of the words. */
static inline __attribute__((always_inline)) void mix_4(lanes v[16], const lanes m[16],
                                                        const int s[8], const int diagonal)
{
    EACH_OF_4 v[i] = add_word(v[i], &m[s[2 * i]]);
    EACH_OF_4 v[i] += v[B_OF(i)];
    EACH_OF_4 v[D_OF(i)] = rotate(v[D_OF(i)] ^ v[i], 16);
    EACH_OF_4 v[C_OF(i)] += v[D_OF(i)];
    EACH_OF_4 v[B_OF(i)] = rotate(v[B_OF(i)] ^ v[C_OF(i)], 12);
    EACH_OF_4 v[i] = add_word(v[i], &m[s[2 * i + 1]]);
    EACH_OF_4 v[i] += v[B_OF(i)];
    EACH_OF_4 v[D_OF(i)] = rotate(v[D_OF(i)] ^ v[i], 8);
    EACH_OF_4 v[C_OF(i)] += v[D_OF(i)];
    EACH_OF_4 v[B_OF(i)] = rotate(v[B_OF(i)] ^ v[C_OF(i)], 7);
}

#undef GM_BLAKE3_ROUND
#define GM_BLAKE3_ROUND(v, m, ...)                                                                 \
    do {                                                                                           \
        const int order[16] = {__VA_ARGS__};                                                       \
        mix_4(v, m, order, 0);                                                                     \
        mix_4(v, m, order + 8, 1);                                                                 \
    } while (0)
