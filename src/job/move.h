/* Migration of a job from one broker to another: which job it is, its step and its state. Its bytes
   are a blob. Submitted in place of the recipe's name they make a broker go on from there;
   docs/internals/format-move.md has the folder that holds them with all other blobs. */
#ifndef GM_JOB_MOVE_H
#define GM_JOB_MOVE_H

#include <stdbool.h>

#include "base/bytes.h"
#include "trust/hash.h"

enum {
    GM_MOVE_ENCODED_MAX = 16 << 20,
    GM_MOVE_POINT_BYTES = 8, /* the loss of a step, and the validation loss, as f32 */
    GM_MOVE_PENDING_MAX = 32,
};

struct gm_move {
    struct gm_hash recipe;
    uint32_t step;         /* so many are done */
    struct gm_bytes state; /* the roots of its tensors, one after the other */
    struct gm_bytes losses;
    /* An earlier state that has the lowest validation loss; step 0: none. It needs version 2. */
    uint32_t best_step;
    struct gm_bytes best;
    /* Earlier states whose evaluations had not ended, newest first. They need version 3. */
    uint32_t pending_count;
    struct gm_move_pending {
        uint32_t step;
        struct gm_bytes state;
    } pending[GM_MOVE_PENDING_MAX];
};

/* Whether such a job takes pending evaluations along. One of a single task rarely lags, and its job
   must be able to move to an older broker. A round of DiLoCo waits for its evaluation. */
struct gm_recipe;
bool gm_move_takes_pending(const struct gm_recipe *recipe);

enum gm_status gm_move_encode(const struct gm_move *move, struct gm_buf *out) GM_MUST_USE;
/* Views point into `bytes`. GM_UNSUPPORTED: a newer version. */
enum gm_status gm_move_decode(struct gm_bytes bytes, struct gm_move *out,
                              struct gm_error *err) GM_MUST_USE;
/* Of bytes that are this or a recipe: whether they are this, of whatever version. */
bool gm_move_is(struct gm_bytes bytes);

#endif
