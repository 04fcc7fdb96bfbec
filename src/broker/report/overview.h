/* Monitoring: the whole state as JSON for the status page, and metrics for Prometheus. Questions
   that change nothing; the operator's view, so nobody else may have them. */
#ifndef GM_BROKER_REPORT_OVERVIEW_H
#define GM_BROKER_REPORT_OVERVIEW_H

#include "broker/broker.h"
#include "broker/report/curve.h"

enum { GM_OVERVIEW_BYTES_MAX = 16 << 20 };

/* Jobs with their curves, workers, offers, the ledger in sum. An object that is left open: the
   caller adds what it knows, and closes it. */
void gm_broker_overview(const struct gm_broker *broker, struct gm_broker_time now,
                        struct gm_buf *out);
/* The anomalies alone; left open in the same way. */
void gm_broker_events(const struct gm_broker *broker, struct gm_buf *out);
/* The totals at the top of the page. */
void gm_broker_summary(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out);
/* One job, with its curves unless `range` is NULL. False: there is no such job. */
bool gm_broker_job_write(const struct gm_broker *broker, struct gm_broker_time now,
                         const uint8_t id[static GM_ID_BYTES], const struct gm_curve_range *range,
                         struct gm_buf *out);
/* Why a job, a lease (16 bytes) or a worker (32) is as it is: sentences, one a line. False: nobody
   of that name is known. */
bool gm_broker_story(struct gm_broker *broker, struct gm_broker_time now, struct gm_bytes what,
                     struct gm_buf *out);

/* Workers and devices are those that are online. */
struct gm_broker_census {
    uint64_t jobs_running, workers, trusted_workers, devices, memory_bytes;
    uint64_t members, worker_members, buyer_members, banned;
};
struct gm_broker_census gm_broker_census_take(const struct gm_broker *broker, uint64_t mono_ms);
/* docs/reference/monitoring.md names them. */
void gm_broker_metrics(const struct gm_broker *broker, struct gm_broker_time now,
                       struct gm_buf *out);

/* Replies with what the job's page shows, for the buyer's own copy of that page. */
enum gm_status gm_broker_page_ask(struct gm_broker *broker,
                                  const struct gm_msg_page_ask *ask) GM_MUST_USE;

#endif
