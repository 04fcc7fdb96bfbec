/* The file submission.txt in the --out folder of `submit`. It records the request's idempotency id
   before the broker hears of the job. A repeated submit therefore reaches the same job, wherever
   the first one was interrupted, and the buyer pays once. */
#ifndef GM_BUYING_SUBMISSION_H
#define GM_BUYING_SUBMISSION_H

#include "features/buying/buyer.h"
#include "roles/client/order.h"
#include "training/trainer/compose/compose.h"

/* One job's submission. The caller sets the first four members. */
struct gm_submission {
    struct gm_buyer *buyer;
    const struct gm_composed *composed;
    const char *folder;
    uint32_t first_step; /* This is 0 unless the job resumes from another broker's checkpoint. */

    char id[GM_ORDER_NAME_MAX + 1];
    uint8_t job[GM_ID_BYTES]; /* The job's id, or zeros until the broker has assigned it. */
    bool is_new;              /* No earlier submit has used the folder. */
};

/* Reads submission.txt, or creates it and its folder. A `given_id` other than the recorded one
   begins a new job. Returns GM_EXISTS if the file belongs to another job, or if there is no file
   although `has_results` says that the folder has results. */
enum gm_status gm_submission_open(struct gm_submission *submission, const char *given_id,
                                  bool has_results, struct gm_error *err) GM_MUST_USE;
/* Returns whether the folder's submission.txt names this recipe and, unless `job` is NULL, this job
   id. */
bool gm_submission_matches_job(const char *folder, const struct gm_hash *recipe,
                               const uint8_t *job);
/* Returns the rules of the job that was submitted from `folder`, or zeros if there is none or
   `folder` is NULL. */
struct gm_job_rules gm_submission_rules_find(const char *folder);
/* Renames the submission's files to *.old, when the folder gets another job's weights. */
enum gm_status gm_submission_move_aside(const char *folder, struct gm_error *err) GM_MUST_USE;
/* Submits the job, or attaches to it if it was submitted before. */
enum gm_status gm_submission_send(struct gm_submission *submission, struct gm_market_budget budget,
                                  struct gm_market_sent *sent, struct gm_error *err) GM_MUST_USE;

#endif
