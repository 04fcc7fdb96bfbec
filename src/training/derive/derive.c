#include "training/derive/derive.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/own/own.h"
#include "foundations/base/retry.h"
#include "foundations/base/scratch.h"
#include "foundations/base/text.h"
#include "foundations/tensors/tensor_band.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/model/weights.h"

enum {
    /* A download may be this many times the size of the wanted weights, since f32 is seven times as
       large as NF4. */
    DOWNLOAD_TIMES_MAX = 8,
    /* This allows for file headers and for tensors that are not weights. */
    DOWNLOAD_SPARE_BYTES = 64 << 20,
    /* A tenth of the store stays free, since a broker whose store is nearly full hands out no
       tasks. */
    ROOM_SPARE_PART = 10,
    UNFINISHED_KEPT_MS = 600000,
};

struct derivation {
    struct gm_deriver *deriver;
    const struct gm_derive_calls *calls;
    const struct gm_hash *name;
    const struct gm_base_manifest *manifest;
    uint64_t useful_bytes;
    uint64_t begun_bytes;     /* The bytes that an earlier attempt has downloaded. */
    char folder[GM_PATH_MAX]; /* The download folder for this manifest. */
    struct gm_weight weight;  /* `weight` and `writer` belong to the tensor being converted. */
    struct gm_blob_writer *writer;
    enum gm_dtype dtype;
};

/* ---- the downloaded files ---- */

/* The folder may be the Hugging Face cache too, if that is beside a worker's other files. */
static const struct gm_own downloads[] = {{.name = GM_OWN_HASH}, {.name = NULL}};

static void folder_name(const struct gm_deriver *deriver, const struct gm_hash *name,
                        char out[static GM_PATH_MAX])
{
    char hex[GM_HASH_HEX_SIZE];
    (void)snprintf(out, GM_PATH_MAX, "%s/%s", deriver->hub.folder, gm_hash_hex(hex, name));
}

uint64_t gm_deriver_downloaded_bytes(const struct gm_deriver *deriver, const struct gm_hash *name)
{
    char folder[GM_PATH_MAX];
    folder_name(deriver, name, folder);
    return gm_tree_bytes(folder);
}

/* Reserves store quota for the files downloaded so far, plus `more_bytes`. */
static enum gm_status download_quota_reserve(struct gm_deriver *deriver, uint64_t more_bytes,
                                             struct gm_error *err)
{
    const uint64_t size_bytes = gm_own_bytes(deriver->hub.folder, downloads) + more_bytes;
    gm_blob_store_unreserve(deriver->store, deriver->reserved_bytes);
    deriver->reserved_bytes = 0;
    GM_TRY(gm_blob_store_reserve(deriver->store, size_bytes, err));
    deriver->reserved_bytes = size_bytes;
    return GM_OK;
}

/* Counts the downloaded files against the store's quota, and deletes them if they do not fit. */
static void files_quota_update(struct gm_deriver *deriver)
{
    (void)gm_dir_remove(deriver->hub.folder, NULL); /* This succeeds only if the folder is empty. */
    if (download_quota_reserve(deriver, 0, NULL) != GM_OK)
        gm_own_remove(deriver->hub.folder, downloads);
}

/* Removes the partial downloads of all other manifests. */
static void other_downloads_remove(const struct derivation *derivation)
{
    char path[GM_PATH_MAX];
    struct gm_names all;
    (void)gm_dir_list(derivation->deriver->hub.folder, &all, NULL);
    for (size_t i = 0; i < all.count; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", derivation->deriver->hub.folder, all.names[i]);
        if (gm_pattern_matches(GM_OWN_HASH, all.names[i]) && strcmp(path, derivation->folder) != 0)
            gm_tree_remove(path);
    }
    gm_names_fini(&all);
    files_quota_update(derivation->deriver);
}

void gm_deriver_init(struct gm_deriver *deriver, struct gm_hub_source hub,
                     struct gm_blob_store *store, uint64_t now_ms)
{
    *deriver = (struct gm_deriver){.hub = hub, .store = store, .used_ms = now_ms};
    if (hub.folder != NULL && store != NULL)
        files_quota_update(deriver);
}

void gm_deriver_expire(struct gm_deriver *deriver, uint64_t now_ms)
{
    uint64_t room_bytes;
    if (deriver->reserved_bytes == 0 || now_ms <= deriver->used_ms + UNFINISHED_KEPT_MS)
        return;
    if (now_ms <= deriver->used_ms + GM_DAY_MS &&
        gm_blob_store_room(deriver->store, &room_bytes, NULL) == GM_OK &&
        gm_blob_store_used_bytes(deriver->store) <= room_bytes / 2)
        return;
    gm_own_remove(deriver->hub.folder, downloads);
    files_quota_update(deriver);
}

/* ---- making room in the store ---- */

/* Returns the size of the tensors that are still needed. The result grows if one of this model's
   own tensors is evicted. */
static uint64_t needed_tensor_bytes(const struct derivation *derivation)
{
    const struct gm_base_manifest *manifest = derivation->manifest;
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->count; i++) {
        if (derivation->calls->wanted(derivation->calls->ctx, &manifest->tensors[i].root))
            bytes += manifest->tensors[i].size_bytes;
    }
    return bytes;
}

/* Eviction is refused for a recently derived model if only the download lacks room. Otherwise two
   models that fit in the store together would keep evicting each other. */
static bool may_evict(const struct derivation *derivation, bool blobs_fit)
{
    bool again = false;
    for (int i = 0; i < GM_DERIVED_KEPT; i++)
        again = again || gm_hash_equal(&derivation->deriver->derived[i], derivation->name);
    return derivation->calls->evict != NULL && !(again && blobs_fit);
}

static enum gm_status disk_space_error(uint64_t needed_bytes, struct gm_error *err)
{
    char needed[GM_TEXT_SIZE_CHARS];
    return gm_error_set(
        err, GM_NO_SPACE,
        "the files and the converted weights need %s, which the disk or --disk does not leave",
        gm_text_from_size(needed, needed_bytes));
}

static enum gm_status disk_space_reclaim(const struct derivation *derivation,
                                         uint64_t download_bytes, uint64_t room_bytes,
                                         struct gm_error *err)
{
    for (bool alone = false;; alone = true) {
        const uint64_t wanted = needed_tensor_bytes(derivation);
        const uint64_t blobs_bytes = gm_blob_store_used_bytes(derivation->deriver->store) + wanted;
        if (blobs_bytes + download_bytes <= room_bytes)
            return GM_OK;
        if (!alone)
            other_downloads_remove(derivation);
        else if (!may_evict(derivation, blobs_bytes <= room_bytes) ||
                 !derivation->calls->evict(derivation->calls->ctx))
            return disk_space_error(download_bytes + wanted, err);
    }
}

/* ---- the download ---- */

/* A job must not make us download or hash a large model for a few small tensors. */
static enum gm_status download_size_check(const struct derivation *derivation, uint64_t files_bytes,
                                          struct gm_error *err)
{
    char sizes[2][GM_TEXT_SIZE_CHARS];
    const uint64_t useful_bytes =
        gm_u64_min(needed_tensor_bytes(derivation), derivation->useful_bytes);
    if (files_bytes <= DOWNLOAD_TIMES_MAX * useful_bytes + DOWNLOAD_SPARE_BYTES)
        return GM_OK;
    return gm_error_set(err, GM_LIMIT, "its files have %s, and only %s of weights are wanted",
                        gm_text_from_size(sizes[0], files_bytes),
                        gm_text_from_size(sizes[1], useful_bytes));
}

static enum gm_status cache_admit(void *ctx, uint64_t size_bytes, struct gm_error *err)
{
    const struct derivation *derivation = ctx;
    GM_TRY(download_size_check(derivation, size_bytes, err));
    return derivation->calls->reuse(derivation->calls->ctx, size_bytes, err);
}

/* Approves a download and makes room for it. The order of the checks ensures that nothing is
   evicted for a download that is refused, and nothing is charged for one that has no room. */
static enum gm_status download_admit(void *ctx, uint64_t download_bytes, struct gm_error *err)
{
    const struct derivation *derivation = ctx;
    const struct gm_derive_calls *calls = derivation->calls;
    uint64_t room_bytes;
    const uint64_t files_bytes = gm_tree_bytes(derivation->folder) + download_bytes;
    GM_TRY(download_size_check(derivation, download_bytes, err));
    GM_TRY(gm_blob_store_room(derivation->deriver->store, &room_bytes, err));
    room_bytes -= room_bytes / ROOM_SPARE_PART;
    const uint64_t needed_bytes = files_bytes + gm_base_manifest_bytes(derivation->manifest);
    if (needed_bytes > room_bytes)
        return disk_space_error(needed_bytes, err);
    if (calls->evict == NULL)
        GM_TRY(disk_space_reclaim(derivation, download_bytes, room_bytes, err));
    GM_TRY(calls->admit(calls->ctx, download_bytes, derivation->begun_bytes, err));
    GM_TRY(disk_space_reclaim(derivation, download_bytes, room_bytes, err));
    return download_quota_reserve(derivation->deriver, download_bytes, err);
}

static void download_received(void *ctx, uint64_t size_bytes)
{
    const struct gm_derive_calls *calls = ((struct derivation *)ctx)->calls;
    calls->received(calls->ctx, size_bytes);
}

static bool is_stopped(void *ctx)
{
    const struct gm_derive_calls *calls = ((struct derivation *)ctx)->calls;
    return calls->stopped(calls->ctx);
}

static void download_wait_report(void *ctx, const char *why, uint32_t wait_s)
{
    const struct derivation *derivation = ctx;
    char text[GM_ERROR_TEXT_SIZE];
    derivation->deriver->waited_ms += 1000 * (uint64_t)wait_s;
    (void)snprintf(text, sizeof text, "waits %u s for the Hub (%s)", wait_s, why);
    if (derivation->calls->waits != NULL)
        derivation->calls->waits(derivation->calls->ctx, text);
}

/* Downloads the model's files. A task's lease may expire before the retry timeout for the Hub does,
   so the time that earlier attempts have waited is deducted from the timeout. */
static enum gm_status files_pull(struct derivation *derivation, char **folder, struct gm_error *err)
{
    const struct gm_base_manifest *manifest = derivation->manifest;
    const struct gm_hub_watch watch = {.admit = download_admit,
                                       .reuse =
                                           derivation->calls->reuse != NULL ? cache_admit : NULL,
                                       .received = download_received,
                                       .waits = download_wait_report,
                                       .stopped = is_stopped,
                                       .ctx = derivation};
    struct gm_hub_source source = derivation->deriver->hub;
    source.folder = derivation->folder;
    source.patience_ms = gm_retry_hub_timeout_ms(needed_tensor_bytes(derivation));
    source.patience_ms -= gm_u64_min(source.patience_ms, derivation->deriver->waited_ms);
    return gm_hub_pull_file_or_weights(&source, &manifest->model,
                                       manifest->is_config ? gm_base_tokenizer_file : NULL, &watch,
                                       folder, err);
}

/* ---- the conversion ---- */

static enum gm_status band_convert_and_write(void *ctx, const struct gm_tensor_band *band,
                                             struct gm_error *err)
{
    struct derivation *derivation = ctx;
    if (is_stopped(derivation))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    GM_TRY(gm_weight_read(&derivation->weight, derivation->dtype, band->first, band->count,
                          band->data, err));
    gm_tile_pack(&band->layout, band->data, 0, band->blob, band->layout.blob_bytes);
    return gm_blob_writer_write(derivation->writer, band->blob, band->layout.blob_bytes, err);
}

static enum gm_status tensor_derive(struct derivation *derivation,
                                    const struct gm_safetensors *files,
                                    const struct gm_base_tensor *tensor, struct gm_error *err)
{
    struct gm_blob_store *store = derivation->deriver->store;
    struct gm_tensor_desc desc;
    struct gm_hash root;
    GM_TRY(gm_base_tensor_open(tensor, files, &derivation->weight, &desc, err));
    GM_TRY(gm_blob_writer_new(store, &derivation->writer, err));
    derivation->dtype = desc.dtype;
    const enum gm_status status =
        gm_tensor_bands_visit(&desc, band_convert_and_write, derivation, err);
    if (status != GM_OK) {
        gm_blob_writer_discard(derivation->writer);
        return status;
    }
    GM_TRY(gm_blob_writer_commit(derivation->writer, &root, err));
    if (gm_hash_equal(&root, &tensor->root))
        return derivation->calls->keep(derivation->calls->ctx, &root, err);
    gm_blob_store_release(store, &root);
    return gm_error_set(err, GM_UNTRUSTED, "the Hub's tensor \"%s\" has other bytes than the job's",
                        tensor->name);
}

static enum gm_status tensors_derive(struct derivation *derivation, const char *folder,
                                     struct gm_error *err)
{
    const struct gm_base_manifest *manifest = derivation->manifest;
    const struct gm_derive_calls *calls = derivation->calls;
    struct gm_safetensors *files = NULL;
    char *path = gm_weights_path(folder);
    enum gm_status status = path != NULL ? gm_safetensors_open(path, &files, err)
                                         : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (size_t i = 0; i < manifest->count && status == GM_OK; i++) {
        if (calls->wanted(calls->ctx, &manifest->tensors[i].root))
            status = tensor_derive(derivation, files, &manifest->tensors[i], err);
    }
    gm_safetensors_close(files);
    gm_mem_free(path);
    return status;
}

static enum gm_status config_verify_and_store(const struct derivation *derivation,
                                              struct gm_bytes config, struct gm_error *err)
{
    const struct gm_base_tensor *wanted = &derivation->manifest->tensors[0];
    struct gm_hash root = gm_blake3(config.data, config.size_bytes);
    if (config.size_bytes != wanted->size_bytes || !gm_hash_equal(&root, &wanted->root))
        return gm_error_set(err, GM_UNTRUSTED, "the Hub's tokenizer is not the job's");
    GM_TRY(gm_blob_store_put(derivation->deriver->store, config, &root, err));
    return derivation->calls->keep(derivation->calls->ctx, &root, err);
}

static enum gm_status config_derive(const struct derivation *derivation, const char *folder,
                                    struct gm_error *err)
{
    char path[GM_PATH_MAX];
    struct gm_buf tokenizer, config;
    gm_buf_init(&tokenizer, derivation->manifest->tensors[0].size_bytes);
    gm_buf_init(&config, derivation->manifest->tensors[0].size_bytes);
    (void)snprintf(path, sizeof path, "%s/%s", folder, gm_base_tokenizer_file);
    enum gm_status status = gm_file_read(path, &tokenizer, err);
    if (status == GM_OK) {
        gm_base_config_make(derivation->manifest, gm_buf_view(&tokenizer), &config);
        status = config_verify_and_store(derivation, gm_buf_view(&config), err);
    }
    gm_buf_fini(&tokenizer);
    gm_buf_fini(&config);
    return status;
}

enum gm_status gm_derive(struct gm_deriver *deriver, const struct gm_hash *name,
                         const struct gm_base_manifest *manifest, uint64_t useful_bytes,
                         const struct gm_derive_calls *calls, struct gm_error *err)
{
    struct derivation derivation = {.deriver = deriver,
                                    .calls = calls,
                                    .name = name,
                                    .manifest = manifest,
                                    .useful_bytes = useful_bytes};
    char *folder = NULL;
    if (needed_tensor_bytes(&derivation) == 0)
        return GM_OK;
    folder_name(deriver, name, derivation.folder);
    derivation.begun_bytes = gm_tree_bytes(derivation.folder);
    enum gm_status status = files_pull(&derivation, &folder, err);
    if (status == GM_OK)
        status = manifest->is_config ? config_derive(&derivation, folder, err)
                                     : tensors_derive(&derivation, folder, err);
    gm_mem_free(folder);
    if (status == GM_OK) {
        memmove(deriver->derived + 1, deriver->derived, (GM_DERIVED_KEPT - 1) * sizeof *name);
        deriver->derived[0] = *name;
    }
    if (status != GM_CANCELLED) {
        gm_tree_remove(derivation.folder);
        deriver->waited_ms = 0;
    }
    files_quota_update(deriver);
    return status;
}

/* ---- converting from a buyer's own model cache ---- */

static bool is_stop_flag_set(void *ctx)
{
    const atomic_bool *const *stop = ctx;
    return *stop != NULL && atomic_load(*stop);
}

static bool is_always_wanted(void *ctx, const struct gm_hash *root)
{
    (void)ctx, (void)root;
    return true;
}

static enum gm_status blob_keep_noop(void *ctx, const struct gm_hash *root, struct gm_error *err)
{
    (void)ctx, (void)root, (void)err;
    return GM_OK;
}

void gm_derive_from_cache(struct gm_blob_store *store, const struct gm_base_manifest *manifest,
                          const atomic_bool *stop)
{
    const struct gm_derive_calls calls = {.ctx = &stop,
                                          .stopped = is_stop_flag_set,
                                          .wanted = is_always_wanted,
                                          .keep = blob_keep_noop};
    struct gm_deriver deriver = {.store = store};
    struct derivation derivation = {.deriver = &deriver, .calls = &calls, .manifest = manifest};
    char name[sizeof manifest->model], *folder;
    struct gm_error err;
    (void)snprintf(name, sizeof name, "%s@%s", manifest->model.name, manifest->model.revision);
    if (gm_hub_find(name, &folder, &err) != GM_OK)
        return;
    (void)!tensors_derive(&derivation, folder, &err);
    gm_mem_free(folder);
}
