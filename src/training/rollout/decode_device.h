/* The batch size changes at almost every step of continuous batching, but a program has fixed
   shapes, and sampling has to share the device's memory with training.

   This module therefore keeps prefill and sampling programs for a few batch sizes, plans each at
   its first use, and pads a batch with idle rows. Nearly all of its memory lies in one workspace:
   first the programs' arena, and then the KV cache and the states of recurrent layers.

   Training may overwrite the workspace between two rounds of sampling. Plans, addresses and graphs
   stay valid, and no round relies on what the workspace holds when it begins. */
#ifndef GM_ROLLOUT_DECODE_DEVICE_H
#define GM_ROLLOUT_DECODE_DEVICE_H

#include "backends/common/exec.h"
#include "kernels/num/span.h"
#include "training/rollout/decode_program.h"

enum { GM_DECODE_ROWS_MAX = 256, GM_DECODE_SIZES = 12 };

/* A batch holds the inputs and results of one forward pass. Rows from `count` on are padding. */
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

/* All prefill programs share one set of input and output buffers, and all sampling programs
   another. */
struct gm_decode_buffers {
    struct gm_buffer **inputs, **outputs;
};

/* The caller sets the first three fields, and zeroes the rest. */
struct gm_decode_device {
    struct gm_workspace *workspace;
    const struct gm_model *model;
    struct gm_decode_shape shape; /* `shape.rows` is the size of the largest sampling batch. */

    struct gm_workspace_user user;
    /* The first index is 0 for prefill and 1 for sampling, and the second selects the batch
       size. */
    struct gm_decode_run runs[2][GM_DECODE_SIZES];
    struct gm_decode_buffers buffers[2];
    /* These buffers are views into the workspace. */
    struct gm_buffer *views[8 * GM_MODEL_LAYERS_MAX];
    uint32_t view_count;
};

struct gm_decode_memory {
    uint64_t workspace_bytes, other_bytes;
};
/* Lowers the shape's `cache_rows`, and if need be its `rows`, until decoding takes at most
   `limit_bytes` beside the weights, or only one answer is left. Nothing is allocated on the
   device. */
enum gm_status gm_decode_shape_fit_memory(const struct gm_device *device,
                                          const struct gm_model *model, uint64_t limit_bytes,
                                          struct gm_decode_shape *shape,
                                          struct gm_decode_memory *out,
                                          struct gm_error *err) GM_MUST_USE;
/* Halves the prefill batch, which is the last resort because it makes prefill slow. It returns
   false if the batch has one token already. */
bool gm_decode_prefill_halve(struct gm_decode_shape *shape);

/* Begins a round of sampling with gm_model_value_count weights, which must outlast the round. It
   fails with GM_LIMIT or GM_NO_MEMORY if the shape does not fit. */
enum gm_status gm_decode_device_begin(struct gm_decode_device *d, struct gm_buffer *const *weights,
                                      struct gm_error *err) GM_MUST_USE;
/* Frees everything but the workspace. Another round of sampling may follow, also with another
   shape. */
void gm_decode_device_clear(struct gm_decode_device *d);

void gm_decode_row_pad(struct gm_decode_batch *batch, uint32_t row);
/* Returns how many of `count` tokens to prefill in the next batch, so that it needs little
   padding. */
uint32_t gm_decode_prefill_count(const struct gm_decode_device *d, uint64_t count);
/* Rounds `count` up to the next batch size for which there is a program. */
uint32_t gm_decode_padded_batch_rows(uint32_t count);
/* Copies the recurrent state that the last prefill has left into one row of the sampling batch. */
enum gm_status gm_decode_prefill_state_copy_to_row(struct gm_decode_device *d, uint32_t row,
                                                   struct gm_error *err) GM_MUST_USE;
/* Returns the size of one sequence's recurrent state. */
uint64_t gm_decode_state_size_bytes(const struct gm_decode_device *d);
/* Copies the recurrent state of a row of the sampling batch, or of the prefill's row 0, to the
   host. */
enum gm_status gm_decode_state_save(struct gm_decode_device *d, bool samples, uint32_t row,
                                    uint8_t *state, struct gm_error *err) GM_MUST_USE;
/* Loads a state saved by gm_decode_state_save, for the next prefill to continue from. */
enum gm_status gm_decode_state_load(struct gm_decode_device *d, const uint8_t *state,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_decode_batch_run(struct gm_decode_device *d, struct gm_decode_batch *batch,
                                   bool samples, struct gm_error *err) GM_MUST_USE;

#endif
