/* What the tests of the CUDA backend share: opening devices of the fake driver (fake/fake.h), and
   asking it what it was made to do. */
#ifndef GM_TESTS_CUDA_KIT_H
#define GM_TESTS_CUDA_KIT_H

#include "backends/common/exec.h"
#include "backends/registry.h"

/* The first device. `level` as in gm_device_options. */
struct gm_device *cuda_open(const char *level);
struct gm_device *cuda_open_tuned(const struct gm_tuning *tuning);
struct gm_device *cuda_open_limited(uint64_t memory_bytes_max);
/* The reference: one thread of the CPU. */
struct gm_device *reference_open(void);
/* The same bits sooner: its best level, on all threads. */
struct gm_device *processor_open(void);
/* One of the fake's counters: "kernels", "graphs", ... */
uint64_t cuda_counter(const char *name);

struct gm_buffer *buffer_new(struct gm_device *device, uint64_t size_bytes);
/* A buffer with these floats. */
struct gm_buffer *buffer_of(struct gm_device *device, const float *x, uint64_t count);

/* A program of one operation on f32 inputs "a", "b" of these shapes, with output "y". */
struct gm_program *program_matmul(uint64_t m, uint64_t k, uint64_t n);
struct gm_program *program_add(uint64_t rows, uint64_t cols);
/* y = (a + b) + b: with a value in between. */
struct gm_program *program_add_twice(uint64_t rows, uint64_t cols);
/* y = a + rows of b: launched with as many rows. */
struct gm_program *program_add_row(uint64_t rows, uint64_t cols);
/* Attention with heads of 64 dimensions, inputs q, k, v and do, outputs o, m, l and, with
   `gradients`, dq, dk, dv. */
struct attention {
    uint64_t batch, t_count, heads, kv_heads;
    bool causal;
    uint64_t head_dim;
};
enum { ATTENTION_OUTPUTS = 6 };
struct gm_program *program_attention(const struct attention *s, bool gradients);
/* y = table[ids], table (4, 2), ids (3). */
struct gm_program *program_embedding(void);

#endif
