/* What is known about how a broker checked a job's results, and the report on that for the user. */
#ifndef GM_VERIFY_JOB_CHECKS_H
#define GM_VERIFY_JOB_CHECKS_H

#include "features/call/json.h"
#include "roles/client/own_replays.h"

struct gm_job_checks {
    struct gm_job_view view;
    struct gm_msg_job_audit audit; /* the broker's counts; has no pointers into its message */
    bool asked;                    /* The user asked to recompute stored results locally. */
    struct gm_redo redo;
};

/* Returns an upper confidence bound on the share of wrong work in the job's shards. Work that
   audits cannot check counts as wrong, since the sampled tiles say nothing about it. */
double gm_job_wrong_work_below(const struct gm_job_checks *checks);
/* Returns the probability that one attempt to forge a step of a segment is detected. An audit of
   that step detects it with probability `seen`, and a replay always does. */
double gm_job_forgery_chance(const struct gm_msg_job_audit *audit, double seen);
/* Returns the report as a JSON string that is safe to print, or NULL if memory runs out. */
json_t *gm_job_checks_text(const struct gm_job_checks *checks);

#endif
