#include "roles/client/base.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/retry.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/derive/derive.h"
#include "training/trainer/compose/compose.h"

enum { POLL_MS = 250, TELL_EVERY_POLLS = 120 };

static void GM_PRINTF(2, 3) user_notify(const struct gm_market *market, const char *format, ...)
{
    char text[2 * GM_ERROR_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (market->tell != NULL)
        market->tell(market->tell_ctx, text);
}

static enum gm_status bytes_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                 void *out, uint64_t size_bytes, struct gm_error *err)
{
    (void)root, (void)err;
    memcpy(out, ((const struct gm_buf *)ctx)->data + offset_bytes, size_bytes);
    return GM_OK;
}

static enum gm_status manifest_send(const struct gm_market *market,
                                    const struct gm_base_manifest *manifest, struct gm_hash *root,
                                    struct gm_error *err)
{
    struct gm_transfer transfer = market->transfer;
    struct gm_buf bytes;
    transfer.moved = NULL; /* Report no progress, since the job's main upload has not begun. */
    gm_buf_init(&bytes, GM_BASE_MANIFEST_BYTES_MAX);
    gm_base_manifest_encode(manifest, &bytes);
    const struct gm_blob_name name = {gm_blake3(bytes.data, bytes.size_bytes), bytes.size_bytes};
    const enum gm_status status =
        bytes.status != GM_OK ? gm_error_set(err, bytes.status, "the base has too many tensors")
                              : gm_transfer_put(&transfer, NULL, &name, 1,
                                                &(struct gm_blob_source){&bytes, bytes_read}, err);
    *root = name.root;
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status broker_conversion_await(const struct gm_market *market, const char *model,
                                              const struct gm_hash *manifest, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_BASE_ASK};
    char sizes[2][GM_TEXT_SIZE_CHARS];
    bool waited = false;
    memcpy(request.base_ask.manifest, manifest->bytes, GM_ROOT_BYTES);
    for (unsigned polls = 0;; polls++) {
        struct gm_reply reply;
        GM_TRY(gm_transfer_ask(&market->transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_BASE, &reply,
                               err));
        const struct gm_msg_base base = reply.message.base;
        if (base.waits.size_bytes > 0 && (!waited || polls % TELL_EVERY_POLLS == 8))
            user_notify(market, "the broker %.*s", (int)base.waits.size_bytes,
                        (const char *)base.waits.data);
        waited = base.waits.size_bytes > 0;
        gm_reply_fini(&reply);
        if (base.done != 0)
            return GM_OK;
        if (!waited && polls % TELL_EVERY_POLLS == 8 && base.download_bytes == 0)
            user_notify(market,
                        "waits for the broker, which fetches one base at a time, to begin with %s",
                        model);
        else if (!waited && polls % TELL_EVERY_POLLS == 8)
            user_notify(market, "the broker fetches and converts %s: %s of %s have come", model,
                        gm_text_from_size(sizes[0], base.received_bytes),
                        gm_text_from_size(sizes[1], base.download_bytes));
        if (!gm_transfer_wait(&market->transfer, POLL_MS))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
}

/* Asks the broker to build the model's config from the Hub too, and returns whether it did. The
   config holds the tokenizer, which is most of what remains to be uploaded of a published model. */
static bool config_build_request(const struct gm_market *market, const struct gm_composed *composed)
{
    struct gm_base_manifest manifest = {.count = 0};
    struct gm_hash root;
    struct gm_error why;
    uint64_t size_bytes;
    if (!gm_blob_store_has(composed->store, &composed->recipe.config, &size_bytes) ||
        size_bytes > GM_BASE_CONFIG_BYTES_MAX)
        return false;
    uint8_t *config = gm_mem_new(size_bytes + 1, 1);
    const bool derived =
        config != NULL &&
        gm_blob_store_read(composed->store, &composed->recipe.config, 0, config, size_bytes,
                           &why) == GM_OK &&
        gm_base_manifest_for_config(&composed->base.model, (struct gm_bytes){config, size_bytes},
                                    &manifest) == GM_OK &&
        manifest_send(market, &manifest, &root, &why) == GM_OK &&
        broker_conversion_await(market, "its tokenizer", &root, &why) == GM_OK;
    gm_base_manifest_fini(&manifest);
    gm_mem_free(config);
    return derived;
}

static bool is_stopped(void *ctx)
{
    const struct gm_market *market = ctx;
    return market->transfer.stop != NULL && atomic_load(market->transfer.stop);
}

/* Workers may be able to download from the Hub even if the broker cannot, or has no room for the
   files. */
void gm_market_base_expose_if_public(struct gm_market *market, const struct gm_composed *composed,
                                     struct gm_market_base *base)
{
    static const struct gm_hash none;
    const struct gm_hub_watch watch = {.stopped = is_stopped, .ctx = market};
    struct gm_error why;
    if (gm_hash_equal(&base->withheld, &none))
        return;
    const enum gm_status status = gm_hub_public_check(&composed->base.model, &watch, &why);
    if (status == GM_OK)
        base->manifest = base->withheld;
    else if (gm_retry_is_passing(status) && composed->recipe.frozen_count > 0)
        user_notify(market,
                    "workers get this job's base from the broker, because the Hub does not say "
                    "whether it is public: %s",
                    why.text);
}

/* Returns why the base model must not come from the Hub, or NULL if it may. For a restricted or
   federated job, the workers' downloads would tell the Hub who takes part. */
static const char *hub_obstacle_find(const struct gm_recipe *recipe, bool restricted)
{
    if (restricted)
        return "the job is restricted to some workers";
    if (recipe->site_count > 0)
        return "the job is federated";
    return NULL;
}

enum gm_status gm_market_base_hub_fetch_request(struct gm_market *market,
                                                const struct gm_composed *composed, bool restricted,
                                                struct gm_market_base *out, struct gm_error *err)
{
    const struct gm_base_manifest *base = &composed->base;
    const char *obstacle = hub_obstacle_find(&composed->recipe, restricted);
    struct gm_error why = {.text = ""};
    struct gm_hash manifest;
    char size[GM_TEXT_SIZE_CHARS];
    *out = (struct gm_market_base){.derived = false};
    if (base->count == 0)
        return GM_OK;
    (void)gm_text_from_size(size, gm_base_manifest_bytes(base));
    if (obstacle == NULL) {
        GM_TRY(manifest_send(market, base, &manifest, err));
        const enum gm_status status =
            broker_conversion_await(market, base->model.name, &manifest, &why);
        if (status == GM_CANCELLED)
            return gm_error_set(err, status, "stopped");
        out->derived = status == GM_OK;
        out->config_derived = out->derived && config_build_request(market, composed);
        if (out->derived)
            out->manifest = manifest;
        else if (status != GM_UNTRUSTED && status != GM_REFUSED)
            out->withheld = manifest;
        obstacle = why.text;
    }
    /* The broker is on this machine, and the run itself says how the hosts get the base. */
    if (market->is_private)
        return GM_OK;
    if (out->derived)
        user_notify(market, "the broker has %s from the Hub, so its %s are not uploaded",
                    base->model.name, size);
    else
        user_notify(market, "uploads the base %s (%s), because %s", base->model.name, size,
                    obstacle);
    if (composed->recipe.frozen_count == 0)
        user_notify(
            market,
            "this job trains all weights, so workers get them from the broker even with --hub; "
            "only the frozen base of an adapter comes from the Hub");
    return GM_OK;
}

/* ---- the base model of a job that is saved in a folder ---- */

static bool manifest_path_make(const char *dir, char out[static GM_PATH_MAX])
{
    return snprintf(out, GM_PATH_MAX, "%s/base.manifest", dir) < GM_PATH_MAX;
}

void gm_market_base_save(struct gm_market *market, const struct gm_hash *manifest, const char *dir,
                         struct gm_blob_store *store)
{
    static const struct gm_hash none;
    char path[GM_PATH_MAX];
    struct gm_base_manifest base = {.count = 0};
    struct gm_buf bytes;
    struct gm_error why;
    gm_buf_init(&bytes, GM_BASE_MANIFEST_BYTES_MAX);
    if (!gm_hash_equal(manifest, &none) && manifest_path_make(dir, path) &&
        gm_transfer_get(&market->transfer, manifest, &bytes, &why) == GM_OK &&
        gm_base_manifest_decode(gm_buf_view(&bytes), &base, &why) == GM_OK &&
        gm_file_write(path, 0644, gm_buf_view(&bytes), &why) == GM_OK)
        gm_derive_from_cache(store, &base, market->transfer.stop);
    gm_base_manifest_fini(&base);
    gm_buf_fini(&bytes);
}

void gm_market_base_load(const char *dir, struct gm_base_manifest *out)
{
    char path[GM_PATH_MAX];
    struct gm_buf bytes;
    struct gm_error why;
    *out = (struct gm_base_manifest){.count = 0};
    gm_buf_init(&bytes, GM_BASE_MANIFEST_BYTES_MAX);
    if (manifest_path_make(dir, path) && gm_file_read(path, &bytes, &why) == GM_OK &&
        gm_base_manifest_decode(gm_buf_view(&bytes), out, &why) != GM_OK)
        gm_base_manifest_fini(out);
    gm_buf_fini(&bytes);
}
