/* The checkpoint with which a job migrates from one broker to another. It names the job, its step
   and its state, and is stored as a blob. Submitting that blob's hash in place of the recipe's
   makes a broker resume the job there. docs/internals/format-move.md describes the folder that
   holds it with all other blobs. */
#ifndef GM_JOB_MOVE_H
#define GM_JOB_MOVE_H

#include "foundations/base/bytes.h"
#include "foundations/trust/hash.h"

enum {
    GM_MOVE_ENCODED_MAX = 16 << 20,
    /* A point of the loss curve holds a step's training loss and validation loss, each as f32. */
    GM_MOVE_POINT_BYTES = 8,
    GM_MOVE_PENDING_MAX = 32,
};

struct gm_move {
    struct gm_hash recipe;
    uint32_t step;         /* This many steps are complete. */
    struct gm_bytes state; /* These are the Merkle roots of the state's tensors, concatenated. */
    struct gm_bytes losses;
    /* These hold the earlier state with the lowest validation loss, which needs version 2 of the
       format. `best_step` is 0 if there is none. */
    uint32_t best_step;
    struct gm_bytes best;
    /* These are earlier states whose evaluations had not ended, newest first. They need version 3
       of the format. */
    uint32_t pending_count;
    struct gm_move_pending {
        uint32_t step;
        struct gm_bytes state;
    } pending[GM_MOVE_PENDING_MAX];
};

/* gm_move_takes_pending says whether a job's unfinished evaluations migrate with it. An evaluation
   of a single task stays behind, because it rarely lags. DiLoCo has none, since each round waits
   for its evaluation. */
struct gm_recipe;
bool gm_move_takes_pending(const struct gm_recipe *recipe);

enum gm_status gm_move_encode(const struct gm_move *move, struct gm_buf *out) GM_MUST_USE;
/* The views in `out` point into `bytes`. Returns GM_UNSUPPORTED for a newer version of the
   format. */
enum gm_status gm_move_decode(struct gm_bytes bytes, struct gm_move *out,
                              struct gm_error *err) GM_MUST_USE;
/* Returns whether the bytes are a migration checkpoint of any version, rather than a recipe. */
bool gm_move_is(struct gm_bytes bytes);

#endif
