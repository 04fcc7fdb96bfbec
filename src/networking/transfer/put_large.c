/* Blobs that go up piece by piece, several pieces at a time. */
#include <pthread.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/merkle/blob_tree.h"
#include "networking/transfer/parts.h"
#include "networking/transfer/ways.h"

/* What all ways share. */
struct put {
    const struct gm_transfer *transfer;
    const uint8_t *lease;
    const struct gm_blob_name *blobs, *end;
    const struct gm_blob_source *source;
    pthread_mutex_t reading; /* the source is read by one way at a time */
    uint8_t *room;           /* a piece for each way */
    atomic_bool progressed;  /* the broker has accepted a piece */
    uint64_t renew_ns;       /* when the next renewal is due */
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
    gm_mem_free(parcel->missing);
    parcel->missing_count = 0;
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
    atomic_store(&put->progressed, true);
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
    if (round->next.blob != NULL && index-- == 0) {
        GM_TRY(parcel_begin(round->put, way, &round->next, err));
        gm_transfer_moved(round->put->transfer, there_bytes(&round->next));
        return GM_OK;
    }
    if (index > 0 && gm_clock_monotonic_ns() >= round->put->renew_ns)
        return gm_error_set(err, GM_STALE, "the upload has to be announced again");
    return piece_send(round->put, way, round->now.blob, round->now.missing[index], err);
}

/* Frees the list of the current blob's pieces. */
static enum gm_status round_run(struct round *round, struct gm_error *err)
{
    const uint64_t parts = round->now.missing_count + (round->next.blob != NULL ? 1 : 0);
    enum gm_status status = gm_transfer_stopped(round->put->transfer)
                                ? gm_error_set(err, GM_CANCELLED, "stopped")
                                : gm_transfer_each(parts, round_part, round, err);
    if (status == GM_OK && round->now.blob != NULL)
        status = parcel_show(round->put, &round->now, err);
    gm_mem_free(round->now.missing);
    return status;
}

/* Announces a blob again, and sends what the broker lacks of it. */
static enum gm_status blob_repeat(struct put *put, const struct gm_blob_name *blob,
                                  struct gm_error *err)
{
    struct round round = {.put = put, .now = {.blob = blob}};
    GM_TRY(parcel_begin(put, 0, &round.now, err));
    return round_run(&round, err);
}

static void renewal_schedule(struct put *put)
{
    const uint64_t renew_ms = put->transfer->renew_ms;
    put->renew_ns = renew_ms == 0 ? UINT64_MAX : gm_clock_monotonic_ns() + renew_ms * 1000000;
}

/* Keeps the broker from dropping the first blobs of a long upload: those before `current`, and the
   small ones, which went ahead. */
static enum gm_status sent_renew(struct put *put, const struct gm_blob_name *current,
                                 struct gm_error *err)
{
    put->renew_ns = UINT64_MAX;
    for (const struct gm_blob_name *blob = put->blobs; blob != put->end; blob++) {
        if (blob < current || gm_transfer_is_small(blob))
            GM_TRY(blob_repeat(put, blob, err));
    }
    renewal_schedule(put);
    return GM_OK;
}

/* A broker forgets an announcement when it restarts, and after a minute without a piece. On a slow
   link that happens to every blob which waits behind a large one. */
static enum gm_status round_resume(struct round *round, struct gm_error *err)
{
    struct put *put = round->put;
    enum gm_status status;
    do {
        if (gm_clock_monotonic_ns() >= put->renew_ns)
            GM_TRY(sent_renew(put, round->now.blob, err));
        atomic_store(&put->progressed, false);
        status = blob_repeat(put, round->now.blob, err);
    } while (status == GM_STALE && atomic_load(&put->progressed));
    if (status == GM_OK && round->next.blob != NULL)
        status = parcel_begin(put, 0, &round->next, err);
    return status;
}

/* The next large blob after `last`, or the first; NULL: none is left. An equal neighbour, such as a
   second tensor of zeros, would be announced while its pieces are missing, and sent again. So it
   is passed over, and counts as moved. */
static const struct gm_blob_name *large_advance(const struct put *put,
                                                const struct gm_blob_name *last)
{
    for (const struct gm_blob_name *blob = last != NULL ? last + 1 : put->blobs; blob != put->end;
         blob++) {
        if (last != NULL && gm_hash_equal(&blob->root, &last->root))
            gm_transfer_moved(put->transfer, blob->size_bytes);
        else if (!gm_transfer_is_small(blob))
            return blob;
    }
    return NULL;
}

static enum gm_status large_put(struct put *put, struct gm_error *err)
{
    struct round round = {.put = put, .next = {.blob = large_advance(put, NULL)}};
    enum gm_status status = GM_OK;
    renewal_schedule(put);
    while (status == GM_OK && (round.now.blob != NULL || round.next.blob != NULL)) {
        status = round_run(&round, err);
        /* Where an announcement itself is stale, the lease has ended. */
        if (status == GM_STALE && (round.next.blob == NULL || round.next.missing != NULL))
            status = round_resume(&round, err);
        round.now = round.next;
        round.next = (struct parcel){
            .blob = round.now.blob != NULL ? large_advance(put, round.now.blob) : NULL};
    }
    gm_mem_free(round.now.missing);
    return status;
}

enum gm_status gm_transfer_put_large(const struct gm_transfer *transfer, const uint8_t *lease,
                                     const struct gm_blob_name *blobs, size_t count,
                                     const struct gm_blob_source *source, struct gm_error *err)
{
    struct put put = {.transfer = transfer,
                      .lease = lease,
                      .blobs = blobs,
                      .end = blobs + count,
                      .source = source};
    if (large_advance(&put, NULL) == NULL)
        return GM_OK;
    put.room = gm_mem_new(GM_TRANSFER_WAYS, GM_BLOB_PIECE_BYTES);
    if (put.room == NULL || pthread_mutex_init(&put.reading, NULL) != 0) {
        gm_mem_free(put.room);
        return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
    }
    enum gm_status status = large_put(&put, err);
    (void)pthread_mutex_destroy(&put.reading);
    gm_mem_free(put.room);
    return status;
}
