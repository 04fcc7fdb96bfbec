/* Monitoring: the whole state as JSON for the status page, and metrics for Prometheus. These
   functions change nothing. They give the operator's view, which nobody else may see. */
#ifndef GM_BROKER_REPORT_OVERVIEW_H
#define GM_BROKER_REPORT_OVERVIEW_H

#include "roles/broker/broker.h"
#include "roles/broker/report/curve.h"

enum { GM_OVERVIEW_BYTES_MAX = 16 << 20 };

/* Writes the jobs with their loss curves, the workers, their offers and the ledger's totals. The
   JSON object is left open, for the caller to add its own fields and close it. */
void gm_broker_overview(const struct gm_broker *broker, struct gm_broker_time now,
                        struct gm_buf *out);
/* Writes only the detected anomalies, and leaves the JSON object open. */
void gm_broker_anomalies_write(const struct gm_broker *broker, struct gm_buf *out);
/* Writes the totals for the top of the status page, as JSON. */
void gm_broker_summary(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out);
/* Writes one job as JSON, with its loss curves unless `range` is NULL. Returns false if there is no
   such job. */
bool gm_broker_job_write(const struct gm_broker *broker, struct gm_broker_time now,
                         const uint8_t id[static GM_ID_BYTES], const struct gm_curve_range *range,
                         struct gm_buf *out);
/* Explains the state of a job or lease (`what` has 16 bytes) or of a worker (32 bytes), with one
   sentence on each line. Returns false if `what` is unknown. */
bool gm_broker_explanation_write(struct gm_broker *broker, struct gm_broker_time now,
                                 struct gm_bytes what, struct gm_buf *out);

/* Counts for the status page and metrics. Only workers and devices that are online count. */
struct gm_broker_census {
    uint64_t jobs_running, jobs_unfunded, workers, trusted_workers, devices, memory_bytes;
    uint64_t members, worker_members, buyer_members, banned;
};
struct gm_broker_census gm_broker_census_compute(const struct gm_broker *broker, uint64_t mono_ms);
/* Writes the Prometheus metrics, which docs/reference/monitoring.md lists. */
void gm_broker_metrics(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out);

/* Replies with what the job's page shows, for the buyer's own copy of that page. */
enum gm_status gm_broker_page_ask(struct gm_broker *broker,
                                  const struct gm_msg_page_ask *ask) GM_MUST_USE;

#endif
