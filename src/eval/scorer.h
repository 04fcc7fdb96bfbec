/* Gives the loss and the token accuracy of each sequence, where a job's evaluation gives only a
   sum.

   Sequences wait in a queue, which is then sorted, so that each has the most in common with the one
   before it. They are packed into rows as in training (core/packed/packed.h): a row computes a
   shared prefix once, and the head runs only where there is a target. Each row gets a program of
   its own length, and has next to no padding. A score does not depend on the other sequences or on
   the device. */
#ifndef GM_EVAL_SCORER_H
#define GM_EVAL_SCORER_H

#include <stdatomic.h>

#include "backend/workspace.h"
#include "model/model.h"
#include "text/sample.h"

/* These are sums over the targets. */
struct gm_score {
    double loss;
    uint64_t targets;
    uint64_t right; /* So many targets are the model's likeliest token. */
};

struct gm_scoring {
    struct gm_device *device;
    const struct gm_model *model;
    struct gm_buffer *const *weights; /* There are gm_model_value_count buffers. */
    enum gm_profile profile;
    const atomic_bool *stop; /* This flag ends scoring with GM_CANCELLED. */
};

struct gm_scorer {
    struct gm_scoring scoring;
    struct gm_workspace workspace;
    struct gm_buf queue;
    struct gm_buf words;      /* This holds the tokens and targets of the queue's sequences. */
    size_t count, scored;     /* The queue has so many sequences, and so many of them are done. */
    uint32_t row_tokens_max;  /* It falls whenever a row does not fit the device. */
    uint64_t computed_tokens; /* So many have passed through the layers, with padding. */
};

void gm_scorer_init(struct gm_scorer *scorer, const struct gm_scoring *scoring);
void gm_scorer_fini(struct gm_scorer *scorer);

/* Queues the tokens from `from` up to `to`, of which the first is no target. They must be in the
   model's vocabulary and fit its positions. Their score has been added to *score once the queue is
   empty again. */
enum gm_status gm_scorer_add(struct gm_scorer *scorer, const struct gm_sample_tokens *tokens,
                             size_t from, size_t to, struct gm_score *score,
                             struct gm_error *err) GM_MUST_USE;
/* Whether the queue holds so many tokens that it should be scored before it gets more. */
bool gm_scorer_is_full(const struct gm_scorer *scorer);
/* Scores the next row of a queue that is not empty. Nothing may be added until `count` is 0. */
enum gm_status gm_scorer_step(struct gm_scorer *scorer, struct gm_error *err) GM_MUST_USE;

#endif
