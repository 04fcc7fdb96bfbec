/* Feeding a job at a broker (job/feed.h) that was composed from prompts. */
#ifndef GM_CLIENT_FEEDER_H
#define GM_CLIENT_FEEDER_H

#include "client/market.h"
#include "rollout/grpo.h"
#include "rollout/schedule.h"

struct gm_feeder {
    struct gm_market *market;
    const struct gm_composed *composed;
    uint8_t job[GM_ID_BYTES];
};

/* What the broker has, and its answers to the feed of `step`, or with UINT64_MAX to its last
   one. */
enum gm_status gm_feeder_ask(const struct gm_feeder *feeder, uint64_t step,
                             struct gm_msg_feeds *out, struct gm_error *err) GM_MUST_USE;

/* The batch that the broker's step samples. */
struct gm_rollout_batch gm_feeder_batch(const struct gm_composed *composed, uint32_t step);

/* The answers of one step. */
struct gm_fed_answers {
    struct gm_hash name;
    struct gm_buf blob;
    struct gm_rollouts rollouts; /* their tokens point into the blob */
    /* For each answer, the loss at every position of its row, of the token after it. */
    const float **losses;
};
/* gm_fed_answers_fini follows in any case. */
enum gm_status gm_feeder_answers_get(const struct gm_feeder *feeder, uint32_t step,
                                     const uint8_t name[static GM_ROOT_BYTES],
                                     struct gm_fed_answers *out, struct gm_error *err) GM_MUST_USE;
void gm_fed_answers_fini(struct gm_fed_answers *answers);

/* Appends the feed of `step`: the job's next prompts, and rows that are made from `rewarded`, the
   answers of the step before, unless that is NULL or of an evaluation. GM_STALE: the job does not
   take it now. */
enum gm_status gm_feeder_append(const struct gm_feeder *feeder, uint32_t step,
                                const struct gm_fed_answers *rewarded,
                                struct gm_error *err) GM_MUST_USE;

/* Ends the job before `step`, or else only asks for the weights there, which an older broker is not
   told. It fails with GM_STALE unless `answers` are the job's last ones. */
enum gm_status gm_feeder_halt(const struct gm_feeder *feeder, uint32_t step,
                              const struct gm_hash *answers, bool ends_job,
                              struct gm_error *err) GM_MUST_USE;

#endif
