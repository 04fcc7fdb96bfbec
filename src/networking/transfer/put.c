/* Uploads: blobs of up to a piece travel in company, larger ones alone. */
#include <pthread.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "networking/transfer/parts.h"
#include "networking/transfer/ways.h"

/* Blobs that are sent together; several companies are on their way at a time. */
struct company {
    size_t first, end; /* in the list of all, where larger ones lie between */
};

struct put {
    const struct gm_transfer *transfer;
    const uint8_t *lease;
    const struct gm_blob_name *blobs;
    const struct gm_blob_source *source;
    struct company *companies;
    size_t company_count;
    size_t sent_ahead;
    pthread_mutex_t reading; /* the source is read by one way at a time */
    struct gm_buf rooms[GM_TRANSFER_WAYS];
};

/* In order, as many to each as there is room for. */
static void companies_form(struct put *put, size_t count)
{
    size_t room_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (!gm_transfer_is_small(&put->blobs[i]))
            continue;
        const size_t size_bytes = (size_t)put->blobs[i].size_bytes + 4;
        if (put->company_count == 0 || size_bytes > room_bytes) {
            put->companies[put->company_count++] = (struct company){.first = i};
            room_bytes = GM_WIRE_COMPANY_BYTES_MAX;
        }
        put->companies[put->company_count - 1].end = i + 1;
        room_bytes -= size_bytes;
    }
}

static enum gm_status company_read(struct put *put, const struct company *company,
                                   struct gm_buf *out, struct gm_error *err)
{
    for (size_t i = company->first; i < company->end; i++) {
        const struct gm_blob_name *blob = &put->blobs[i];
        if (!gm_transfer_is_small(blob))
            continue;
        uint8_t *room = gm_buf_extend(out, 4 + (size_t)blob->size_bytes);
        if (room == NULL)
            return gm_error_set(err, out->status, "an upload: not enough memory");
        gm_store_u32(room, (uint32_t)blob->size_bytes);
        GM_TRY(
            put->source->read(put->source->ctx, &blob->root, 0, room + 4, blob->size_bytes, err));
    }
    return GM_OK;
}

static enum gm_status company_put(void *ctx, uint32_t way, uint64_t index, struct gm_error *err)
{
    struct put *put = ctx;
    struct gm_buf *room = &put->rooms[way];
    struct gm_message request = {.type = GM_MESSAGE_PUT_MANY};
    struct gm_reply reply;
    room->size_bytes = 0;
    (void)pthread_mutex_lock(&put->reading);
    enum gm_status status = company_read(put, &put->companies[put->sent_ahead + index], room, err);
    (void)pthread_mutex_unlock(&put->reading);
    if (status != GM_OK)
        return status;
    if (put->lease != NULL)
        memcpy(request.put_many.lease, put->lease, GM_ID_BYTES);
    request.put_many.blobs = gm_buf_view(room);
    GM_TRY(gm_transfer_ask(put->transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    gm_transfer_moved(put->transfer, room->size_bytes);
    return GM_OK;
}

/* The first one goes ahead of the others: a lease that counts no more is refused only once. */
static enum gm_status companies_put(struct put *put, struct gm_error *err)
{
    if (put->company_count == 0)
        return GM_OK;
    GM_TRY(company_put(put, 0, 0, err));
    put->sent_ahead = 1;
    return gm_transfer_each(put->company_count - 1, company_put, put, err);
}

static enum gm_status small_ones_put(struct put *put, size_t count, struct gm_error *err)
{
    put->companies = gm_mem_new(count, sizeof *put->companies);
    if (put->companies == NULL || pthread_mutex_init(&put->reading, NULL) != 0) {
        gm_mem_free(put->companies);
        return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
    }
    for (uint32_t way = 0; way < GM_TRANSFER_WAYS; way++)
        gm_buf_init(&put->rooms[way], GM_WIRE_COMPANY_BYTES_MAX);
    companies_form(put, count);
    enum gm_status status = companies_put(put, err);
    for (uint32_t way = 0; way < GM_TRANSFER_WAYS; way++)
        gm_buf_fini(&put->rooms[way]);
    (void)pthread_mutex_destroy(&put->reading);
    gm_mem_free(put->companies);
    return status;
}

enum gm_status gm_transfer_put(const struct gm_transfer *transfer, const uint8_t *lease,
                               const struct gm_blob_name *blobs, size_t count,
                               const struct gm_blob_source *source, struct gm_error *err)
{
    struct put put = {.transfer = transfer, .lease = lease, .blobs = blobs, .source = source};
    GM_TRY(small_ones_put(&put, count, err));
    return gm_transfer_put_large(transfer, lease, blobs, count, source, err);
}
