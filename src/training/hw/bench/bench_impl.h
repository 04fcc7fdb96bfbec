/* Inside the benchmark: what its parts share. */
#ifndef GM_HW_BENCH_IMPL_H
#define GM_HW_BENCH_IMPL_H

#include "backends/common/exec.h"
#include "training/hw/bench/bench.h"

struct gm_bench_state {
    struct gm_device *device;
    struct gm_device_info info;
    const struct gm_bench_options *options;
    const struct gm_bench_calls *calls;
    struct gm_report_device *out;
    double flops_per_s[GM_PROFILE_END]; /* the best so far, for estimates; 0: not known */
};

/* ---- how long ---- */

/* Samples of one figure, how long each is to last, and what takes longer at once is left out. */
uint32_t gm_bench_sample_count(const struct gm_bench_state *state);
double gm_bench_once_s_max(const struct gm_bench_state *state);
/* How often to repeat what takes `once_s`, so that it lasts as long as a sample. */
uint32_t gm_bench_repeats(const struct gm_bench_state *state, double once_s);

/* ---- while it runs ---- */

/* GM_CANCELLED when the person has had enough; says what comes now. */
enum gm_status gm_bench_next(const struct gm_bench_calls *calls, const char *what,
                             struct gm_error *err) GM_MUST_USE;
/* Whether this status means: too large for this device, go on without. */
bool gm_bench_too_large(enum gm_status status);
double gm_bench_now_s(void);
/* At least 1: a sample of no time cannot be. */
uint64_t gm_bench_ns(double seconds);

/* ---- one program ---- */

struct gm_bench_subject {
    struct gm_bench_state *state;
    struct gm_program *program; /* owned */
    struct gm_exec *exec;
    struct gm_buffer **in, **out;
};

/* Takes the program, in every case. Inputs hold small numbers. On failure nothing is held. */
enum gm_status gm_bench_subject_init(struct gm_bench_subject *subject, struct gm_bench_state *state,
                                     struct gm_program *program, enum gm_profile profile,
                                     enum gm_trace trace, struct gm_error *err) GM_MUST_USE;
void gm_bench_subject_fini(struct gm_bench_subject *subject);
enum gm_status gm_bench_subject_run(struct gm_bench_subject *subject, uint32_t iterations,
                                    double *seconds, struct gm_error *err) GM_MUST_USE;

/* Measures a program, which it takes, and adds the figure. `figure` has kind, profile, name, and
   work, flops and bytes of one iteration. Nothing is added when the device has no room for it. */
enum gm_status gm_bench_program(struct gm_bench_state *state, struct gm_program *program,
                                enum gm_trace trace, const struct gm_figure *figure,
                                struct gm_error *err) GM_MUST_USE;
/* Fills f32 tensors with small numbers and others with zeros: speed does not depend on them. */
enum gm_status gm_bench_fill(struct gm_device *device, struct gm_buffer *buffer,
                             const struct gm_tensor_desc *desc, struct gm_error *err) GM_MUST_USE;
/* Bytes that a program's operations read and write, each value counted whenever it is. */
uint64_t gm_bench_traffic_bytes(const struct gm_program *program);
/* A product of (m, k) and (k, n). */
enum gm_status gm_bench_product(uint64_t m, uint64_t n, uint64_t k, struct gm_program **out,
                                struct gm_error *err) GM_MUST_USE;

/* ---- the parts, in their order ---- */

enum gm_status gm_bench_moves(struct gm_bench_state *state, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_bench_latencies(struct gm_bench_state *state, enum gm_profile profile,
                                  struct gm_error *err) GM_MUST_USE;
enum gm_status gm_bench_streams(struct gm_bench_state *state, enum gm_profile profile,
                                struct gm_error *err) GM_MUST_USE;
enum gm_status gm_bench_products(struct gm_bench_state *state, enum gm_profile profile, bool small,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_bench_lora(struct gm_bench_state *state, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_bench_training(struct gm_bench_state *state, enum gm_profile profile,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_bench_sustained(struct gm_bench_state *state, struct gm_error *err) GM_MUST_USE;

#endif
