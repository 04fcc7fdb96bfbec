/* Which keys have computed and confirmed which steps of a job, for the job's page. The report has a
   bounded size: a long job's steps share cells, and the keys beyond the first few share one row. */
#ifndef GM_BROKER_REPORT_TIMELINE_H
#define GM_BROKER_REPORT_TIMELINE_H

#include "roles/broker/state/state.h"

/* Writes the JSON field "timeline" (docs/reference/monitoring.md). Only the operator may see the
   workers' labels. */
void gm_broker_timeline_write(const struct gm_broker *broker, const struct gm_broker_job *job,
                              bool with_labels, struct gm_buf *out);

#endif
