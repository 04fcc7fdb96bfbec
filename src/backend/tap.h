/* Hands committed values to a reader in bounded pieces: from wherever they are kept, or during a
   run, each one as soon as it has been written. Such a run takes no more device memory than any
   other. */
#ifndef GM_BACKEND_TAP_H
#define GM_BACKEND_TAP_H

#include "backend/exec.h"

/* Bytes of a committed value, row-major. The pieces of one value come in order, and those of a
   tiled value (trust/merkle/tile.h) are whole bands of 16 rows but for the last. Pieces of
   different values may alternate. */
struct gm_tap_piece {
    uint64_t iteration;
    gm_value value; /* of the task's program, whatever the plan made of it */
    uint64_t offset_bytes;
    struct gm_bytes bytes; /* valid during the call */
};

struct gm_tap {
    void *ctx;
    /* May be asked about a value any number of times. */
    bool (*wants)(void *ctx, uint64_t iteration, gm_value value);
    enum gm_status (*take)(void *ctx, const struct gm_tap_piece *piece, struct gm_error *err);
};

/* A value, or a band of its rows, that can be read now. */
struct gm_tap_source {
    uint64_t iteration;
    gm_value value;
    uint64_t offset_bytes; /* of the band in the value */
    uint64_t size_bytes;   /* of the band */
    struct gm_device *device;
    /* Where it lies: a buffer of its own, else value `at` in the arena of `prepared`. */
    struct gm_buffer *buffer;
    struct gm_prepared *prepared;
    gm_value at;
};

/* Gives the tap all of the source. `program` is the task's. GM_CANCELLED: the device was stopped.
 */
enum gm_status gm_tap_feed(const struct gm_tap *tap, const struct gm_program *program,
                           const struct gm_tap_source *source, struct gm_error *err) GM_MUST_USE;

/* A tap on the runs of a traced exec. */
struct gm_tapping {
    struct gm_device_watch watch;
    const struct gm_device_watch *outer; /* the device's own, which is told as before */
    const struct gm_tap *tap;
    const struct gm_program *program;
    struct gm_exec *exec;
    struct gm_device *device;
    enum gm_status status; /* the first failure, after which the run goes on without the tap */
    struct gm_error err;
};

/* Until gm_tapping_end the device runs nothing but `exec`, which was made for `program`. */
void gm_tapping_begin(struct gm_tapping *tapping, const struct gm_tap *tap,
                      const struct gm_program *program, struct gm_exec *exec,
                      struct gm_device *device);
void gm_tapping_end(struct gm_tapping *tapping);

#endif
