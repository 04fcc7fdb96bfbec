/* Watching a job on a broker until it ends. */
#ifndef GM_CLI_BUYER_WATCH_H
#define GM_CLI_BUYER_WATCH_H

#include "client/market.h"

/* Shows progress until the job neither runs nor is being rechecked; blocks. */
enum gm_status gm_watch(struct gm_market *market, const uint8_t id[static GM_ID_BYTES], bool json,
                        struct gm_job_view *out, struct gm_error *err) GM_MUST_USE;
/* Blocks until the job is not being rechecked any more. */
enum gm_status gm_watch_recheck(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                struct gm_job_view *out, struct gm_error *err) GM_MUST_USE;
/* Waits up to ten seconds for the refund of a cancelled job. Returns what then still stays with the
   job, to pay for tasks that are under way. */
uint64_t gm_watch_refund_nano(struct gm_market *market, const uint8_t id[static GM_ID_BYTES]);
/* Warns on standard error if the job's weights are in doubt. */
void gm_watch_warn(const struct gm_job_view *view);
/* GM_OK for a job that is done, else why it ended. Doubtful weights only get the warning. */
enum gm_status gm_watch_result(const struct gm_job_view *view, struct gm_error *err) GM_MUST_USE;

/* A line with what the job has cost, if it had a budget and the broker says. */
void gm_job_cost_print(const struct gm_job_view *view, bool json);
/* The same as fields of a JSON object that is being printed. */
void gm_job_cost_print_fields(const struct gm_job_view *view);
/* One job as a person or a program reads it, on standard output. */
void gm_job_view_print(const struct gm_job_view *view, bool json);

#endif
