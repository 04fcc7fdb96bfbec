/* Blobs that go up piece by piece, several pieces at a time. */
#include <pthread.h>
#include <string.h>

#include "base/mem.h"
#include "transfer/parts.h"
#include "transfer/ways.h"
#include "trust/merkle/blob_tree.h"

/* What all ways share. */
struct put {
    const struct gm_transfer *transfer;
    const uint8_t *lease;
    const struct gm_blob_source *source;
    pthread_mutex_t reading; /* the source is read by one way at a time */
    uint8_t *room;           /* a piece for each way */
};

/* A large blob on its way. */
struct parcel {
    const struct gm_blob_name *blob;
    uint64_t *missing; /* pieces that the broker does not have */
    uint64_t missing_count;
    bool shown; /* of the others it wants to see that we hold them */
    uint8_t nonce[GM_NONCE_BYTES];
};

static enum gm_status piece_read(struct put *put, const struct gm_blob_name *blob, uint32_t way,
                                 uint64_t index, struct gm_bytes *piece, struct gm_error *err)
{
    uint8_t *room = put->room + (size_t)way * GM_BLOB_PIECE_BYTES;
    *piece = (struct gm_bytes){room, gm_blob_piece_bytes(blob->size_bytes, index)};
    (void)pthread_mutex_lock(&put->reading);
    enum gm_status status = put->source->read(
        put->source->ctx, &blob->root, index * GM_BLOB_PIECE_BYTES, room, piece->size_bytes, err);
    (void)pthread_mutex_unlock(&put->reading);
    return status;
}

static enum gm_status missing_take(struct parcel *parcel, struct gm_bytes bits,
                                   struct gm_error *err)
{
    uint64_t count = gm_blob_piece_count(parcel->blob->size_bytes);
    parcel->missing = gm_mem_new(count, sizeof *parcel->missing);
    if (parcel->missing == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
    for (uint64_t i = 0; i < count && i / 8 < bits.size_bytes; i++) {
        if ((bits.data[i / 8] >> (i % 8) & 1) != 0)
            parcel->missing[parcel->missing_count++] = i;
    }
    return GM_OK;
}

/* What the broker has of it. */
static uint64_t there_bytes(const struct parcel *parcel)
{
    uint64_t bytes = parcel->blob->size_bytes;
    for (uint64_t i = 0; i < parcel->missing_count; i++)
        bytes -= gm_blob_piece_bytes(parcel->blob->size_bytes, parcel->missing[i]);
    return bytes;
}

static enum gm_status announce(const struct put *put, struct parcel *parcel,
                               const struct gm_hash *values, uint64_t count, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PUT_BEGIN};
    struct gm_reply reply;
    memcpy(request.put_begin.root, parcel->blob->root.bytes, GM_ROOT_BYTES);
    request.put_begin.size_bytes = parcel->blob->size_bytes;
    if (count > 1)
        request.put_begin.pieces = (struct gm_bytes){values->bytes, count * GM_HASH_SIZE};
    if (put->lease != NULL)
        memcpy(request.put_begin.lease, put->lease, GM_ID_BYTES);
    GM_TRY(
        gm_transfer_ask(put->transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_PUT_HAVE, &reply, err));
    enum gm_status status = missing_take(parcel, reply.message.put_have.missing, err);
    const struct gm_bytes nonce = reply.message.put_have.nonce;
    parcel->shown = nonce.size_bytes != 0;
    if (parcel->shown)
        memcpy(parcel->nonce, nonce.data, sizeof parcel->nonce);
    gm_reply_fini(&reply);
    return status;
}

static enum gm_status parcel_begin(struct put *put, uint32_t way, struct parcel *parcel,
                                   struct gm_error *err)
{
    uint64_t count = gm_blob_piece_count(parcel->blob->size_bytes);
    struct gm_hash *values = gm_mem_new(count, sizeof *values);
    if (values == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
    enum gm_status status = GM_OK;
    for (uint64_t i = 0; status == GM_OK && count > 1 && i < count; i++) {
        struct gm_bytes piece;
        status = piece_read(put, parcel->blob, way, i, &piece, err);
        if (status == GM_OK)
            values[i] = gm_blob_piece_value(i, piece);
    }
    if (status == GM_OK)
        status = announce(put, parcel, values, count, err);
    gm_mem_free(values);
    if (status == GM_OK)
        gm_transfer_moved(put->transfer, there_bytes(parcel));
    return status;
}

static enum gm_status piece_send(struct put *put, uint32_t way, const struct gm_blob_name *blob,
                                 uint64_t index, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PUT_PIECE};
    struct gm_reply reply;
    memcpy(request.put_piece.root, blob->root.bytes, GM_ROOT_BYTES);
    request.put_piece.piece_index = index;
    GM_TRY(piece_read(put, blob, way, index, &request.put_piece.data, err));
    GM_TRY(gm_transfer_ask(put->transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    gm_transfer_moved(put->transfer, request.put_piece.data.size_bytes);
    return GM_OK;
}

/* Shows pieces from `first` on, as many as one message takes, up to one that was sent. */
static enum gm_status pieces_show(struct put *put, const struct parcel *parcel, uint64_t first,
                                  uint64_t end, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PUT_SHOW, .put_show = {.first = first}};
    struct gm_hash hashes[GM_SHOWN_MAX];
    struct gm_reply reply;
    memcpy(request.put_show.root, parcel->blob->root.bytes, GM_ROOT_BYTES);
    for (uint64_t i = first; i < end; i++) {
        struct gm_bytes piece;
        GM_TRY(piece_read(put, parcel->blob, 0, i, &piece, err));
        hashes[i - first] = gm_blob_piece_shown(parcel->nonce, i, piece);
    }
    request.put_show.hashes = (struct gm_bytes){hashes[0].bytes, (end - first) * GM_HASH_SIZE};
    GM_TRY(gm_transfer_ask(put->transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_OK, &reply, err));
    gm_reply_fini(&reply);
    return GM_OK;
}

/* Once those that were missing are there: the others. */
static enum gm_status parcel_show(struct put *put, const struct parcel *parcel,
                                  struct gm_error *err)
{
    const uint64_t count = gm_blob_piece_count(parcel->blob->size_bytes);
    uint64_t sent = 0; /* of the missing ones */
    for (uint64_t first = 0; parcel->shown && first < count;) {
        const uint64_t next = sent < parcel->missing_count ? parcel->missing[sent] : count;
        const uint64_t end = next - first > GM_SHOWN_MAX ? first + GM_SHOWN_MAX : next;
        if (end > first)
            GM_TRY(pieces_show(put, parcel, first, end, err));
        first = end == next ? next + 1 : end;
        sent += end == next;
    }
    return GM_OK;
}

/* The pieces of one blob, and the beginning of the next. No more blobs are begun at a time: a
   broker has room for so many, and who waits for it must not keep it from others. */
struct round {
    struct put *put;
    struct parcel now, next; /* next.blob NULL: there is none */
};

static enum gm_status round_part(void *ctx, uint32_t way, uint64_t index, struct gm_error *err)
{
    struct round *round = ctx;
    if (round->next.blob != NULL && index-- == 0)
        return parcel_begin(round->put, way, &round->next, err);
    return piece_send(round->put, way, round->now.blob, round->now.missing[index], err);
}

/* From `blobs` on; NULL: none is left. */
static const struct gm_blob_name *large_find(const struct gm_blob_name *blobs,
                                             const struct gm_blob_name *end)
{
    while (blobs != end && gm_transfer_is_small(blobs))
        blobs++;
    return blobs != end ? blobs : NULL;
}

static enum gm_status large_put(struct put *put, const struct gm_blob_name *blobs, size_t count,
                                struct gm_error *err)
{
    const struct gm_blob_name *end = blobs + count;
    struct round round = {.put = put, .next = {.blob = large_find(blobs, end)}};
    enum gm_status status = GM_OK;
    while (status == GM_OK && (round.now.blob != NULL || round.next.blob != NULL)) {
        uint64_t parts = round.now.missing_count + (round.next.blob != NULL ? 1 : 0);
        status = gm_transfer_stopped(put->transfer)
                     ? gm_error_set(err, GM_CANCELLED, "stopped")
                     : gm_transfer_each(parts, round_part, &round, err);
        if (status == GM_OK && round.now.blob != NULL)
            status = parcel_show(put, &round.now, err);
        gm_mem_free(round.now.missing);
        round.now = round.next;
        round.next = (struct parcel){
            .blob = round.now.blob != NULL ? large_find(round.now.blob + 1, end) : NULL};
    }
    gm_mem_free(round.now.missing);
    return status;
}

enum gm_status gm_transfer_put_large(const struct gm_transfer *transfer, const uint8_t *lease,
                                     const struct gm_blob_name *blobs, size_t count,
                                     const struct gm_blob_source *source, struct gm_error *err)
{
    if (large_find(blobs, blobs + count) == NULL)
        return GM_OK;
    struct put put = {.transfer = transfer, .lease = lease, .source = source};
    put.room = gm_mem_new(GM_TRANSFER_WAYS, GM_BLOB_PIECE_BYTES);
    if (put.room == NULL || pthread_mutex_init(&put.reading, NULL) != 0) {
        gm_mem_free(put.room);
        return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
    }
    enum gm_status status = large_put(&put, blobs, count, err);
    (void)pthread_mutex_destroy(&put.reading);
    gm_mem_free(put.room);
    return status;
}
