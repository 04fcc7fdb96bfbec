/* Downloads a job's base model from the Hugging Face Hub, if the owner allows that, and tracks
   which base models this worker has. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/text.h"
#include "roles/worker/server/state.h"

enum { NAP_MS = 50, REFUSED_REST_MS = 600000 };

/* ---- downloading from the Hub ---- */

struct fetch {
    struct gm_slot *slot;
    const struct gm_base_manifest *manifest;
    uint64_t download_bytes_max;
};

/* Logs and records why the download is waiting. An empty `why` means that the wait is over. */
static void download_wait_report(void *ctx, const char *why)
{
    struct gm_runner *runner = ((struct fetch *)ctx)->slot->runner;
    if (why[0] != '\0')
        gm_log(runner->config.log, GM_LOG_INFO, "%s", why);
    (void)pthread_mutex_lock(&runner->lock);
    (void)snprintf(runner->look.hub_wait, sizeof runner->look.hub_wait, "%s", why);
    (void)pthread_mutex_unlock(&runner->lock);
}

static enum gm_status download_admit(void *ctx, uint64_t download_bytes, uint64_t begun_bytes,
                                     struct gm_error *err)
{
    const struct fetch *fetch = ctx;
    char size[GM_TEXT_SIZE_CHARS];
    (void)gm_text_from_size(size, download_bytes);
    if (download_bytes > fetch->download_bytes_max)
        return gm_error_set(err, GM_LIMIT, "--max-traffic does not leave the %s of its files",
                            size);
    atomic_store(&fetch->slot->runner->bases.received_bytes, begun_bytes);
    atomic_store(&fetch->slot->runner->bases.download_bytes, begun_bytes + download_bytes);
    gm_log(fetch->slot->runner->config.log, GM_LOG_INFO, "fetches %s@%s from the Hub: %s%s",
           fetch->manifest->model.name, fetch->manifest->model.revision, size,
           begun_bytes > 0 ? " more" : "");
    return GM_OK;
}

static bool cache_evict(void *ctx)
{
    return gm_data_sets_drop_oldest(&((struct fetch *)ctx)->slot->runner->data);
}

static void download_received(void *ctx, uint64_t size_bytes)
{
    const struct gm_slot *slot = ((struct fetch *)ctx)->slot;
    const struct gm_transfer *transfer = &slot->transfer;
    download_wait_report(ctx, "");
    atomic_fetch_add(&slot->runner->bases.received_bytes, size_bytes);
    gm_client_traffic_add(transfer->client, (struct gm_traffic){.received_bytes = size_bytes});
    gm_client_download_await(transfer->client, size_bytes, transfer->stop);
    while (gm_guest_is_paused(slot->guest) && !atomic_load(transfer->stop))
        gm_clock_wait_ms(NAP_MS);
}

static bool is_stopped(void *ctx)
{
    return atomic_load(((struct fetch *)ctx)->slot->transfer.stop);
}

static bool blob_is_missing(void *ctx, const struct gm_hash *root)
{
    return !gm_data_sets_have(&((struct fetch *)ctx)->slot->runner->data, root);
}

static enum gm_status dataset_blob_register(void *ctx, const struct gm_hash *root,
                                            struct gm_error *err)
{
    return gm_data_sets_add(&((struct fetch *)ctx)->slot->runner->data, root, err);
}

/* Downloads the model that a manifest names, and converts it to blobs. The manifest may list more
   than the job reads, so `lacking_bytes`, the size of what the job is missing, also limits the
   download. */
static enum gm_status base_derive(struct fetch *fetch, const struct gm_hash *root,
                                  uint64_t lacking_bytes, struct gm_error *err)
{
    const struct gm_derive_calls calls = {.ctx = fetch,
                                          .admit = download_admit,
                                          .evict = cache_evict,
                                          .received = download_received,
                                          .waits = download_wait_report,
                                          .stopped = is_stopped,
                                          .wanted = blob_is_missing,
                                          .keep = dataset_blob_register};
    struct gm_base_manifest manifest = {.count = 0};
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_BASE_MANIFEST_BYTES_MAX);
    enum gm_status status = gm_transfer_get(&fetch->slot->transfer, root, &bytes, err);
    if (status == GM_OK)
        status = gm_base_manifest_decode(gm_buf_view(&bytes), &manifest, err);
    gm_buf_fini(&bytes);
    fetch->manifest = &manifest;
    if (status == GM_OK)
        status = gm_derive(&fetch->slot->runner->bases.deriver, root, &manifest, lacking_bytes,
                           &calls, err);
    fetch->manifest = NULL;
    gm_base_manifest_fini(&manifest);
    return status;
}

bool gm_slot_has_hub(const struct gm_slot *slot)
{
    static const struct gm_hash none;
    return slot->runner->config.hub.endpoint != NULL && !gm_hash_equal(&slot->base.manifest, &none);
}

static enum gm_status base_fetch(struct gm_slot *slot, uint64_t lacking_bytes,
                                 uint64_t download_bytes_max, struct gm_error *err)
{
    struct gm_runner_bases *bases = &slot->runner->bases;
    struct fetch fetch = {.slot = slot, .download_bytes_max = download_bytes_max};
    const struct gm_hash *manifest = &slot->base.manifest;
    enum gm_status status = GM_OK;
    /* Wait for another slot's download, which may be of the same model. */
    while (pthread_mutex_trylock(&bases->fetching) != 0) {
        if (is_stopped(&fetch))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        gm_clock_wait_ms(NAP_MS);
    }
    if (!gm_hash_equal(manifest, &bases->refused) ||
        gm_clock_monotonic_ns() / 1000000 > bases->refused_ms + REFUSED_REST_MS)
        status = base_derive(&fetch, manifest, lacking_bytes, err);
    if (status != GM_OK && status != GM_CANCELLED) {
        gm_log(slot->runner->config.log, GM_LOG_WARN,
               "the base comes from the broker, and not from the Hub: %s", err->text);
        bases->refused = *manifest;
        bases->refused_ms = gm_clock_monotonic_ns() / 1000000;
    }
    bases->deriver.used_ms = gm_clock_monotonic_ns() / 1000000;
    atomic_store(&bases->download_bytes, 0);
    download_wait_report(&fetch, "");
    (void)pthread_mutex_unlock(&bases->fetching);
    return status == GM_CANCELLED ? status : GM_OK;
}

enum gm_status gm_slot_base_fetch(struct gm_slot *slot, uint64_t lacking_bytes,
                                  uint64_t download_bytes_max, struct gm_error *err)
{
    atomic_store(&slot->runner->bases.awaited[slot->number], true);
    const enum gm_status status = base_fetch(slot, lacking_bytes, download_bytes_max, err);
    atomic_store(&slot->runner->bases.awaited[slot->number], false);
    return status;
}

void gm_runner_download_drop(struct gm_runner *runner)
{
    if (pthread_mutex_trylock(&runner->bases.fetching) != 0)
        return;
    gm_deriver_expire(&runner->bases.deriver, gm_clock_monotonic_ns() / 1000000);
    (void)pthread_mutex_unlock(&runner->bases.fetching);
}

/* ---- the base models that this worker has ---- */

static bool bases_file_path_make(const struct gm_runner *runner, char out[static GM_PATH_MAX])
{
    return runner->config.folder != NULL &&
           snprintf(out, GM_PATH_MAX, "%s/bases", runner->config.folder) < GM_PATH_MAX;
}

void gm_runner_bases_init(struct gm_runner *runner)
{
    struct gm_runner_bases *bases = &runner->bases;
    char path[GM_PATH_MAX];
    struct gm_buf bytes;
    gm_deriver_init(&bases->deriver, runner->config.hub, runner->config.store,
                    gm_clock_monotonic_ns() / 1000000);
    gm_buf_init(&bytes, sizeof bases->used);
    if (bases_file_path_make(runner, path) && gm_file_read(path, &bytes, NULL) == GM_OK &&
        bytes.size_bytes == sizeof bases->used)
        memcpy(bases->used, bytes.data, sizeof bases->used);
    gm_buf_fini(&bytes);
}

void gm_slot_base_note(struct gm_slot *slot)
{
    static const struct gm_hash none;
    struct gm_runner *runner = slot->runner;
    struct gm_runner_bases *bases = &runner->bases;
    const struct gm_hash first = slot->base.first;
    struct gm_hash used[GM_MODELS_MAX];
    char path[GM_PATH_MAX];
    size_t at = 0;
    if (gm_hash_equal(&first, &none))
        return;
    slot->base.first = none; /* Clearing this records the base only once per lease. */
    const bool cached = gm_data_sets_have(&runner->data, &first);
    (void)pthread_mutex_lock(&runner->lock);
    while (at + 1 < GM_MODELS_MAX && !gm_hash_equal(&bases->used[at], &first))
        at++;
    const bool known = gm_hash_equal(&bases->used[at], &first);
    memmove(bases->used + 1, bases->used, at * sizeof *bases->used);
    memmove(bases->elsewhere + 1, bases->elsewhere, at * sizeof *bases->elsewhere);
    bases->used[0] = first;
    bases->elsewhere[0] = !cached;
    memcpy(used, bases->used, sizeof used);
    (void)pthread_mutex_unlock(&runner->lock);
    /* A failed write is ignored, since the list only helps the broker to schedule. */
    if (!known && bases_file_path_make(runner, path))
        (void)!gm_file_write(path, 0644, (struct gm_bytes){used[0].bytes, sizeof used}, NULL);
}

/* Lists the base models that are still available, each by the root of its first tensor. Checking
   that tensor is enough, because the cache evicts it before the others. */
size_t gm_runner_bases_held(struct gm_runner *runner, struct gm_hash out[static GM_MODELS_MAX])
{
    const struct gm_runner_bases *bases = &runner->bases;
    size_t count = 0;
    (void)pthread_mutex_lock(&runner->lock);
    for (size_t i = 0; i < GM_MODELS_MAX; i++) {
        if (bases->elsewhere[i] || gm_data_sets_have(&runner->data, &bases->used[i]))
            out[count++] = bases->used[i];
    }
    (void)pthread_mutex_unlock(&runner->lock);
    return count;
}
