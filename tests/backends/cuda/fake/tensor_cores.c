/* The layouts are those of the PTX ISA: "Matrix Fragments for mma.m16n8k16 with floating point
   type", "Matrix Fragments for mma.m16n8k32" and "Register Fragments" of wgmma. */
#include "tensor_cores.h"

#include "fake.h"
#include "tensor_core_model.h"

enum { ROWS = 16, WORDS = 8 }; /* a row of a, or a column of b, has eight words in either type */

/* Four lanes share a row of a, and another row eight below it. */
static unsigned a_word(const struct fake_fragments *lanes, int row, int word)
{
    return lanes[row % 8 * 4 + word % 4].a[row / 8 + word / 4 * 2];
}

static unsigned b_word(const struct fake_fragments *lanes, int column, int word)
{
    return lanes[column * 4 + word % 4].b[word / 4];
}

static int c_lane(int row, int column)
{
    return row % 8 * 4 + column / 2;
}

static int c_register(int row, int column)
{
    return row / 8 * 2 + column % 2;
}

static float bf16_of(unsigned word, int term)
{
    const unsigned bits = word >> term % 2 * 16 << 16;
    float x;
    memcpy(&x, &bits, sizeof x);
    return x;
}

/* Returns the tensor core model of the fake GPU. A faulty one keeps `bits_off` bits too few. */
static struct fake_tensor_core gpu_tensor_core_model(unsigned bits_off)
{
    struct fake_tensor_core core = fake_tensor_core_of((int)fake.capability);
    core.fraction_bits -= (int)bits_off;
    return core;
}

void fake_mma(void *lanes)
{
    struct fake_fragments *all = lanes;
    const struct fake_tensor_core core = gpu_tensor_core_model(fake.tensor_bits_off);
    struct fake_columns b;
    for (int k = 0; k < FAKE_TERMS; k++) {
        for (int j = 0; j < FAKE_COLUMNS; j++)
            fake_columns_set(&b, k, j, bf16_of(b_word(all, j, k / 2), k));
    }
    for (int i = 0; i < ROWS; i++) {
        float a[FAKE_TERMS], sums[FAKE_COLUMNS];
        for (int k = 0; k < FAKE_TERMS; k++)
            a[k] = bf16_of(a_word(all, i, k / 2), k);
        for (int j = 0; j < FAKE_COLUMNS; j++)
            sums[j] = all[c_lane(i, j)].c[c_register(i, j)];
        fake_tensor_core_row(core, a, &b, sums);
        for (int j = 0; j < FAKE_COLUMNS; j++)
            all[c_lane(i, j)].c[c_register(i, j)] = sums[j];
    }
}

static int int8_dot(const unsigned a[WORDS], const unsigned b[WORDS])
{
    int sum = 0;
    for (int k = 0; k < 4 * WORDS; k++)
        sum += ((const signed char *)a)[k] * ((const signed char *)b)[k];
    return sum;
}

void fake_mma_int8(void *lanes)
{
    struct fake_fragments *all = lanes;
    unsigned a[ROWS][WORDS], b[FAKE_COLUMNS][WORDS];
    for (int word = 0; word < WORDS; word++) {
        for (int i = 0; i < ROWS; i++)
            a[i][word] = a_word(all, i, word);
        for (int j = 0; j < FAKE_COLUMNS; j++)
            b[j][word] = b_word(all, j, word);
    }
    for (int i = 0; i < ROWS; i++) {
        for (int j = 0; j < FAKE_COLUMNS; j++)
            all[c_lane(i, j)].c_int[c_register(i, j)] += (unsigned)int8_dot(a[i], b[j]);
    }
}

void fake_wgmma(const struct fake_operands *x, float c[24][4])
{
    const struct fake_tensor_core core =
        gpu_tensor_core_model(fake.tensor_bits_off + fake.wgmma_bits_off);
    for (int first = 0; first < 48; first += FAKE_COLUMNS) {
        struct fake_columns b;
        for (int k = 0; k < FAKE_TERMS; k++) {
            for (int j = 0; j < FAKE_COLUMNS; j++)
                fake_columns_set(&b, k, j, bf16_of(x->b[first + j][k / 2], k));
        }
        for (int i = 0; i < 2; i++) {
            float a[FAKE_TERMS], sums[FAKE_COLUMNS];
            for (int k = 0; k < FAKE_TERMS; k++)
                a[k] = bf16_of(x->a[i][k / 2], k);
            for (int j = 0; j < FAKE_COLUMNS; j++)
                sums[j] = c[(first + j) / 2][2 * i + j % 2];
            fake_tensor_core_row(core, a, &b, sums);
            for (int j = 0; j < FAKE_COLUMNS; j++)
                c[(first + j) / 2][2 * i + j % 2] = sums[j];
        }
    }
}
