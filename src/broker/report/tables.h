/* The rows of the status page's tables: jobs, workers, buyers and members. Like overview.h, this is
   the operator's view. docs/reference/monitoring.md lists the fields. */
#ifndef GM_BROKER_REPORT_TABLES_H
#define GM_BROKER_REPORT_TABLES_H

#include "broker/devices/machines.h"
#include "broker/report/listing.h"
#include "broker/state/devices.h"

/* One page of the table of this name. GM_NOT_FOUND: there is no such table. */
enum gm_status gm_broker_table_write(const struct gm_broker *broker, uint64_t mono_ms,
                                     const char *name, const struct gm_listing_query *query,
                                     struct gm_buf *out) GM_MUST_USE;

void gm_broker_job_row(const struct gm_broker *broker, const struct gm_broker_job *job,
                       struct gm_row *row);
void gm_broker_worker_row(const struct gm_broker *broker, const struct gm_key_public *key,
                          uint64_t mono_ms, struct gm_row *row);

/* The member's name; "" if the key has none. */
const char *gm_broker_key_name(const struct gm_broker *broker, const struct gm_key_public *key);

/* Workers with a record come first, then connected ones that have none yet. NULL: the key at this
   place is not a worker's, or has an earlier place. */
size_t gm_broker_worker_places(const struct gm_broker *broker);
const struct gm_key_public *gm_broker_worker_at(const struct gm_broker *broker, size_t at,
                                                uint64_t mono_ms);
/* Whether the key has a machine that is not gone, or reports a trouble. */
bool gm_broker_worker_is_here(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                              uint64_t mono_ms);
/* These two write "activity" and "activity_why", and "machines", into an open object. */
void gm_broker_activity_write(const struct gm_machine_state *state, struct gm_buf *out);
void gm_broker_machines_write(const struct gm_broker_machines *all, struct gm_buf *out);
/* Whether the device takes work, and what it offers. `peer` may be NULL. */
bool gm_broker_device_online(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                             uint32_t slot, uint64_t mono_ms, struct gm_broker_description *out);
/* What a worker has reported lately; "": nothing. `peer` may be NULL, here and below. */
const char *gm_broker_worker_trouble(const struct gm_broker_peer *peer, uint64_t mono_ms);
/* The versions of its devices that are not gone, each once. */
enum { GM_BROKER_VERSIONS_SIZE = 3 * GM_BROKER_VERSION_SIZE };
void gm_broker_worker_versions(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint64_t mono_ms, char out[static GM_BROKER_VERSIONS_SIZE]);

/* Whether the key holds an open lease of the job, or with NULL of any job. */
bool gm_broker_key_has_lease(const struct gm_broker *broker, const struct gm_key_public *key,
                             const struct gm_broker_id *job);
/* Writes the trouble that the worker reports, and names its slots that keep failing. */
void gm_broker_worker_troubles(const struct gm_broker_peer *peer, uint64_t mono_ms,
                               char out[static GM_WIRE_TEXT_MAX]);
/* Writes when the job was submitted, its duration and its mean speed, if the broker knows them. */
void gm_broker_job_times_write(const struct gm_broker_job *job, uint64_t unix_ms,
                               struct gm_buf *out);

#endif
