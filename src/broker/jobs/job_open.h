/* Reads a job's recipe and programs. */
#ifndef GM_BROKER_JOBS_JOB_OPEN_H
#define GM_BROKER_JOBS_JOB_OPEN_H

#include "broker/state/state.h"

/* Loads the recipe and the programs, all or none (job_open.c). *last is the last blob asked for. */
enum gm_status gm_broker_job_read(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_hash *last, struct gm_error *err) GM_MUST_USE;
/* Reads recipe and programs and checks that all blobs that they name are there. The error says
   which is not. */
enum gm_status gm_broker_job_open(const struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_error *err) GM_MUST_USE;
/* Frees the programs, which are most of a job's memory, once it has ended and its last lease is
   forgotten. Its recipe stays, and gm_broker_job_open reads them again. */
void gm_broker_job_trim(const struct gm_broker *broker, struct gm_broker_job *job);

#endif
