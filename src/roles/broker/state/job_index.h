/* Separates finished jobs from active ones, so that an event costs the same however many have
   finished.

   A job is active until the end of the event in which it ends, and archived from then on. An event
   stores the changes to active jobs, and to archived jobs that are marked as visited.
   gm_broker_job_find marks a job. Code that changes an archived job which it reached in another way
   must call gm_broker_job_visit. */
#ifndef GM_BROKER_STATE_JOB_INDEX_H
#define GM_BROKER_STATE_JOB_INDEX_H

#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

struct gm_broker_job;

struct gm_broker_job_index {
    struct gm_broker_job **by_id; /* All jobs, sorted by id. */
    /* The active jobs, sorted by number. The array has room for all jobs. */
    struct gm_broker_job **active;
    size_t count, by_id_capacity, active_count, active_capacity;
    /* A linked list of the archived jobs that the current event has looked up. */
    struct gm_broker_job *visited;
    uint64_t archive_serial; /* This grows whenever an archived job is added, changed or removed. */
};

/* Adds a job, whose id and number must be set, as an active one. */
enum gm_status gm_broker_index_add(struct gm_broker_job_index *index,
                                   struct gm_broker_job *job) GM_MUST_USE;
void gm_broker_index_remove(struct gm_broker_job_index *index, struct gm_broker_job *job);
void gm_broker_index_fini(struct gm_broker_job_index *index);
void gm_broker_job_visit(struct gm_broker_job *job);
/* Marks jobs as clean, and archives those that have ended. Call it once an event's changes are
   encoded. */
void gm_broker_index_settle(struct gm_broker_job_index *index);

#endif
