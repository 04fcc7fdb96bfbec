#include "roles/client/weights_file.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/retry.h"
#include "foundations/base/text.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/inputs/market_source.h"
#include "training/model/safetensors/safetensors.h"

enum { BATCH_BYTES = 16 << 20 };

struct download {
    struct gm_market *market;
    struct gm_weights_list weights;
    struct gm_buf header;
    uint64_t file_bytes;
    char part[GM_PATH_MAX];
    struct gm_file *file;
    uint32_t next;       /* the first tensor that the file lacks */
    uint64_t next_bytes; /* the offset of that missing tensor in the file */
    struct gm_blake3 hasher;
};

static enum gm_status header_make(struct download *download, struct gm_error *err)
{
    const struct gm_weights_list *weights = &download->weights;
    struct gm_safetensors_item *items = gm_mem_new(weights->count, sizeof *items);
    for (uint32_t i = 0; items != NULL && i < weights->count; i++)
        items[i] = (struct gm_safetensors_item){weights->inputs[i].name, weights->inputs[i].desc};
    const bool made =
        items != NULL && gm_safetensors_header_put(weights->count, items, &download->header,
                                                   &download->file_bytes) == GM_OK;
    gm_mem_free(items);
    download->file_bytes += download->header.size_bytes;
    return made ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static void tensor_advance(struct download *download)
{
    download->next_bytes += gm_tensor_size_bytes(&download->weights.inputs[download->next++].desc);
}

/* ---- checking what an earlier attempt has downloaded ---- */

static bool bytes_read(const struct download *download, uint64_t at_bytes, void *out,
                       size_t size_bytes)
{
    size_t got;
    return gm_file_read_at(download->file, at_bytes, out, size_bytes, &got, NULL) == GM_OK &&
           got == size_bytes;
}

static enum gm_status band_hash(void *ctx, const struct gm_tensor_band *band, struct gm_error *err)
{
    struct download *download = ctx;
    (void)err;
    if (!bytes_read(download, download->next_bytes + band->offset_bytes, band->data,
                    band->layout.data_bytes))
        return GM_NOT_FOUND;
    gm_tile_pack(&band->layout, band->data, 0, band->blob, band->layout.blob_bytes);
    gm_blake3_update(&download->hasher, band->blob, band->layout.blob_bytes);
    return GM_OK;
}

/* Finds the first tensor that the open file lacks. */
static void tensors_check(struct download *download)
{
    const struct gm_weights_list *weights = &download->weights;
    download->next_bytes = download->header.size_bytes;
    for (download->next = 0; download->next < weights->count; tensor_advance(download)) {
        gm_blake3_init(&download->hasher);
        if (gm_tensor_bands_visit(&weights->inputs[download->next].desc, band_hash, download,
                                  NULL) != GM_OK)
            return;
        const struct gm_hash root = gm_blake3_final(&download->hasher);
        if (!gm_hash_equal(&root, &weights->roots[download->next]))
            return;
    }
}

static bool is_complete(struct download *download, const char *path)
{
    const struct gm_bytes header = gm_buf_view(&download->header);
    struct gm_file_info info;
    if (gm_file_open(path, GM_FILE_READ, &download->file, NULL) != GM_OK)
        return false;
    uint8_t *found = gm_mem_new(header.size_bytes, 1);
    const bool alike = found != NULL && gm_file_info(download->file, &info, NULL) == GM_OK &&
                       info.size_bytes == download->file_bytes &&
                       bytes_read(download, 0, found, header.size_bytes) &&
                       memcmp(found, header.data, header.size_bytes) == 0;
    if (alike)
        tensors_check(download);
    gm_mem_free(found);
    gm_file_close(&download->file);
    return alike && download->next == download->weights.count;
}

/* ---- writing ---- */

/* Waits until the disk has room for the rest of the file. Starting earlier would only fill the disk
   and then wait. */
static enum gm_status disk_space_await(const struct download *download, struct gm_error *err)
{
    const uint64_t needed_bytes = download->file_bytes - download->next_bytes;
    for (uint32_t retries = 0;;) {
        const enum gm_status status =
            gm_file_room_check(download->file, download->part, needed_bytes, err);
        /* Even a disk that would be too small when empty counts as full, since the user may enlarge
           it. */
        if (status != GM_OK)
            (void)gm_error_because(err, GM_REASON_DISK_FULL, status);
        if (status == GM_OK || !gm_market_disk_await(download->market, status, &retries, err))
            return status;
    }
}

static enum gm_status bytes_write(const struct download *download, uint64_t at_bytes,
                                  struct gm_bytes bytes, struct gm_error *err)
{
    for (uint32_t retries = 0;;) {
        const enum gm_status status =
            gm_file_write_at(download->file, at_bytes, bytes.data, bytes.size_bytes, err);
        if (status == GM_OK || !gm_market_disk_await(download->market, status, &retries, err))
            return status;
    }
}

static enum gm_status band_write(void *ctx, uint64_t offset_bytes, const void *data,
                                 uint64_t size_bytes, struct gm_error *err)
{
    const struct download *download = ctx;
    return bytes_write(download, download->next_bytes + offset_bytes,
                       (struct gm_bytes){data, size_bytes}, err);
}

/* Small tensors wait in memory until their batch is whole, so an interruption loses one batch. */
static enum gm_status batch_fetch(struct download *download, const struct gm_task_source *source,
                                  struct gm_error *err)
{
    const struct gm_weights_list *weights = &download->weights;
    const struct gm_tensor_sink sink = {download, band_write};
    uint32_t end = download->next;
    for (uint64_t bytes = 0; end < weights->count && bytes < BATCH_BYTES; end++)
        bytes += gm_u64_min(gm_tensor_size_bytes(&weights->inputs[end].desc), GM_WIRE_PIECE_BYTES);
    GM_TRY(
        source->announce(source->ctx, weights->roots + download->next, end - download->next, err));
    for (; download->next < end; tensor_advance(download)) {
        const struct gm_input *input = &weights->inputs[download->next];
        const enum gm_status status = gm_task_source_tensor(source, &weights->roots[download->next],
                                                            &input->desc, &sink, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "%s", input->name);
    }
    return GM_OK;
}

/* Downloads the missing tensors. To hide the latency, small ones are batched and large ones are
   fetched in parallel. */
static enum gm_status tensors_fetch(struct download *download, struct gm_error *err)
{
    struct gm_market *market = download->market;
    struct gm_market_source source;
    uint64_t bytes_max = 0;
    for (uint32_t i = download->next; i < download->weights.count; i++) {
        struct gm_tile_layout layout;
        GM_TRY(gm_tensor_layout(&download->weights.inputs[i].desc, &layout, err));
        /* A small tensor is sent with a 4-byte size. */
        bytes_max += layout.blob_bytes + sizeof(uint32_t);
    }
    if (market->expect != NULL)
        market->expect(market->expect_ctx, download->file_bytes - download->next_bytes);
    gm_market_source_init(&source, &market->transfer, NULL, bytes_max);
    const struct gm_task_source view = gm_market_source_view(&source);
    enum gm_status status = GM_OK;
    while (status == GM_OK && download->next < download->weights.count)
        status = batch_fetch(download, &view, err);
    gm_market_source_fini(&source);
    return status;
}

static enum gm_status partial_download_finish(struct download *download, const char *path,
                                              struct gm_error *err)
{
    const struct gm_market *market = download->market;
    tensors_check(download);
    if (download->next > 0 && market->tell != NULL)
        market->tell(market->tell_ctx, "continues an interrupted download");
    GM_TRY(gm_file_resize(download->file, download->next_bytes, err));
    GM_TRY(disk_space_await(download, err));
    GM_TRY(bytes_write(download, 0, gm_buf_view(&download->header), err));
    if (download->next < download->weights.count)
        GM_TRY(tensors_fetch(download, err));
    enum gm_status status = gm_file_sync(download->file, err);
    if (status == GM_OK) {
        GM_TRY(download->weights.approve(download->weights.approve_ctx, err));
        status = gm_path_rename(download->part, path, err);
    }
    GM_TRY(gm_error_reword(err, status, path, "cannot write"));
    return gm_path_name_sync(path, err);
}

/* Opens and locks the .part file. A symbolic or hard link at that path is removed first, since
   writing through it would overwrite another file. */
static enum gm_status part_lock(struct download *download, struct gm_error *err)
{
    struct gm_file_info found;
    if (gm_path_link_info(download->part, &found, NULL) == GM_OK &&
        (found.kind != GM_KIND_FILE || found.name_count > 1))
        GM_TRY(gm_path_remove(download->part, err));
    const enum gm_status status = gm_file_lock(download->part, &download->file, err);
    if (status == GM_BUSY)
        return gm_error_set(err, GM_EXISTS, "%s: another fetch is writing it", download->part);
    GM_TRY(status);
    if (download->file == NULL)
        return gm_file_open(download->part, GM_FILE_READ | GM_FILE_WRITE, &download->file, err);
    return GM_OK;
}

static enum gm_status file_fetch(struct download *download, const char *path, struct gm_error *err)
{
    gm_text_append(download->part, sizeof download->part, "%s.part", path);
    GM_TRY(header_make(download, err));
    const bool complete = is_complete(download, path);
    GM_TRY(part_lock(download, err));
    const enum gm_status status =
        complete ? download->weights.approve(download->weights.approve_ctx, err)
                 : partial_download_finish(download, path, err);
    const bool resumable =
        status == GM_CANCELLED || status == GM_NO_SPACE || gm_retry_is_passing(status);
    if (complete || (status != GM_OK && (!resumable || download->next == 0)))
        gm_path_discard(download->part);
    gm_file_close(&download->file);
    return status;
}

enum gm_status gm_weights_file_fetch(struct gm_market *market, struct gm_weights_list weights,
                                     const char *path, struct gm_error *err)
{
    struct download download = {.market = market, .weights = weights};
    gm_buf_init(&download.header, SIZE_MAX);
    const enum gm_status status = file_fetch(&download, path, err);
    gm_buf_fini(&download.header);
    return status;
}
