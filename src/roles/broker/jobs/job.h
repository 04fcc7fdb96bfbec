/* A job's tasks: which there are, what they consume, and how a job moves from step to step and
   to its end. */
#ifndef GM_BROKER_JOBS_JOB_H
#define GM_BROKER_JOBS_JOB_H

#include "roles/broker/state/state.h"

/* Adds every task of the running step that can be done now. */
enum gm_status gm_broker_job_fill(struct gm_broker_job *job) GM_MUST_USE;
/* Adds what can be done because `task`, a gradient or a reduction, was accepted. */
enum gm_status gm_broker_job_follow(struct gm_broker_job *job,
                                    const struct gm_broker_task *task) GM_MUST_USE;
/* The initial state is whole: keeps it and begins step 0. `made` are INIT's outputs. */
enum gm_status gm_broker_job_begin(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_hash *made) GM_MUST_USE;
/* The same with the state that an earlier job had come to. */
enum gm_status gm_broker_job_go_on(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_kept *kept) GM_MUST_USE;
/* Adds the tasks that evaluate the running state. They all stay until the last result is there, so
   an evaluation is pending exactly while its first task exists. */
enum gm_status gm_broker_job_evaluate(struct gm_broker_job *job) GM_MUST_USE;
/* An evaluation has arrived, for which the next step may have waited. */
enum gm_status gm_broker_job_evaluated(struct gm_broker *broker,
                                       struct gm_broker_job *job) GM_MUST_USE;
/* UPDATE's outputs become the state of the next step: all of them, when it was accepted, or else
   the weights, which is all that gradients are computed from. */
enum gm_status gm_broker_job_advance(struct gm_broker *broker, struct gm_broker_job *job,
                                     const struct gm_broker_task *update) GM_MUST_USE;
/* The same with the last state of a segment, which has made the evaluations on its way. `changed`:
   it is not the state on record. */
enum gm_status gm_broker_job_leap(struct gm_broker *broker, struct gm_broker_job *job,
                                  uint32_t step, const struct gm_hash *roots,
                                  bool changed) GM_MUST_USE;
/* UPDATE was accepted after the job had gone on from its weights. */
enum gm_status gm_broker_job_complete(struct gm_broker *broker, struct gm_broker_job *job,
                                      const struct gm_broker_task *update) GM_MUST_USE;
/* The first step whose results something may still be built on. */
uint32_t gm_broker_job_oldest(const struct gm_broker_job *job);
/* The rest of the running state will not come, or not as it was promised: back to the one before.
 */
enum gm_status gm_broker_job_step_back(struct gm_broker *broker,
                                       struct gm_broker_job *job) GM_MUST_USE;
/* Makes a task of the running step ready again, and takes away what was built on its result. */
enum gm_status gm_broker_job_reset(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_task *task) GM_MUST_USE;
/* Makes this kept state the running one. */
void gm_broker_job_step_set(struct gm_broker_job *job, uint32_t step);
/* The same of a job that goes on from there; it keeps its later states (jobs/recheck.h). */
enum gm_status gm_broker_job_move(struct gm_broker *broker, struct gm_broker_job *job,
                                  uint32_t step) GM_MUST_USE;
/* Gives up the steps after the running state. */
enum gm_status gm_broker_job_cut(struct gm_broker *broker, struct gm_broker_job *job,
                                 const char *why) GM_MUST_USE;
/* By the losses so far, the running state is the job's last one. */
bool gm_broker_job_stops(const struct gm_broker_job *job);
/* It has no further step to compute, unless a pending evaluation says otherwise. */
bool gm_broker_job_at_end(const struct gm_broker_job *job);

/* Ends whatever is done for a task that is not wanted any more, and removes it. */
enum gm_status gm_broker_task_void(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_task *task) GM_MUST_USE;

/* Every tensor that a task consumes, in the order of gm_graph_task. */
typedef void (*gm_broker_visit)(void *ctx, const struct gm_hash *root);
/* The program, data sets and frozen tensors that it needs besides. */
void gm_broker_task_files(const struct gm_broker_job *job, struct gm_task_id id,
                          gm_broker_visit visit, void *ctx);
/* The roots of these tensors, one after the other. */
enum gm_status gm_broker_task_inputs(const struct gm_broker_job *job, struct gm_task_id id,
                                     struct gm_broker_text *out) GM_MUST_USE;
/* The same of a lease's task, which need not be the job's any more. */
void gm_broker_lease_tensors(const struct gm_broker_job *job, const struct gm_broker_lease *lease,
                             gm_broker_visit visit, void *ctx);
/* The task that a lease is for; gm_task_fini. */
enum gm_status gm_broker_lease_task(const struct gm_broker *broker,
                                    const struct gm_broker_lease *lease,
                                    struct gm_task *out) GM_MUST_USE;

#endif
