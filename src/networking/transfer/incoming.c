/* Downloads the pieces of blobs on several threads at once: from the S3 bucket if the broker names
   one, and otherwise from the broker. */
#include "foundations/base/mem.h"
#include "networking/transfer/parts.h"
#include "networking/transfer/ways.h"

enum { RUN_PIECES = 4 /* Fetching several pieces at once saves round trips to S3. */ };

/* A run of consecutive pieces of one blob, which are fetched together. */
struct run {
    const struct gm_incoming *blob;
    uint64_t first, count;
};

struct fetch {
    const struct gm_transfer *transfer;
    struct run *runs;
    uint64_t run_count;
};

static bool blob_is_in_bucket(const struct gm_transfer *transfer, const struct gm_incoming *blob)
{
    return transfer->bypass != NULL && blob->tree.url != NULL;
}

/* Splits a blob's missing pieces into runs. While `fetch->runs` is NULL, it only counts them. */
static void missing_ranges_add(struct fetch *fetch, const struct gm_incoming *blob)
{
    const uint64_t most = blob_is_in_bucket(fetch->transfer, blob) ? RUN_PIECES : 1;
    uint64_t i = blob->missing(blob->ctx, 0);
    while (i != UINT64_MAX) {
        struct run run = {blob, i, 1};
        while ((i = blob->missing(blob->ctx, i + 1)) == run.first + run.count && run.count < most)
            run.count++;
        if (fetch->runs != NULL)
            fetch->runs[fetch->run_count] = run;
        fetch->run_count++;
    }
}

static enum gm_status piece_range_download(void *ctx, uint32_t way, uint64_t index,
                                           struct gm_error *err)
{
    const struct fetch *fetch = ctx;
    const struct run *run = &fetch->runs[index];
    uint64_t came = blob_is_in_bucket(fetch->transfer, run->blob)
                        ? gm_s3_direct_get(fetch->transfer, run->blob, run->first, run->count)
                        : 0;
    (void)way;
    for (; came < run->count; came++) {
        struct gm_reply reply;
        GM_TRY(gm_transfer_piece_get(fetch->transfer, run->blob->root, run->first + came, &reply,
                                     err));
        const enum gm_status status =
            run->blob->keep(run->blob->ctx, run->first + came, reply.message.piece.data, err);
        gm_reply_fini(&reply);
        GM_TRY(status);
    }
    return GM_OK;
}

enum gm_status gm_transfer_incoming_get(const struct gm_transfer *transfer,
                                        const struct gm_incoming *blobs, size_t count,
                                        struct gm_error *err)
{
    struct fetch fetch = {.transfer = transfer};
    for (size_t i = 0; i < count; i++)
        missing_ranges_add(&fetch, &blobs[i]);
    fetch.runs = gm_mem_new(fetch.run_count, sizeof *fetch.runs);
    if (fetch.runs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "a blob: not enough memory");
    fetch.run_count = 0;
    for (size_t i = 0; i < count; i++)
        missing_ranges_add(&fetch, &blobs[i]);
    const enum gm_status status =
        gm_transfer_each(fetch.run_count, piece_range_download, &fetch, err);
    gm_mem_free(fetch.runs);
    return status;
}
