/* This thread waits for the disk, so that the broker's main thread need not. It syncs blobs before
   a request that depends on them is handled, and releases the blobs that nothing refers to any
   more. */
#include "foundations/base/mem.h"
#include "roles/broker/server/state.h"

enum { SECOND_MS = 1000, UNUSED_MS = 60000, OURS_MS = 4000 };

/* Syncs the blobs that the listed requests depend on, and then passes the requests to the main
   thread, or refuses them if the sync failed. */
static void blobs_sync_and_forward(struct gm_broker_runner *runner, struct gm_broker_call *list)
{
    struct gm_error err = {.text = ""};
    const enum gm_status status = gm_blob_store_sync(runner->blobs, &err);
    for (struct gm_broker_call *call = list, *next; call != NULL; call = next) {
        next = call->next;
        if (status == GM_OK) {
            gm_broker_call_put(&runner->control, call);
            continue;
        }
        gm_broker_turn_away(runner, call->request, status, &err);
        gm_mem_free(call);
    }
}

/* Returns whether this process is known to be still the active broker. A standby may have taken
   over while it was stalled, and deleting blobs could then remove that broker's. */
static bool is_still_active_broker(const struct gm_broker_runner *runner, uint64_t now_ms)
{
    const uint64_t kept_ms = atomic_load(&runner->kept_ms);
    return runner->config.store_url == NULL || now_ms < kept_ms + OURS_MS;
}

static void mirror_sync(struct gm_broker_runner *runner)
{
    struct gm_error err = {.text = ""};
    if (runner->mirror != NULL && gm_s3_mirror_sync(runner->mirror, &err) != GM_OK)
        gm_broker_outage_tell(runner, "unneeded blobs could not be deleted from the bucket", &err);
}

static void unused_blobs_release(struct gm_broker_runner *runner)
{
    (void)pthread_mutex_lock(&runner->core);
    struct gm_broker_holds gone = runner->gone;
    runner->gone = (struct gm_broker_holds){.roots = NULL};
    (void)pthread_mutex_unlock(&runner->core);
    for (size_t i = 0; i < gone.count; i++)
        gm_blob_store_release(runner->blobs, &gone.roots[i]);
    gm_mem_free(gone.roots);
}

void *gm_broker_sync_thread(void *context)
{
    struct gm_broker_runner *runner = context;
    uint64_t second_ms = 0;
    for (;;) {
        struct gm_broker_call *list = gm_broker_queue_take(&runner->vouched, SIZE_MAX, SECOND_MS);
        if (list != NULL)
            blobs_sync_and_forward(runner, list);
        else if (atomic_load(&runner->stopped))
            return NULL;
        const uint64_t now_ms = gm_broker_now_ms();
        if (now_ms - second_ms < SECOND_MS)
            continue;
        second_ms = now_ms;
        if (is_still_active_broker(runner, now_ms)) {
            unused_blobs_release(runner);
            mirror_sync(runner);
        }
        if (now_ms > UNUSED_MS)
            gm_broker_arrivals_close(runner, now_ms - UNUSED_MS);
    }
}
