/* Status requests are answered in their own thread, because the broker's main thread may be waiting
   for the disk. */
#include "foundations/base/mem.h"
#include "roles/broker/server/state.h"

/* Whether the answer must be left to the main thread. A job's end is not reported before it is
   stored, since clients act on it. Only the store, which this thread may not read, knows whether a
   missing job was lost in a restore. */
static bool needs_main_thread(const struct gm_broker_runner *runner,
                              const struct gm_message *answer)
{
    if (answer->type == GM_MESSAGE_ERROR)
        return answer->error.status == GM_NOT_FOUND;
    return runner->ahead && answer->type == GM_MESSAGE_JOB_INFO &&
           answer->job_info.state != GM_JOB_RUNNING;
}

/* Answers a status request from memory. Returns false if the main thread has to answer it. */
static bool status_answer_try(struct gm_broker_runner *runner, const struct gm_broker_call *call,
                              struct gm_broker_out *out)
{
    const struct gm_broker_event event = {
        .kind = GM_BROKER_REQUEST,
        .now = gm_broker_time_now(),
        .handle = (uint64_t)(uintptr_t)call,
        .peer = call->peer,
        .message = gm_request_message(call->request),
    };
    gm_broker_out_reset(out);
    (void)pthread_mutex_lock(&runner->core);
    gm_broker_request_rank(runner, call->request);
    const bool answered = gm_broker_look(runner->broker, &event, out) == GM_OK &&
                          out->reply_count > 0 &&
                          !needs_main_thread(runner, &out->replies[0].message);
    (void)pthread_mutex_unlock(&runner->core);
    return answered;
}

void *gm_broker_status_thread(void *context)
{
    struct gm_broker_runner *runner = context;
    struct gm_broker_out out;
    gm_broker_out_init(&out);
    for (;;) {
        struct gm_broker_call *call = gm_broker_queue_take(&runner->looks, 1, GM_BROKER_IDLE_MS);
        if (call == NULL && atomic_load(&runner->stopped))
            break;
        if (call == NULL)
            continue;
        if (!status_answer_try(runner, call, &out)) {
            gm_broker_call_put(&runner->control, call);
            continue;
        }
        gm_request_reply(call->request, &out.replies[0].message);
        gm_mem_free(call);
    }
    gm_broker_out_fini(&out);
    return NULL;
}
