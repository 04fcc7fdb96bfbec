/* A buyer's own replays: results that a broker keeps are computed again on a device of the buyer's.
   Before the buyer draws, the broker has said which results there are, what they were computed
   from, and what the job's weights are; so it cannot choose its answers by what is asked for. */
#ifndef GM_CLIENT_OWN_REPLAYS_H
#define GM_CLIENT_OWN_REPLAYS_H

#include "backends/common/backend.h"
#include "roles/client/market.h"

#define GM_RECIPE_DIFFERS                                                                          \
    "the broker runs another recipe than this job's; give the --set options that it was "          \
    "submitted with"

/* Whether the step, done whole by the buyer, gives the job's weights. */
enum gm_redo_weights {
    GM_REDO_UNTIED, /* not known: not all of the step was computed, or the job has gone on */
    GM_REDO_TIED,
    GM_REDO_OTHERS, /* it gives others */
};

struct gm_redo {
    bool rounds;          /* under DiLoCo a step is a round, and its results are replicas */
    uint32_t step;        /* whose results are kept */
    uint32_t shard_count; /* results that the step has */
    uint64_t kept;        /* of them, those that the broker listed */
    uint64_t drawn;
    uint64_t right; /* of those drawn: listed, signed, and what comes out here */
    uint64_t gone; /* of those drawn: the broker did not have the result, or its inputs, any more */
    char
        wrong[GM_ERROR_TEXT_SIZE]; /* the first that was not right: which, why, and who signed it */
    enum gm_redo_weights weights;
};

/* Draws up to `count` of the results that the broker keeps, without repeats; when that is the whole
   step, reduces them and updates the state, too. `recipe`: the one that the job must have, or NULL
   for the one that the broker names. What is not right is counted, not an error.
     GM_NOT_FOUND   the broker keeps nothing that can be redone;
     GM_UNTRUSTED   what it says does not fit together.
   Blocks for as long as the tasks take. */
enum gm_status gm_redo_run(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                           struct gm_device *device, const struct gm_hash *recipe, uint64_t count,
                           struct gm_redo *out, struct gm_error *err) GM_MUST_USE;

#endif
