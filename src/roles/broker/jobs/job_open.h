/* Reads a job's recipe and programs. */
#ifndef GM_BROKER_JOBS_JOB_OPEN_H
#define GM_BROKER_JOBS_JOB_OPEN_H

#include "roles/broker/state/state.h"

/* Loads the job's recipe and programs, all or none. *last is the last blob that it tried to
   read. */
enum gm_status gm_broker_job_read(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_hash *last, struct gm_error *err) GM_MUST_USE;
/* Reads recipe and programs and checks that all blobs that they name are there. The error says
   which is not. */
enum gm_status gm_broker_job_open(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_error *err) GM_MUST_USE;
/* Frees the programs, which are most of a job's memory, once the job has ended and its last lease
   is forgotten. The recipe stays, and gm_broker_job_open reads the programs again. */
void gm_broker_job_trim(const struct gm_broker *broker, struct gm_broker_job *job);

#endif
