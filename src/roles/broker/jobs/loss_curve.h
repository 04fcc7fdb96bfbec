/* A job's loss curve. Kept as long as the job is. */
#ifndef GM_BROKER_JOBS_LOSS_CURVE_H
#define GM_BROKER_JOBS_LOSS_CURVE_H

#include "roles/broker/state/state.h"

/* Records the training loss of `step` or, with `validation`, the validation loss of the state
   before it. This replaces any value from an earlier run of the step that was undone. */
enum gm_status gm_broker_loss_curve_note(struct gm_broker_job *job, uint32_t step, bool validation,
                                         uint32_t loss) GM_MUST_USE;
/* Loads one stored block of the job's loss curve. */
enum gm_status gm_broker_loss_curve_load(struct gm_broker_job *job, uint32_t block,
                                         struct gm_bytes bytes) GM_MUST_USE;
/* Copies the losses of an earlier job that this one continues, up to the state of `step`. */
enum gm_status gm_broker_loss_curve_import(struct gm_broker_job *job, uint32_t step,
                                           struct gm_bytes points) GM_MUST_USE;
/* Returns a view of one block of the curve, with GM_POINT_BYTES for each point
   (message/message.h). */
struct gm_bytes gm_broker_loss_curve_block(const struct gm_broker_job *job, uint32_t block);
/* Counts the federated rounds so far that changed nothing. *last receives the latest of them. */
uint32_t gm_broker_loss_curve_empty_rounds(const struct gm_broker_job *job, uint32_t *last);
/* Handles a CURVE_ASK request, which downloads part of the loss curve. */
enum gm_status gm_broker_loss_curve_ask(struct gm_broker *broker,
                                        const struct gm_msg_curve_ask *ask) GM_MUST_USE;

/* Returns the step at which the job ends, unless an evaluation after `step` improves on the best
   one and so delays early stopping (job/best.h). */
uint32_t gm_broker_loss_curve_last_step(const struct gm_broker_job *job, uint32_t step);
bool gm_broker_loss_curve_evaluated(const struct gm_broker_job *job, uint32_t step);

/* Returns the training loss of a step, or the job's last loss if the curve does not reach that
   step. */
uint32_t gm_broker_loss_curve_at(const struct gm_broker_job *job, uint32_t step);
/* These return the training and validation loss of the job's newest state, even while a recheck is
   recomputing an earlier step. */
uint32_t gm_broker_loss_newest(const struct gm_broker_job *job);
uint32_t gm_broker_loss_curve_validation(const struct gm_broker_job *job);

#endif
