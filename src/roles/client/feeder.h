/* The buyer's side of a fed job (job/feed.h) that was composed from prompts: it sends the broker
   each step's data, and downloads the generated answers. */
#ifndef GM_CLIENT_FEEDER_H
#define GM_CLIENT_FEEDER_H

#include "roles/client/market.h"
#include "training/rollout/grpo.h"
#include "training/rollout/schedule.h"

struct gm_feeder {
    struct gm_market *market;
    const struct gm_composed *composed;
    uint8_t job[GM_ID_BYTES];
};

/* Asks which feeds the broker has, and for the answers that were generated for `step`. UINT64_MAX
   stands for the last step that was fed. */
enum gm_status gm_feeder_status_get(const struct gm_feeder *feeder, uint64_t step,
                                    struct gm_msg_feeds *out, struct gm_error *err) GM_MUST_USE;

/* Returns the batch of prompts for which answers are sampled in `step`, as the broker counts
   steps. */
struct gm_rollout_batch gm_feeder_batch_for_step(const struct gm_composed *composed, uint32_t step);

/* The answers that the model generated in one step. */
struct gm_fed_answers {
    struct gm_hash name;
    struct gm_buf blob;
    struct gm_rollouts rollouts; /* The rollouts' tokens point into `blob`. */
    /* For each answer, an array with the loss of the next token at every position of its row. */
    const float **losses;
};
/* Downloads the answers of `step` from the blob `name`. The caller must call gm_fed_answers_fini
   even if this fails. */
enum gm_status gm_feeder_answers_get(const struct gm_feeder *feeder, uint32_t step,
                                     const uint8_t name[static GM_ROOT_BYTES],
                                     struct gm_fed_answers *out, struct gm_error *err) GM_MUST_USE;
void gm_fed_answers_fini(struct gm_fed_answers *answers);

/* Sends the feed of `step`: the job's next prompts, and training rows made from `rewarded`, the
   previous step's answers (unless that is NULL or belongs to an evaluation). Returns GM_STALE if
   the job does not accept this feed now. */
enum gm_status gm_feeder_append(const struct gm_feeder *feeder, uint32_t step,
                                const struct gm_fed_answers *rewarded,
                                struct gm_error *err) GM_MUST_USE;

/* With `ends_job`, stops the job before `step`. Otherwise it only asks for the weights at that
   step. Returns GM_STALE unless `answers` are the job's
   latest. */
enum gm_status gm_feeder_halt(const struct gm_feeder *feeder, uint32_t step,
                              const struct gm_hash *answers, bool ends_job,
                              struct gm_error *err) GM_MUST_USE;

#endif
