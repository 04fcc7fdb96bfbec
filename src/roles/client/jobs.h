/* Lists a buyer's jobs on all partitions, finds one by name or id, and cancels one. */
#ifndef GM_CLIENT_JOBS_H
#define GM_CLIENT_JOBS_H

#include "roles/client/market.h"

struct gm_jobs_filter {
    const char *match; /* a name or the start of an id; NULL: any job */
    bool running;      /* only jobs that are running */
    bool own;          /* only this key's jobs, although it may see others */
};

typedef enum gm_status gm_jobs_visit_fn(void *ctx, const struct gm_job_view *job,
                                        struct gm_error *err);

/* Visits each partition's newest GM_JOBS_LISTED_MAX matching jobs, the oldest first, until `visit`
   fails. */
enum gm_status gm_market_jobs(struct gm_market *market, const struct gm_jobs_filter *filter,
                              gm_jobs_visit_fn *visit, void *ctx, struct gm_error *err) GM_MUST_USE;

/* Which job is meant when a text matches several. */
enum gm_job_choice {
    GM_JOB_ONLY,        /* No job is preferred: the text must match exactly one. */
    GM_JOB_ONLY_RUNNING /* the running one, if only one is running */
};

/* The file in which `submit --out` records its job (buying/submission.h). */
#define GM_SUBMISSION_FILE "submission.txt"

/* Returns false unless the folder has that file, and a broker has accepted its job. */
bool gm_job_of_folder(const char *folder, uint8_t id[static GM_ID_BYTES]);

/* Finds the job that `text` names: an id, an id's prefix, a job name, or a folder written by
   `submit --out`. Returns GM_USAGE if no job matches, or if several do, which the message then
   lists. A full id is accepted without asking the broker. */
enum gm_status gm_market_job_find(struct gm_market *market, const char *text,
                                  enum gm_job_choice choice, uint8_t id[static GM_ID_BYTES],
                                  struct gm_error *err) GM_MUST_USE;

enum gm_status gm_market_job_cancel(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                    struct gm_error *err) GM_MUST_USE;

#endif
