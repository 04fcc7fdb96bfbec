#include "derive/derive.h"

#include <string.h>

#include "base/mem.h"
#include "base/scratch.h"
#include "base/text.h"
#include "core/tensor_band.h"
#include "model/weights.h"

enum {
    DOWNLOAD_TIMES_MAX = 8,          /* f32 is seven times as large as NF4 */
    DOWNLOAD_SPARE_BYTES = 64 << 20, /* for headers, and for buffers that are no weights */
    ROOM_SPARE_PART = 10,            /* a broker whose store is nearly full gives no leases */
};

struct derivation {
    struct gm_deriver *deriver;
    const struct gm_derive_calls *calls;
    uint64_t wanted_bytes, useful_bytes;
    struct gm_weight weight; /* these two are of the tensor at hand */
    struct gm_blob_writer *writer;
    enum gm_dtype dtype;
};

/* ---- room ---- */

static void reservation_end(struct gm_deriver *deriver)
{
    gm_blob_store_unreserve(deriver->store, deriver->reserved_bytes);
    deriver->reserved_bytes = 0;
}

void gm_deriver_clear(struct gm_deriver *deriver)
{
    if (deriver->hub.endpoint != NULL)
        gm_tree_remove(deriver->hub.folder);
    if (deriver->reserved_bytes != 0)
        reservation_end(deriver);
    deriver->unfinished = (struct gm_hub_model){.name = ""};
}

/* Nothing is evicted for a download that would not fit even so. */
static enum gm_status room_reserve(const struct derivation *derivation, uint64_t download_bytes,
                                   struct gm_error *err)
{
    struct gm_deriver *deriver = derivation->deriver;
    const struct gm_derive_calls *calls = derivation->calls;
    char needed[GM_TEXT_SIZE_CHARS];
    uint64_t room_bytes;
    const uint64_t files_bytes = gm_u64_max(download_bytes, deriver->reserved_bytes);
    const uint64_t needed_bytes = files_bytes + derivation->wanted_bytes;
    GM_TRY(gm_blob_store_room(deriver->store, &room_bytes, err));
    room_bytes -= room_bytes / ROOM_SPARE_PART;
    reservation_end(deriver);
    while (gm_blob_store_used_bytes(deriver->store) + needed_bytes > room_bytes) {
        if (needed_bytes > room_bytes || calls->evict == NULL || !calls->evict(calls->ctx))
            return gm_error_set(err, GM_NO_SPACE,
                                "the files and the converted weights need %s, which the disk or "
                                "--disk does not leave",
                                gm_text_from_size(needed, needed_bytes));
    }
    GM_TRY(gm_blob_store_reserve(deriver->store, files_bytes, err));
    deriver->reserved_bytes = files_bytes;
    return GM_OK;
}

/* ---- the download ---- */

/* A job must not make us download a large model for a few small tensors. */
static enum gm_status download_admit(void *ctx, uint64_t download_bytes, struct gm_error *err)
{
    const struct derivation *derivation = ctx;
    char sizes[2][GM_TEXT_SIZE_CHARS];
    const uint64_t useful_bytes = gm_u64_min(derivation->wanted_bytes, derivation->useful_bytes);
    if (download_bytes > DOWNLOAD_TIMES_MAX * useful_bytes + DOWNLOAD_SPARE_BYTES)
        return gm_error_set(err, GM_LIMIT, "its files have %s, and only %s of weights are wanted",
                            gm_text_from_size(sizes[0], download_bytes),
                            gm_text_from_size(sizes[1], useful_bytes));
    GM_TRY(derivation->calls->admit(derivation->calls->ctx, download_bytes, err));
    return room_reserve(derivation, download_bytes, err);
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

static enum gm_status files_open(struct derivation *derivation, const struct gm_hub_model *model,
                                 struct gm_safetensors **out, struct gm_error *err)
{
    const struct gm_hub_watch watch = {.admit = download_admit,
                                       .received = download_received,
                                       .stopped = is_stopped,
                                       .ctx = derivation};
    char *folder;
    GM_TRY(gm_hub_pull_weights(&derivation->deriver->hub, model, &watch, &folder, err));
    char *path = gm_weights_path(folder);
    const enum gm_status status = path != NULL
                                      ? gm_safetensors_open(path, out, err)
                                      : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(path);
    gm_mem_free(folder);
    return status;
}

/* ---- the conversion ---- */

static enum gm_status band_put(void *ctx, const struct gm_tensor_band *band, struct gm_error *err)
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
    const enum gm_status status = gm_tensor_bands_visit(&desc, band_put, derivation, err);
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

enum gm_status gm_derive(struct gm_deriver *deriver, const struct gm_base_manifest *manifest,
                         uint64_t useful_bytes, const struct gm_derive_calls *calls,
                         struct gm_error *err)
{
    struct derivation derivation = {
        .deriver = deriver, .calls = calls, .useful_bytes = useful_bytes};
    struct gm_safetensors *files = NULL;
    for (size_t i = 0; i < manifest->count; i++) {
        if (calls->wanted(calls->ctx, &manifest->tensors[i].root))
            derivation.wanted_bytes += manifest->tensors[i].size_bytes;
    }
    if (derivation.wanted_bytes == 0)
        return GM_OK;
    if (strcmp(deriver->unfinished.name, manifest->model.name) != 0 ||
        strcmp(deriver->unfinished.revision, manifest->model.revision) != 0)
        gm_deriver_clear(deriver);
    deriver->unfinished = manifest->model;
    enum gm_status status = files_open(&derivation, &manifest->model, &files, err);
    for (size_t i = 0; i < manifest->count && status == GM_OK; i++) {
        if (calls->wanted(calls->ctx, &manifest->tensors[i].root))
            status = tensor_derive(&derivation, files, &manifest->tensors[i], err);
    }
    gm_safetensors_close(files);
    if (status != GM_CANCELLED)
        gm_deriver_clear(deriver);
    return status;
}
