/* The device's part of decoding: the cache, the states of stateful layers, and programs for batches
   of several sizes, which are prepared when they are first needed. */
#ifndef GM_ROLLOUT_DECODE_DEVICE_H
#define GM_ROLLOUT_DECODE_DEVICE_H

#include "backend/exec.h"
#include "kernels/num/span.h"
#include "rollout/decode_program.h"

enum { GM_DECODE_ROWS_MAX = 256, GM_DECODE_SIZES = 12 };

/* The inputs of one run, and its results. Rows from `count` on are made idle. */
struct gm_decode_batch {
    uint32_t count;
    uint32_t ids[GM_DECODE_ROWS_MAX], positions[GM_DECODE_ROWS_MAX];
    uint32_t spans[GM_DECODE_ROWS_MAX][GM_SPAN_WORDS], draws[GM_DECODE_ROWS_MAX][2];
    uint32_t tokens[GM_DECODE_ROWS_MAX];
    float losses[GM_DECODE_ROWS_MAX];
};

struct gm_decode_run {
    struct gm_program *program;
    struct gm_exec *exec;
    struct gm_buffer *inputs[GM_DECODE_INPUTS], *results[GM_DECODE_RESULTS];
};

/* The caller sets the first four. */
struct gm_decode_device {
    struct gm_device *device;
    const struct gm_model *model;
    struct gm_buffer *const *weights; /* gm_model_value_count of them; not owned */
    struct gm_decode_shape shape;     /* `rows`: the most that are sampled at a time */

    uint32_t fill_rows; /* the most that fill the cache at a time; 0 for a model with a state */
    struct gm_decode_run runs[2][GM_DECODE_SIZES]; /* those that fill, and those that sample */
    uint32_t kept_count;
    struct gm_buffer **inputs, **outputs; /* as a program takes them */
};

/* GM_LIMIT or GM_NO_MEMORY: it does not fit. On failure nothing is held. */
enum gm_status gm_decode_device_open(struct gm_decode_device *d, struct gm_error *err) GM_MUST_USE;
void gm_decode_device_close(struct gm_decode_device *d);

void gm_decode_row_idle(struct gm_decode_batch *batch, uint32_t row);
/* How many of `count` tokens should fill the cache next, so that few rows are idle. */
uint32_t gm_decode_fill_count(const struct gm_decode_device *d, uint64_t count);
enum gm_status gm_decode_batch_run(struct gm_decode_device *d, struct gm_decode_batch *batch,
                                   bool samples, struct gm_error *err) GM_MUST_USE;

#endif
