/* Waiting for all of a buyer's jobs. */
#ifndef GM_BUYING_JOB_H
#define GM_BUYING_JOB_H

#include "features/call/record.h"

/* Works like gradmill_job_watch for every running job that the key can see, including those
   submitted meanwhile. A failed job does not end the wait, and the first failure is returned at the
   end. */
gradmill_status gm_jobs_watch(gradmill_context *context, gradmill_broker *broker);

#endif
