/* A job's loss curve. Kept as long as the job is. */
#ifndef GM_BROKER_JOBS_LOSS_CURVE_H
#define GM_BROKER_JOBS_LOSS_CURVE_H

#include "broker/state/state.h"

/* A federated job has no training loss. This NaN in its place marks a round that changed nothing,
   so the mark is stored, undone and moved with the curve, and every client reads it as no loss. */
#define GM_BROKER_LOSS_EMPTY_ROUND (UINT32_MAX - 1)

/* The loss of this step, and the validation loss of the state before it. What was noted of
   the step before, and then undone, is replaced. */
enum gm_status gm_broker_loss_curve_note(struct gm_broker_job *job, uint32_t step, bool validation,
                                         uint32_t loss) GM_MUST_USE;
/* For loading: a block, as it was stored. */
enum gm_status gm_broker_loss_curve_load(struct gm_broker_job *job, uint32_t block,
                                         struct gm_bytes bytes) GM_MUST_USE;
/* What was noted for an earlier job, up to the state of `step`. */
enum gm_status gm_broker_loss_curve_import(struct gm_broker_job *job, uint32_t step,
                                           struct gm_bytes points) GM_MUST_USE;
/* A view of a block's bytes: GM_POINT_BYTES a point (message/message.h). */
struct gm_bytes gm_broker_loss_curve_block(const struct gm_broker_job *job, uint32_t block);
/* How many steps so far have that mark; *last is the latest of them. */
uint32_t gm_broker_loss_curve_empty_rounds(const struct gm_broker_job *job, uint32_t *last);
/* Serves CURVE_ASK. */
enum gm_status gm_broker_loss_curve_ask(struct gm_broker *broker,
                                        const struct gm_msg_curve_ask *ask) GM_MUST_USE;

/* Where the job ends unless an evaluation after this step is better (job/best.h). */
uint32_t gm_broker_loss_curve_last_step(const struct gm_broker_job *job, uint32_t step);
bool gm_broker_loss_curve_evaluated(const struct gm_broker_job *job, uint32_t step);

/* The training loss of a step; the job's last one where the curve has none. */
uint32_t gm_broker_loss_curve_at(const struct gm_broker_job *job, uint32_t step);
/* The losses that belong to the job's newest state, also while a recheck is at an earlier step. */
uint32_t gm_broker_loss_newest(const struct gm_broker_job *job);
uint32_t gm_broker_loss_curve_validation(const struct gm_broker_job *job);

#endif
