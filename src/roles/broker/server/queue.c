#include <errno.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/broker/billing/anonymous.h"
#include "roles/broker/server/state.h"

enum { RETRY_MS = 1000 };

uint64_t gm_broker_now_ms(void)
{
    return gm_clock_monotonic_ns() / 1000000;
}

void gm_broker_queue_init(struct gm_broker_queue *queue)
{
    memset(queue, 0, sizeof *queue);
    queue->last = &queue->first;
    (void)gm_clock_locks_init(&queue->lock, &queue->filled); /* cannot fail on Linux */
}

void gm_broker_queue_fini(struct gm_broker_queue *queue)
{
    (void)pthread_cond_destroy(&queue->filled);
    (void)pthread_mutex_destroy(&queue->lock);
}

bool gm_broker_queue_put(struct gm_broker_queue *queue, struct gm_broker_call *call)
{
    (void)pthread_mutex_lock(&queue->lock);
    bool open = !queue->closed;
    if (open) {
        call->next = NULL;
        *queue->last = call;
        queue->last = &call->next;
        (void)pthread_cond_signal(&queue->filled);
    }
    (void)pthread_mutex_unlock(&queue->lock);
    return open;
}

void gm_broker_call_put(struct gm_broker_queue *queue, struct gm_broker_call *call)
{
    if (gm_broker_queue_put(queue, call))
        return;
    gm_request_refuse(call->request, GM_BUSY, RETRY_MS, "the broker is closing");
    gm_mem_free(call);
}

struct gm_broker_call *gm_broker_queue_take(struct gm_broker_queue *queue, size_t max,
                                            uint64_t wait_ms)
{
    struct timespec until;
    gm_clock_deadline(&until, wait_ms);
    (void)pthread_mutex_lock(&queue->lock);
    int waited = 0;
    while (queue->first == NULL && !queue->closed && waited != ETIMEDOUT)
        waited = pthread_cond_timedwait(&queue->filled, &queue->lock, &until);
    struct gm_broker_call *taken = queue->first;
    struct gm_broker_call **end = &queue->first;
    for (size_t i = 0; i < max && *end != NULL; i++)
        end = &(*end)->next;
    struct gm_broker_call *rest = *end;
    *end = NULL;
    if (end != &queue->first)
        queue->first = rest;
    if (queue->first == NULL)
        queue->last = &queue->first;
    (void)pthread_mutex_unlock(&queue->lock);
    return taken;
}

void gm_broker_queue_close(struct gm_broker_queue *queue)
{
    (void)pthread_mutex_lock(&queue->lock);
    queue->closed = true;
    (void)pthread_cond_broadcast(&queue->filled);
    (void)pthread_mutex_unlock(&queue->lock);
}

void gm_broker_request_rank(const struct gm_broker_runner *runner, struct gm_request *request)
{
    const struct gm_key_public *key = gm_request_peer(request);
    if (!gm_broker_serves(runner->broker, key))
        gm_request_rank(request, GM_RANK_REFUSED);
    else
        gm_request_rank(request, gm_broker_is_anonymous(runner->broker, key) ? GM_RANK_ANONYMOUS
                                                                             : GM_RANK_KNOWN);
}
