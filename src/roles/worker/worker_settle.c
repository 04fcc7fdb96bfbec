/* Verdicts that are not there when a result has been uploaded: a replay or an audit comes first.
   The worker asks for them between its leases, since only the broker's signed word says what a
   result was worth. */
#include <string.h>

#include "roles/worker/worker_state.h"

enum {
    ASK_MS_MIN = 1000,
    DOUBLINGS_MAX = 6,
    TRIES_MAX = 40000, /* a month: each of a dispute's three rounds may take a week */
};

/* Who leaves has asked for the last time; the next process will again. */
static const uint64_t next_process = UINT64_MAX;

static void pending_drop(struct gm_worker *worker, uint32_t index)
{
    worker->pending_count--;
    memmove(&worker->pending[index], &worker->pending[index + 1],
            (worker->pending_count - index) * sizeof worker->pending[0]);
}

void gm_worker_pending_add(struct gm_worker *worker, const uint8_t lease[static GM_ID_BYTES])
{
    if (worker->pending_count == GM_WORKER_PENDING_MAX)
        pending_drop(worker, 0);
    struct gm_worker_pending *pending = &worker->pending[worker->pending_count++];
    *pending = (struct gm_worker_pending){.ask_ms = worker->now_ms + ASK_MS_MIN};
    memcpy(pending->lease, lease, GM_ID_BYTES);
}

void gm_worker_unsettled(const struct gm_worker *worker, struct gm_buf *out)
{
    for (uint32_t i = 0; i < worker->pending_count; i++)
        gm_buf_append(out, worker->pending[i].lease, GM_ID_BYTES);
}

void gm_worker_awaited(const struct gm_worker *worker, struct gm_buf *out)
{
    gm_worker_unsettled(worker, out);
    if (gm_worker_lease_held(worker))
        gm_buf_append(out, worker->lease.lease, GM_ID_BYTES);
}

/* A worker keeps room for its next result, which would otherwise replace the oldest one. */
void gm_worker_unsettled_share(struct gm_worker *worker, struct gm_buf *queue)
{
    const bool stopped = worker->phase == GM_WORKER_SUSPENDED || worker->phase == GM_WORKER_ENDED ||
                         (worker->lost && gm_worker_phase_due(worker) == GM_WORKER_REOPENING);
    while (worker->pending_count > (stopped ? 0 : GM_WORKER_PENDING_MAX - 1) &&
           queue->size_bytes + GM_ID_BYTES <= queue->limit_bytes) {
        gm_buf_append(queue, worker->pending[0].lease, GM_ID_BYTES);
        pending_drop(worker, 0);
    }
    while (worker->phase == GM_WORKER_WAITING && worker->config.proof == NULL &&
           queue->size_bytes >= GM_ID_BYTES && worker->pending_count < GM_WORKER_PENDING_MAX / 2) {
        gm_worker_pending_add(worker, queue->data);
        worker->pending[worker->pending_count - 1].ask_ms = worker->now_ms;
        gm_worker_buf_shift(queue, GM_ID_BYTES);
    }
}

bool gm_worker_is_engaged(const struct gm_worker *worker)
{
    return gm_worker_lease_held(worker) || worker->pending_count > 0;
}

/* Who leaves asks once more for everything. */
const struct gm_worker_pending *gm_worker_pending_due(const struct gm_worker *worker)
{
    for (uint32_t i = 0; i < worker->pending_count; i++) {
        const uint64_t ask_ms = worker->pending[i].ask_ms;
        if (worker->draining ? ask_ms != next_process : worker->now_ms >= ask_ms)
            return &worker->pending[i];
    }
    return NULL;
}

/* One question at a time: who waits for a lease cannot ask for a verdict. */
uint64_t gm_worker_pending_wait_ms(const struct gm_worker *worker)
{
    uint64_t wait_ms = worker->config.wait_ms;
    for (uint32_t i = 0; i < worker->pending_count; i++) {
        uint64_t due_ms = worker->pending[i].ask_ms;
        uint64_t left_ms = due_ms > worker->now_ms ? due_ms - worker->now_ms : 0;
        if (left_ms < wait_ms)
            wait_ms = left_ms;
    }
    return wait_ms;
}

void gm_worker_pending_heard(struct gm_worker *worker, bool over)
{
    for (uint32_t i = 0; i < worker->pending_count; i++) {
        struct gm_worker_pending *pending = &worker->pending[i];
        if (memcmp(pending->lease, worker->settling, GM_ID_BYTES) != 0)
            continue;
        pending->tries++;
        if (over || pending->tries == TRIES_MAX) {
            pending_drop(worker, i);
            return;
        }
        uint32_t doublings = pending->tries < DOUBLINGS_MAX ? pending->tries : DOUBLINGS_MAX;
        pending->ask_ms =
            worker->draining ? next_process : worker->now_ms + ((uint64_t)ASK_MS_MIN << doublings);
        return;
    }
}
