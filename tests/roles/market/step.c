#include "step.h"

#include "gm_test.h"

#include "roles/broker/state/table.h"

enum { JOBS_WATCHED = 8 };

enum gm_status gm_test_broker_step(struct gm_broker *broker, const struct gm_broker_event *event,
                                   struct gm_broker_out *out)
{
    struct gm_broker_id ids[JOBS_WATCHED];
    uint32_t before[JOBS_WATCHED];
    const size_t count = broker->job_count < JOBS_WATCHED ? broker->job_count : JOBS_WATCHED;
    for (size_t i = 0; i < count; i++) {
        ids[i] = broker->jobs[i]->id;
        before[i] = gm_broker_job_progress(broker->jobs[i]);
    }
    GM_TRY(gm_broker_step(broker, event, out));
    for (size_t i = 0; i < count; i++) {
        const struct gm_broker_job *job = gm_broker_job_find(broker, &ids[i]);
        if (job != NULL && gm_broker_job_progress(job) < before[i])
            cr_assert(gm_broker_setback_why(job)[0] != '\0' && job->setback.step >= before[i],
                      "a job went back from step %u to %u without a reason", before[i],
                      gm_broker_job_progress(job));
    }
    return GM_OK;
}
