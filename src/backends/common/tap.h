/* A tap passes committed tensors (those whose hashes are part of a task's result) to a reader, in
   pieces of bounded size. It reads them either from where they are stored, or during a run as soon
   as each is written. A tapped run needs no more device memory than any other. */
#ifndef GM_BACKENDS_COMMON_TAP_H
#define GM_BACKENDS_COMMON_TAP_H

#include "backends/common/exec.h"

/* A piece of a tensor's bytes, in row-major order. The pieces of one tensor arrive in order. For a
   tiled tensor (trust/merkle/tile.h), each piece but the last consists of whole bands of 16 rows.
   Pieces of different tensors may be interleaved. */
struct gm_tap_piece {
    uint64_t iteration;
    /* The tensor's number in the task's original program, before the memory plan rewrote it. */
    gm_value value;
    uint64_t offset_bytes;
    struct gm_bytes bytes; /* valid only during the `take` callback */
};

struct gm_tap {
    void *ctx;
    /* Returns whether the reader wants this value. It may be called many times for one value. */
    bool (*wants)(void *ctx, uint64_t iteration, gm_value value);
    enum gm_status (*take)(void *ctx, const struct gm_tap_piece *piece, struct gm_error *err);
};

/* A tensor, or a range of its rows (a band), that is ready to be read from the device. */
struct gm_tap_source {
    uint64_t iteration;
    gm_value value;
    uint64_t offset_bytes; /* where the band starts within the tensor */
    uint64_t size_bytes;   /* the band's size */
    struct gm_device *device;
    /* The data is in `buffer` if that is set. Otherwise it is value `at` in the arena of
       `prepared`. */
    struct gm_buffer *buffer;
    struct gm_prepared *prepared;
    gm_value at;
};

/* Passes all of the source's bytes to the tap's reader. `program` is the task's original program.
   Returns GM_CANCELLED if the device was stopped. */
enum gm_status gm_tap_feed(const struct gm_tap *tap, const struct gm_program *program,
                           const struct gm_tap_source *source, struct gm_error *err) GM_MUST_USE;

/* The state of a tap while it is attached to the runs of a traced gm_exec. */
struct gm_tapping {
    struct gm_device_watch watch;
    /* The watch that the device had before the tap was attached. It is still notified. */
    const struct gm_device_watch *outer;
    const struct gm_tap *tap;
    const struct gm_program *program;
    struct gm_exec *exec;
    struct gm_device *device;
    /* The tap's first error. After an error, the run continues without the tap. */
    enum gm_status status;
    struct gm_error err;
};

/* Attaches the tap. Until gm_tapping_end, the device must run only `exec`, which was made for
   `program`. */
void gm_tapping_begin(struct gm_tapping *tapping, const struct gm_tap *tap,
                      const struct gm_program *program, struct gm_exec *exec,
                      struct gm_device *device);
void gm_tapping_end(struct gm_tapping *tapping);

#endif
