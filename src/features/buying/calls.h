/* The implementations of the library's public functions for submitting and managing jobs. */
#ifndef GM_BUYING_CALLS_H
#define GM_BUYING_CALLS_H

#include "features/buying/buyer.h"

void gm_buyer_close(gradmill_broker *broker); /* NULL is allowed. */
enum gm_status gm_buyer_account_report(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
/* `line` is the join line, a string with the broker's address, key and invitation, or NULL. */
enum gm_status gm_buyer_join_run(struct gm_call *call, void *line,
                                 struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_shares_list(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_explanation_get(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_offers_list(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
/* Submits a single job. sweep/calls.h chooses between this and a hyperparameter sweep. */
enum gm_status gm_buyer_job_submit(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_jobs_list(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_job_cancel(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_all_cancel(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_budget_add(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;
enum gm_status gm_buyer_priority_set(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;

/* These implement the public gradmill_* functions of the same names. They are declared here because
   the code in src/features/pool/ calls them too. */
gradmill_status gm_broker_open_call(gradmill_context *context, const char *line,
                                    gradmill_options options, gradmill_broker **broker);
gradmill_status gm_broker_workers_call(gradmill_context *context, gradmill_broker *broker);
gradmill_status gm_job_status_call(gradmill_context *context, gradmill_broker *broker,
                                   const char *job);
gradmill_status gm_job_watch_call(gradmill_context *context, gradmill_broker *broker,
                                  const char *job);
gradmill_status gm_job_recheck_call(gradmill_context *context, gradmill_broker *broker,
                                    const char *job, gradmill_options options);
gradmill_status gm_job_fetch_call(gradmill_context *context, gradmill_broker *broker,
                                  const char *job, gradmill_options options);
/* Reports which weights of a job the broker keeps. The result has the latest "step" that can be
   fetched, that step counted in "updates", the "best_step" or 0, and the job's "save_every", "fed"
   and "sound_steps", and whether the latest weights are "usable". Returns GRADMILL_NOT_FOUND if the
   broker has no weights of this job. */
gradmill_status gm_job_checkpoints_call(gradmill_context *context, gradmill_broker *broker,
                                        const char *job);

#endif
