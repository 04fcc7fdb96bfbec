/* What is known of how a job was checked, and the report that people read. */
#ifndef GM_VERIFY_JOB_CHECKS_H
#define GM_VERIFY_JOB_CHECKS_H

#include "call/json.h"
#include "client/own_replays.h"

struct gm_job_checks {
    struct gm_job_view view;
    struct gm_msg_job_audit audit; /* the broker's counts; holds no view */
    bool asked;                    /* for replays of one's own */
    struct gm_redo redo;
};

/* The bound on the share of wrong work in shards. Tiles say nothing of what they cannot reach. */
double gm_job_wrong_work_below(const struct gm_job_checks *checks);
/* The chance per attempt that one forged step of a segment is found, if an audit of that step sees
   the forgery with the chance `seen`. A replay sees all. */
double gm_job_forgery_chance(const struct gm_msg_job_audit *audit, double seen);
/* Lines that are safe to show; NULL without memory. */
json_t *gm_job_checks_text(const struct gm_job_checks *checks);

#endif
