/* The rows of the status page's tables: jobs, workers, buyers and members. Like overview.h, this is
   the operator's view. docs/reference/monitoring.md lists the fields. */
#ifndef GM_BROKER_REPORT_TABLES_H
#define GM_BROKER_REPORT_TABLES_H

#include "roles/broker/devices/machines.h"
#include "roles/broker/report/listing.h"
#include "roles/broker/state/devices.h"

/* Writes one page of the table `name`. Returns GM_NOT_FOUND if there is no such table. */
enum gm_status gm_broker_table_write(const struct gm_broker *broker, uint64_t mono_ms,
                                     const char *name, const struct gm_listing_query *query,
                                     struct gm_buf *out) GM_MUST_USE;

void gm_broker_job_row(const struct gm_broker *broker, const struct gm_broker_job *job,
                       struct gm_row *row);
void gm_broker_worker_row(const struct gm_broker *broker, const struct gm_key_public *key,
                          uint64_t mono_ms, struct gm_row *row);

/* Returns the key's member name, or "" if it has none. */
const char *gm_broker_key_name(const struct gm_broker *broker, const struct gm_key_public *key);

/* These two iterate over the workers: first those with a stored record, then connected ones without
   one. gm_broker_worker_at returns NULL if the key at that index is not a worker's, or was listed
   earlier. */
size_t gm_broker_worker_index_end(const struct gm_broker *broker);
const struct gm_key_public *gm_broker_worker_at(const struct gm_broker *broker, size_t at,
                                                uint64_t mono_ms);
/* Whether the key has a connected machine, or has recently reported a problem. */
bool gm_broker_worker_is_listed(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                                uint64_t mono_ms);
/* These two write "activity" and "activity_why", and "machines", into an open object. */
void gm_broker_activity_write(const struct gm_machine_state *state, struct gm_buf *out);
void gm_broker_machines_write(const struct gm_broker_machines *all, struct gm_buf *out);
/* Whether the device takes work. If so, `out` describes what it offers. `peer` may be NULL. */
bool gm_broker_device_online(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                             uint32_t slot, uint64_t mono_ms, struct gm_broker_description *out);
/* Returns the problem that a worker has recently reported, or "". `peer` may be NULL, here and
   below. */
const char *gm_broker_worker_recent_error(const struct gm_broker_peer *peer, uint64_t mono_ms);
/* The function below lists the distinct Gradmill versions of a worker's connected devices. */
enum { GM_BROKER_VERSIONS_SIZE = 3 * GM_BROKER_VERSION_SIZE };
void gm_broker_worker_versions(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint64_t mono_ms, char out[static GM_BROKER_VERSIONS_SIZE]);

/* Whether the key holds an open lease of the job, or with NULL of any job. */
bool gm_broker_key_has_lease(const struct gm_broker *broker, const struct gm_key_public *key,
                             const struct gm_broker_id *job);
/* Writes the trouble that the worker reports, and names its slots that keep failing. */
void gm_broker_worker_errors_text(const struct gm_broker_peer *peer, uint64_t mono_ms,
                                  char out[static GM_WIRE_TEXT_MAX]);
/* Writes when the job was submitted, its duration and its mean speed, if the broker knows them. */
void gm_broker_job_times_write(const struct gm_broker_job *job, uint64_t unix_ms,
                               struct gm_buf *out);

#endif
