/* While jobs lack blobs, this thread looks for them in the folder and in the bucket. The broker
   finds them in the store at its next tick. */
#include "roles/broker/server/state.h"

enum { REST_MS = 1000, REST_MAX_MS = 30000, BUCKET_EVERY_MS = 10000 };

static void blob_pin(void *ctx, const struct gm_hash *root)
{
    gm_blob_store_spare(ctx, root);
}

static bool is_rescan_needed(struct gm_broker_runner *runner)
{
    (void)pthread_mutex_lock(&runner->core);
    const bool wanted = gm_broker_missing(runner->broker).any;
    if (wanted)
        gm_broker_shared_roots(runner->broker, blob_pin, runner->blobs);
    (void)pthread_mutex_unlock(&runner->core);
    return wanted;
}

static void missing_blobs_search(struct gm_broker_runner *runner, bool bucket)
{
    struct gm_error err = {.text = ""};
    if (bucket && gm_s3_mirror_fetch(runner->mirror, &runner->stopped, &err) != GM_OK)
        gm_broker_outage_tell(runner, "missing blobs could not be fetched from the bucket", &err);
    if (gm_blob_store_rescan(runner->blobs, &runner->stopped, &err) != GM_OK ||
        gm_blob_store_sync(runner->blobs, &err) != GM_OK)
        gm_broker_outage_tell(runner, "the search for missing blobs failed", &err);
}

void *gm_broker_rescan_thread(void *context)
{
    struct gm_broker_runner *runner = context;
    uint64_t bucket_ms = 0, rest_ms = REST_MS;
    for (;;) {
        (void)gm_broker_queue_take(&runner->rescans, 1, rest_ms);
        if (atomic_load(&runner->stopped))
            return NULL;
        const uint64_t began_ms = gm_broker_now_ms();
        const bool bucket = runner->mirror != NULL && began_ms >= bucket_ms;
        if (is_rescan_needed(runner))
            missing_blobs_search(runner, bucket);
        const uint64_t now_ms = gm_broker_now_ms();
        if (bucket)
            bucket_ms = now_ms + BUCKET_EVERY_MS;
        /* The pause grows with the scan's duration, so that a large folder does not keep a CPU busy
           for as long as blobs are missing. */
        rest_ms = REST_MS + (4 * (now_ms - began_ms));
        rest_ms = rest_ms < REST_MAX_MS ? rest_ms : REST_MAX_MS;
    }
}
