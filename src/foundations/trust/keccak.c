#include "foundations/trust/keccak.h"

enum { LANES = 25, ROUNDS = 24, RATE_BYTES = 136, PADDING = 0x01 };

static uint64_t rotate_left(uint64_t lane, unsigned bits)
{
    return bits == 0 ? lane : lane << bits | lane >> (64 - bits);
}

/* FIPS 202, 3.2.1: each lane is XORed with the parities of two columns. */
static void theta(uint64_t a[static LANES])
{
    uint64_t parity[5];
    for (int x = 0; x < 5; x++)
        parity[x] = a[x] ^ a[x + 5] ^ a[x + 10] ^ a[x + 15] ^ a[x + 20];
    for (int i = 0; i < LANES; i++)
        a[i] ^= parity[(i + 4) % 5] ^ rotate_left(parity[(i + 1) % 5], 1);
}

/* FIPS 202, 3.2.2 and 3.2.3: every lane but the first is rotated and moved to its new position. */
static void rho_pi(uint64_t a[static LANES])
{
    int x = 1, y = 0;
    uint64_t moved = a[x];
    for (unsigned i = 0; i < LANES - 1; i++) {
        const int to = (2 * x + 3 * y) % 5;
        x = y;
        y = to;
        const uint64_t here = a[x + 5 * y];
        a[x + 5 * y] = rotate_left(moved, (i + 1) * (i + 2) / 2 % 64);
        moved = here;
    }
}

/* FIPS 202, 3.2.4: the nonlinear step, row by row. */
static void chi(uint64_t a[static LANES])
{
    for (int row = 0; row < LANES; row += 5) {
        const uint64_t old[5] = {a[row], a[row + 1], a[row + 2], a[row + 3], a[row + 4]};
        for (int x = 0; x < 5; x++)
            a[row + x] = old[x] ^ (~old[(x + 1) % 5] & old[(x + 2) % 5]);
    }
}

static void permute(uint64_t a[static LANES])
{
    static const uint64_t constants[ROUNDS] = {
        0x0000000000000001, 0x0000000000008082, 0x800000000000808a, 0x8000000080008000,
        0x000000000000808b, 0x0000000080000001, 0x8000000080008081, 0x8000000000008009,
        0x000000000000008a, 0x0000000000000088, 0x0000000080008009, 0x000000008000000a,
        0x000000008000808b, 0x800000000000008b, 0x8000000000008089, 0x8000000000008003,
        0x8000000000008002, 0x8000000000000080, 0x000000000000800a, 0x800000008000000a,
        0x8000000080008081, 0x8000000000008080, 0x0000000080000001, 0x8000000080008008};
    for (int round = 0; round < ROUNDS; round++) {
        theta(a);
        rho_pi(a);
        chi(a);
        a[0] ^= constants[round];
    }
}

struct gm_hash gm_keccak256(const struct gm_bytes *parts, size_t part_count)
{
    uint64_t state[LANES] = {0};
    struct gm_hash hash;
    size_t at = 0;
    for (size_t i = 0; i < part_count; i++) {
        for (size_t j = 0; j < parts[i].size_bytes; j++) {
            state[at / 8] ^= (uint64_t)parts[i].data[j] << 8 * (at % 8);
            if (++at < RATE_BYTES)
                continue;
            permute(state);
            at = 0;
        }
    }
    state[at / 8] ^= (uint64_t)PADDING << 8 * (at % 8);
    state[RATE_BYTES / 8 - 1] ^= UINT64_C(1) << 63;
    permute(state);
    for (size_t i = 0; i < GM_HASH_SIZE / 8; i++)
        gm_store_u64(hash.bytes + 8 * i, state[i]);
    return hash;
}
