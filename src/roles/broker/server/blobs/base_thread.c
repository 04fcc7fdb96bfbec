/* Fetches base models from the Hugging Face Hub for buyers. A blob that is already in the store may
   be another buyer's secret, so a key gets access to a manifest's tensors only once all of them
   have been derived from the manifest's Hub commit. A file in FOLDER/hub/derived records that. */
#include "roles/broker/server/blobs/base_thread.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "roles/broker/billing/anonymous.h"
#include "roles/broker/server/blobs/blob_port.h"

enum {
    ABANDONED_MS = 60000, /* An order is dropped if its buyer has not polled for this long. */
    /* An order that was not polled for this long is not started, and yields to the same key's next
       order. */
    SILENT_MS = 3000,
    QUEUED_MS_MAX = 600000,
    IDLE_MS = 200,
    ORDERS_PER_KEY = 4,
    /* This much is charged to the key's download allowance for an order's HTTP requests and index
       file, even if the order fails. */
    ORDER_BYTES = 64 << 20,
};

/* ---- the queue of buyers' orders for base models ---- */

static bool is_abandoned(const struct gm_broker_base_order *order, uint64_t now_ms)
{
    return now_ms > order->asked_ms + ABANDONED_MS;
}

static bool is_still_polled(const struct gm_broker_base_order *order, uint64_t now_ms)
{
    return now_ms <= order->asked_ms + SILENT_MS;
}

/* Returns whether the buyer has stopped polling this order and waits for another one instead. The
   caller holds bases->lock. */
static bool is_replaced(const struct gm_broker_bases *bases,
                        const struct gm_broker_base_order *order, uint64_t now_ms)
{
    for (const struct gm_broker_base_order *at = bases->orders;
         !is_still_polled(order, now_ms) && at < bases->orders + GM_BROKER_BASE_ORDERS; at++) {
        if (at->state == GM_BASE_WAITS && is_still_polled(at, now_ms) &&
            gm_key_public_equal(&at->key, &order->key))
            return true;
    }
    return false;
}

/* Finds or creates the key's order for the manifest, or returns NULL if there is no room for it
   now. The caller holds bases->lock. */
static struct gm_broker_base_order *fetch_order_find_or_add(struct gm_broker_bases *bases,
                                                            const struct gm_key_public *key,
                                                            bool anonymous,
                                                            const struct gm_hash *manifest,
                                                            uint64_t now_ms)
{
    struct gm_broker_base_order *free_order = NULL;
    size_t own_count = 0, anonymous_count = 0;
    for (struct gm_broker_base_order *at = bases->orders;
         at < bases->orders + GM_BROKER_BASE_ORDERS; at++) {
        if (at->state == GM_BASE_FREE || (at->state != GM_BASE_RUNS && is_abandoned(at, now_ms))) {
            free_order = at;
            continue;
        }
        if (gm_key_public_equal(&at->key, key) && gm_hash_equal(&at->manifest, manifest))
            return at;
        own_count += gm_key_public_equal(&at->key, key);
        anonymous_count += anonymous && at->anonymous;
    }
    if (free_order == NULL || own_count >= ORDERS_PER_KEY ||
        anonymous_count >= gm_broker_anonymous_share(GM_BROKER_BASE_ORDERS))
        return NULL;
    *free_order = (struct gm_broker_base_order){.state = GM_BASE_WAITS,
                                                .key = *key,
                                                .anonymous = anonymous,
                                                .manifest = *manifest,
                                                .since_ms = now_ms};
    return free_order;
}

/* Returns the running order that fetches the same base model, which may be another buyer's, or else
   `order` itself. The caller holds bases->lock. */
static const struct gm_broker_base_order *order_fetching_same_base(
    const struct gm_broker_bases *bases, const struct gm_broker_base_order *order)
{
    for (const struct gm_broker_base_order *at = bases->orders;
         order != NULL && at < bases->orders + GM_BROKER_BASE_ORDERS; at++) {
        if (at->state == GM_BASE_RUNS && gm_hash_equal(&at->manifest, &order->manifest))
            return at;
    }
    return order;
}

/* Reports an order's progress or outcome, and returns GM_OK also while it is unfinished. The caller
   holds bases->lock. */
static enum gm_status fetch_order_poll(const struct gm_broker_bases *bases,
                                       struct gm_broker_base_order *order, uint64_t now_ms,
                                       struct gm_msg_base *out, char waits[static GM_WIRE_TEXT_MAX],
                                       struct gm_error *err)
{
    const struct gm_broker_base_order *lead = order_fetching_same_base(bases, order);
    if (lead != order)
        order->since_ms = now_ms; /* Time spent on another order's fetch does not time out. */
    if (order == NULL ||
        (order->state == GM_BASE_WAITS && now_ms > order->since_ms + QUEUED_MS_MAX)) {
        if (order != NULL)
            order->state = GM_BASE_FREE;
        return gm_error_set(err, GM_LIMIT, "it is busy fetching other bases");
    }
    order->asked_ms = now_ms;
    *out = (struct gm_msg_base){.done = order->state == GM_BASE_ENDED,
                                .download_bytes = lead->download_bytes,
                                .received_bytes = lead->received_bytes};
    memcpy(waits, lead->waits, GM_WIRE_TEXT_MAX);
    out->waits = gm_message_text(waits);
    if (order->state != GM_BASE_ENDED)
        return GM_OK;
    order->state = GM_BASE_FREE;
    *err = order->outcome;
    return err->status;
}

static bool has_uploaded(struct gm_broker_runner *runner, const struct gm_key_public *key,
                         const struct gm_hash *root)
{
    static const uint8_t no_lease[GM_ID_BYTES];
    uint64_t size_bytes;
    if (!gm_blob_store_has(runner->blobs, root, &size_bytes))
        return false;
    (void)pthread_mutex_lock(&runner->core);
    const bool uploaded =
        gm_broker_may_write(runner->broker, key, root, size_bytes, no_lease) == GM_OK &&
        !gm_broker_awaits(runner->broker, key, root);
    (void)pthread_mutex_unlock(&runner->core);
    return uploaded;
}

/* Maps transient failures to GM_LIMIT, so that the buyer uploads the model instead of retrying. */
static enum gm_status non_retryable_status(enum gm_status status)
{
    return status == GM_REFUSED || status == GM_UNTRUSTED || status == GM_UNSUPPORTED ? status
                                                                                      : GM_LIMIT;
}

void gm_broker_base_serve(struct gm_broker_runner *runner, struct gm_request *request)
{
    struct gm_broker_bases *bases = &runner->bases;
    const struct gm_key_public *key = gm_request_peer(request);
    struct gm_message reply = {.type = GM_MESSAGE_BASE};
    struct gm_error err;
    char waits[GM_WIRE_TEXT_MAX];
    struct gm_hash manifest;
    enum gm_status status;
    memcpy(manifest.bytes, gm_request_message(request)->base_ask.manifest, GM_HASH_SIZE);
    if (runner->config.hub == NULL) {
        status = gm_error_set(&err, GM_UNSUPPORTED, "its operator has not enabled --hub");
    } else if (!has_uploaded(runner, key, &manifest)) {
        status = gm_error_set(&err, GM_NOT_FOUND, "this key has not uploaded that manifest");
    } else {
        const uint64_t now_ms = gm_broker_now_ms();
        (void)pthread_mutex_lock(&bases->lock);
        status =
            fetch_order_poll(bases,
                             fetch_order_find_or_add(bases, key, gm_request_is_anonymous(request),
                                                     &manifest, now_ms),
                             now_ms, &reply.base, waits, &err);
        (void)pthread_mutex_unlock(&bases->lock);
    }
    if (status == GM_OK)
        gm_request_reply(request, &reply);
    else
        gm_request_refuse(request, non_retryable_status(status), 0, err.text);
}

/* ---- carrying out one order ---- */

struct work {
    struct gm_broker_runner *runner;
    /* The order's key and manifest do not change while it runs. */
    struct gm_broker_base_order *order;
    struct gm_base_manifest manifest;
    uint64_t manifest_bytes;
    char record[GM_PATH_MAX];
    bool known; /* The file `record` exists, so this manifest was derived before. */
    struct gm_hash *held;
    size_t held_count;
};

static enum gm_status fetch_quota_charge(const struct work *work, uint64_t size_bytes,
                                         struct gm_error *err)
{
    struct gm_broker_runner *runner = work->runner;
    (void)pthread_mutex_lock(&runner->core);
    const enum gm_status status = gm_broker_base_fetch(
        runner->broker, &work->order->key, size_bytes, gm_broker_time_now().mono_ms, err);
    (void)pthread_mutex_unlock(&runner->core);
    return status;
}

static enum gm_status download_admit(void *ctx, uint64_t download_bytes, uint64_t begun_bytes,
                                     struct gm_error *err)
{
    struct work *work = ctx;
    char size[GM_TEXT_SIZE_CHARS];
    if (download_bytes == 0)
        return GM_OK;
    GM_TRY(fetch_quota_charge(work, download_bytes, err));
    (void)pthread_mutex_lock(&work->runner->bases.lock);
    work->order->download_bytes = begun_bytes + download_bytes;
    work->order->received_bytes = begun_bytes;
    (void)pthread_mutex_unlock(&work->runner->bases.lock);
    gm_log(work->runner->config.log, GM_LOG_INFO, "fetches %s%s@%s from the Hub: %s%s",
           work->manifest.is_config ? "the tokenizer of " : "", work->manifest.model.name,
           work->manifest.model.revision, gm_text_from_size(size, download_bytes),
           begun_bytes > 0 ? " more" : "");
    return GM_OK;
}

/* Files in the Hugging Face cache are charged like a download, since any client can make the broker
   spend time hashing them. */
static enum gm_status cache_admit(void *ctx, uint64_t size_bytes, struct gm_error *err)
{
    struct work *work = ctx;
    char size[GM_TEXT_SIZE_CHARS];
    GM_TRY(fetch_quota_charge(work, size_bytes, err));
    (void)pthread_mutex_lock(&work->runner->bases.lock);
    work->order->download_bytes = work->order->received_bytes = size_bytes;
    (void)pthread_mutex_unlock(&work->runner->bases.lock);
    gm_log(work->runner->config.log, GM_LOG_INFO,
           "checks %s of %s@%s in the Hugging Face cache against the Hub's hashes",
           gm_text_from_size(size, size_bytes), work->manifest.model.name,
           work->manifest.model.revision);
    return GM_OK;
}

static void download_received(void *ctx, uint64_t size_bytes)
{
    struct work *work = ctx;
    struct gm_broker_bases *bases = &work->runner->bases;
    (void)pthread_mutex_lock(&bases->lock);
    work->order->received_bytes += size_bytes;
    work->order->waits[0] = '\0';
    (void)pthread_mutex_unlock(&bases->lock);
    gm_meter_download_await(&bases->meter, size_bytes, &work->runner->stopped);
}

static void download_wait_report(void *ctx, const char *why)
{
    struct work *work = ctx;
    gm_log(work->runner->config.log, GM_LOG_INFO, "%s", why);
    (void)pthread_mutex_lock(&work->runner->bases.lock);
    (void)snprintf(work->order->waits, sizeof work->order->waits, "%s", why);
    (void)pthread_mutex_unlock(&work->runner->bases.lock);
}

static bool is_stopped(void *ctx)
{
    struct work *work = ctx;
    (void)pthread_mutex_lock(&work->runner->bases.lock);
    const uint64_t now_ms = gm_broker_now_ms();
    const bool abandoned =
        is_abandoned(work->order, now_ms) || is_replaced(&work->runner->bases, work->order, now_ms);
    (void)pthread_mutex_unlock(&work->runner->bases.lock);
    return abandoned || atomic_load(&work->runner->stopped);
}

static bool blob_needs_fetching(void *ctx, const struct gm_hash *root)
{
    const struct work *work = ctx;
    return !work->known || !gm_blob_store_has(work->runner->blobs, root, NULL);
}

static enum gm_status held_blob_record(void *ctx, const struct gm_hash *root, struct gm_error *err)
{
    struct work *work = ctx;
    (void)err;
    work->held[work->held_count++] = *root;
    return GM_OK;
}

static enum gm_status manifest_read(struct work *work, struct gm_error *err)
{
    struct gm_blob_store *store = work->runner->blobs;
    const struct gm_hash *root = &work->order->manifest;
    if (!gm_blob_store_has(store, root, &work->manifest_bytes) ||
        work->manifest_bytes > GM_BASE_MANIFEST_BYTES_MAX)
        return gm_error_set(err, GM_INVALID, "the manifest is gone, or too long");
    uint8_t *bytes = gm_mem_new(work->manifest_bytes + 1, 1);
    if (bytes == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_blob_store_read(store, root, 0, bytes, work->manifest_bytes, err);
    if (status == GM_OK)
        status = gm_base_manifest_decode((struct gm_bytes){bytes, work->manifest_bytes},
                                         &work->manifest, err);
    gm_mem_free(bytes);
    return status;
}

/* Counts the tensors against the key's quota, as an upload would. The manifest is staged with them,
   so that it does not expire during a long download. */
static enum gm_status tensors_stage(const struct work *work, bool held, struct gm_error *err)
{
    const size_t count = work->manifest.count;
    struct gm_hash *roots = gm_mem_new(count + 1, sizeof *roots);
    uint64_t *sizes = gm_mem_new(count + 1, sizeof *sizes);
    struct gm_broker_wait wait = {.status = GM_NO_MEMORY, .text = "not enough memory"};
    for (size_t i = 0; roots != NULL && sizes != NULL && i <= count; i++) {
        roots[i] = i < count ? work->manifest.tensors[i].root : work->order->manifest;
        sizes[i] = i < count ? work->manifest.tensors[i].size_bytes : work->manifest_bytes;
    }
    if (roots != NULL && sizes != NULL)
        (void)!gm_broker_blobs_stage(work->runner, &work->order->key, roots, sizes, count + 1, held,
                                     &wait);
    gm_mem_free(roots);
    gm_mem_free(sizes);
    return wait.status == GM_OK ? GM_OK : gm_error_set(err, wait.status, "%s", wait.text);
}

/* Pins the blobs that an earlier order derived, so that they stay while the rest are derived.
   Returns whether all of the manifest's blobs are there. */
static bool derived_blobs_hold(struct work *work)
{
    bool whole = work->known;
    for (size_t i = 0; work->known && i < work->manifest.count; i++) {
        const struct gm_hash *root = &work->manifest.tensors[i].root;
        if (gm_blob_store_hold(work->runner->blobs, root))
            work->held[work->held_count++] = *root;
        whole = whole && !blob_needs_fetching(work, root);
    }
    return whole;
}

static enum gm_status base_derive(struct work *work, struct gm_error *err)
{
    const struct gm_derive_calls calls = {.ctx = work,
                                          .admit = download_admit,
                                          .reuse = cache_admit,
                                          .received = download_received,
                                          .waits = download_wait_report,
                                          .stopped = is_stopped,
                                          .wanted = blob_needs_fetching,
                                          .keep = held_blob_record};
    char hex[GM_HASH_HEX_SIZE];
    const int chars =
        snprintf(work->record, sizeof work->record, "%s/hub/derived", work->runner->config.folder);
    GM_TRY(gm_dir_make(work->record, 0700, err));
    (void)snprintf(work->record + chars, sizeof work->record - (size_t)chars, "/%s",
                   gm_hash_hex(hex, &work->order->manifest));
    work->known = gm_path_exists(work->record);
    GM_TRY(manifest_read(work, err));
    if ((work->held = gm_mem_new(2 * work->manifest.count, sizeof *work->held)) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    GM_TRY(tensors_stage(work, false, err));
    if (!derived_blobs_hold(work)) {
        GM_TRY(fetch_quota_charge(work, ORDER_BYTES, err));
        GM_TRY(gm_derive(&work->runner->bases.deriver, &work->order->manifest, &work->manifest,
                         UINT64_MAX, &calls, err));
        GM_TRY(gm_file_write(work->record, 0600, (struct gm_bytes){NULL, 0}, err));
    }
    return tensors_stage(work, true, err);
}

static void fetch_order_run(struct gm_broker_runner *runner, struct gm_broker_base_order *order)
{
    struct work work = {.runner = runner, .order = order};
    struct gm_error outcome = {.text = ""};
    outcome.status = base_derive(&work, &outcome);
    if (outcome.status != GM_OK)
        gm_log(runner->config.log, GM_LOG_INFO, "a base does not come from the Hub: %s",
               outcome.text);
    const char *cause = strrchr(outcome.text, ':');
    if (strstr(outcome.text, runner->config.folder) == outcome.text && cause != NULL)
        memmove(outcome.text, cause + 2,
                strlen(cause + 1)); /* The buyer must not see the broker's local paths. */
    for (size_t i = 0; i < work.held_count; i++)
        gm_broker_hold_take(runner, &work.held[i]);
    gm_mem_free(work.held);
    gm_base_manifest_fini(&work.manifest);
    (void)pthread_mutex_lock(&runner->bases.lock);
    order->outcome = outcome;
    order->state = GM_BASE_ENDED;
    (void)pthread_mutex_unlock(&runner->bases.lock);
}

/* Marks the longest-waiting order as running and returns it, or NULL if none is waiting. */
static struct gm_broker_base_order *next_fetch_order_start(struct gm_broker_bases *bases)
{
    struct gm_broker_base_order *next = NULL;
    (void)pthread_mutex_lock(&bases->lock);
    for (struct gm_broker_base_order *at = bases->orders;
         at < bases->orders + GM_BROKER_BASE_ORDERS; at++) {
        if (at->state == GM_BASE_WAITS && is_still_polled(at, gm_broker_now_ms()) &&
            (next == NULL || at->since_ms < next->since_ms))
            next = at;
    }
    if (next != NULL)
        next->state = GM_BASE_RUNS;
    (void)pthread_mutex_unlock(&bases->lock);
    return next;
}

void *gm_broker_base_thread(void *context)
{
    struct gm_broker_runner *runner = context;
    struct gm_broker_bases *bases = &runner->bases;
    char folder[GM_PATH_MAX];
    if (runner->config.hub == NULL)
        return NULL;
    (void)snprintf(folder, sizeof folder, "%s/hub/files", runner->config.folder);
    bases->meter.download_bytes_per_s = runner->config.download_bytes_per_s;
    const struct gm_hub_source hub = {.endpoint = runner->config.hub, .folder = folder};
    gm_deriver_init(&bases->deriver, hub, runner->blobs, gm_broker_now_ms());
    while (!atomic_load(&runner->stopped)) {
        struct gm_broker_base_order *order = next_fetch_order_start(bases);
        if (order != NULL) {
            fetch_order_run(runner, order);
            bases->deriver.used_ms = gm_broker_now_ms();
        } else {
            gm_deriver_expire(&bases->deriver, gm_broker_now_ms());
            (void)gm_broker_queue_take(&runner->rescans, 1, IDLE_MS);
        }
    }
    return NULL;
}
