/* Showing a job on a broker: its progress, status and cost. */
#ifndef GM_CLI_BUYER_WATCH_H
#define GM_CLI_BUYER_WATCH_H

#include "cli/buyer/broker_call.h"
#include "cli/fields.h"
#include "cli/progress.h"

struct gm_watch {
    struct gm_progress progress;
    gradmill_record job; /* its last status */
    bool cost_only, stuck, ended;
};

/* Shows the progress if the event is one of gradmill_job_watch, and returns whether it is. */
bool gm_watch_take(struct gm_watch *watch, const gradmill_record *event);

/* Shows progress until the job neither runs nor is being rechecked, then prints its
   status, or only its cost. GM_OK for a job that is done, else why it ended. */
enum gm_status gm_watch(struct gm_broker_call *buyer, const char *job, bool cost_only) GM_MUST_USE;
/* Shows the progress of one job after another, until none is running. */
enum gm_status gm_watch_all(struct gm_broker_call *buyer) GM_MUST_USE;

/* These print on standard output. */

/* A line with what the job has cost, if it had a budget and the broker says. */
void gm_job_cost_print(const gradmill_record *job);
/* The same as fields of a JSON object that is being printed. */
void gm_job_cost_print_fields(const gradmill_record *job);
/* One job as a person or a program reads it. */
void gm_job_print(const gradmill_record *job, bool json);
/* What the record's steps are: "step", or "round" under DiLoCo. */
const char *gm_job_unit(const gradmill_record *job);

#endif
