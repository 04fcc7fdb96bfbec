/* The device's part of decoding: the KV cache, the states of recurrent layers, and programs for
   batches of several sizes, which are planned when they are first needed.

   Nearly all of its memory lies in a workspace, first the programs' arena and then the cache and
   the states. Training may use the same workspace between two rounds of sampling, which leaves
   plans, addresses and graphs valid. Nothing relies on what the workspace holds when a round
   begins. */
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

/* The buffers of the prefill programs or of the sampling ones, in a program's order. */
struct gm_decode_buffers {
    struct gm_buffer **inputs, **outputs;
};

/* The caller sets the first three, and zeroes the rest. */
struct gm_decode_device {
    struct gm_workspace *workspace;
    const struct gm_model *model;
    struct gm_decode_shape shape; /* `rows`: the most that are sampled at a time */

    struct gm_workspace_user user;
    struct gm_decode_run runs[2][GM_DECODE_SIZES]; /* by whether they sample, and their size */
    struct gm_decode_buffers buffers[2];
    struct gm_buffer *views[8 * GM_MODEL_LAYERS_MAX]; /* all that those have in the workspace */
    uint32_t view_count;
};

struct gm_decode_memory {
    uint64_t workspace_bytes, other_bytes;
};
/* Lowers the shape's `cache_rows`, and if need be its `rows`, until decoding takes at most so much
   memory beside the weights, or else to one answer. Nothing is allocated on the device. */
enum gm_status gm_decode_fit(const struct gm_device *device, const struct gm_model *model,
                             uint64_t limit_bytes, struct gm_decode_shape *shape,
                             struct gm_decode_memory *out, struct gm_error *err) GM_MUST_USE;
/* The last resort, since it makes prompts slow. Returns false if a batch has one token already. */
bool gm_decode_prefill_halve(struct gm_decode_shape *shape);

/* Begins a round of sampling with gm_model_value_count weights, which must outlast the round.
   GM_LIMIT or GM_NO_MEMORY: it does not fit. */
enum gm_status gm_decode_device_begin(struct gm_decode_device *d, struct gm_buffer *const *weights,
                                      struct gm_error *err) GM_MUST_USE;
/* Frees all but the workspace. Another round may follow, also with another shape. */
void gm_decode_device_clear(struct gm_decode_device *d);

void gm_decode_row_idle(struct gm_decode_batch *batch, uint32_t row);
/* How many of `count` tokens should fill the cache next, so that few rows are idle. */
uint32_t gm_decode_fill_count(const struct gm_decode_device *d, uint64_t count);
/* Returns the size of the smallest batch with at least so many rows. */
uint32_t gm_decode_batch_rows(uint32_t count);
/* Gives a row of the sampling batch the recurrent state that the last prefill has left. */
enum gm_status gm_decode_state_fork(struct gm_decode_device *d, uint32_t row,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_decode_batch_run(struct gm_decode_device *d, struct gm_decode_batch *batch,
                                   bool samples, struct gm_error *err) GM_MUST_USE;

#endif
