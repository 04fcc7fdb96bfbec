/* Computes the loss and the token accuracy of each sequence, whereas a job's own evaluation gives
   only a sum.

   Sequences wait in a queue, which is then sorted, so that each shares the longest prefix with the
   one before it. They are packed into rows as in training (tensors/packed/packed.h): a row computes
   a shared prefix once, and the output head runs only where there is a target. Each row gets a
   program of its own length, and has next to no padding. A score does not depend on the other
   sequences or on the device. */
#ifndef GM_EVAL_SCORER_H
#define GM_EVAL_SCORER_H

#include <stdatomic.h>

#include "backends/common/workspace.h"
#include "foundations/text/sample.h"
#include "training/model/model.h"

/* A sequence's score, summed over its target tokens. */
struct gm_score {
    double loss;
    uint64_t targets;
    uint64_t right; /* The number of targets that were the model's likeliest token. */
};

struct gm_scoring {
    struct gm_device *device;
    const struct gm_model *model;
    struct gm_buffer *const *weights; /* There are gm_model_value_count buffers. */
    enum gm_profile profile;
    const atomic_bool *stop; /* Setting this flag ends scoring with GM_CANCELLED. */
};

struct gm_scorer {
    struct gm_scoring scoring;
    struct gm_workspace workspace;
    struct gm_buf queue;
    struct gm_buf words;      /* The tokens and targets of the queued sequences. */
    size_t count, scored;     /* The number of queued sequences, and how many are done. */
    uint32_t row_tokens_max;  /* This limit is lowered whenever a row does not fit the device. */
    uint64_t computed_tokens; /* The tokens that the model has processed, including padding. */
};

void gm_scorer_init(struct gm_scorer *scorer, const struct gm_scoring *scoring);
void gm_scorer_fini(struct gm_scorer *scorer);

/* Queues tokens [from, to) as one sequence, whose first token is not a target. They must be in the
   model's vocabulary and fit its context. Their score has been added to *score by the time that the
   queue is empty again. */
enum gm_status gm_scorer_add(struct gm_scorer *scorer, const struct gm_sample_tokens *tokens,
                             size_t from, size_t to, struct gm_score *score,
                             struct gm_error *err) GM_MUST_USE;
/* Whether the queue holds so many tokens that it should be scored before it gets more. */
bool gm_scorer_is_full(const struct gm_scorer *scorer);
/* Scores the next row of a queue that is not empty. Nothing may be added until `count` is 0. */
enum gm_status gm_scorer_step(struct gm_scorer *scorer, struct gm_error *err) GM_MUST_USE;

#endif
