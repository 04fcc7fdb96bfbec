/* A peer that announces a blob which is already stored must still upload it, or prove that it has
   the bytes. Otherwise anybody who has seen the blob's hash could read it. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/merkle/blob_tree.h"
#include "roles/broker/server/blobs/blob_port.h"

static bool is_upload_awaited(struct gm_broker_runner *runner, struct gm_request *request,
                              const struct gm_hash *root)
{
    (void)pthread_mutex_lock(&runner->core);
    const bool awaited = gm_broker_awaits(runner->broker, gm_request_peer(request), root);
    (void)pthread_mutex_unlock(&runner->core);
    return awaited;
}

static enum gm_status unannounced_error(struct gm_error *err)
{
    return gm_error_set(err, GM_STALE, "the blob was not announced: begin again");
}

/* Records that the peer has uploaded the whole blob. */
static enum gm_status finished_upload_record(struct gm_broker_runner *runner,
                                             struct gm_request *request, const struct gm_hash *root,
                                             uint64_t size_bytes, struct gm_error *err)
{
    struct gm_broker_wait wait;
    (void)pthread_mutex_lock(&runner->core);
    bool staged = gm_broker_blob_uploaded(runner->broker, gm_request_peer(request), root);
    (void)pthread_mutex_unlock(&runner->core);
    if (staged && gm_broker_blobs_stage(runner, gm_request_peer(request), root, &size_bytes, 1,
                                        true, &wait) != GM_OK)
        return gm_error_set(err, wait.status, "%s", wait.text);
    return GM_OK;
}

/* If there are stored pieces that this peer has not uploaded, it gets a nonce with which to prove
 * possession. The lock `arriving` is held. */
static enum gm_status unproven_pieces_request(const struct gm_uploader *uploader,
                                              struct gm_buf *missing, struct gm_buf *nonce)
{
    const uint64_t count = gm_blob_piece_count(uploader->size_bytes);
    if (missing->size_bytes == 0) {
        uint8_t *bits = gm_buf_extend(missing, (size_t)(count + 7) / 8);
        if (bits == NULL)
            return missing->status;
        memset(bits, 0, (size_t)(count + 7) / 8);
    }
    for (uint64_t i = 0; i < count; i++) {
        uint8_t *bits = &missing->data[i / 8];
        const uint8_t bit = (uint8_t)(1u << (i % 8));
        if ((*bits & bit) != 0 || gm_uploader_has_piece(uploader, i))
            continue;
        if (nonce->size_bytes == 0)
            gm_buf_append(nonce, uploader->nonce, sizeof uploader->nonce);
    }
    return nonce->status;
}

enum gm_status gm_broker_possession_ask(struct gm_broker_runner *runner, struct gm_request *request,
                                        const struct gm_msg_put_begin *begin,
                                        struct gm_buf *missing, struct gm_buf *nonce,
                                        struct gm_error *err)
{
    const struct gm_bytes values = begin->pieces;
    struct gm_uploader *uploader;
    struct gm_hash root;
    uint64_t left = 1;
    memcpy(root.bytes, begin->root, GM_HASH_SIZE);
    if (!is_upload_awaited(runner, request, &root))
        return GM_OK;
    GM_TRY(gm_blob_list_check(&root, begin->size_bytes, (const struct gm_hash *)values.data,
                              values.size_bytes / GM_HASH_SIZE, err));
    (void)pthread_mutex_lock(&runner->arriving);
    enum gm_status status = gm_uploader_begin(&runner->bearers, gm_request_peer(request),
                                              gm_request_is_anonymous(request), begin,
                                              gm_broker_now_ms(), &uploader, err);
    if (status == GM_OK)
        left = uploader->left;
    if (status == GM_OK && left != 0)
        status = unproven_pieces_request(uploader, missing, nonce);
    (void)pthread_mutex_unlock(&runner->arriving);
    return status == GM_OK && left == 0
               ? finished_upload_record(runner, request, &root, begin->size_bytes, err)
               : status;
}

/* Returns whether the piece's index and length are valid for the blob. The caller holds the lock
   `arriving`. */
static bool piece_fits(const struct gm_uploader *uploader, const struct gm_msg_put_piece *piece)
{
    return piece->piece_index < gm_blob_piece_count(uploader->size_bytes) &&
           piece->data.size_bytes == gm_blob_piece_bytes(uploader->size_bytes, piece->piece_index);
}

/* Returns whether the piece has the expected hash, which is computed outside the lock. Sets *known
   to whether the peer has announced the blob. */
static bool piece_hash_matches(struct gm_broker_runner *runner, struct gm_request *request,
                               const struct gm_msg_put_piece *piece, const struct gm_hash *root,
                               bool *known)
{
    struct gm_hash wanted = *root;
    bool single = true;
    (void)pthread_mutex_lock(&runner->arriving);
    const struct gm_uploader *uploader =
        gm_uploader_find(&runner->bearers, gm_request_peer(request), root);
    const bool fits = uploader != NULL && piece_fits(uploader, piece);
    if (fits && uploader->values != NULL) {
        wanted = uploader->values[piece->piece_index];
        single = false;
    }
    (void)pthread_mutex_unlock(&runner->arriving);
    *known = uploader != NULL;
    if (!fits)
        return false;
    const struct gm_hash found = single ? gm_blake3(piece->data.data, piece->data.size_bytes)
                                        : gm_blob_piece_value(piece->piece_index, piece->data);
    return gm_hash_equal(&found, &wanted);
}

enum gm_status gm_broker_possession_piece(struct gm_broker_runner *runner,
                                          struct gm_request *request,
                                          const struct gm_msg_put_piece *piece, bool checked,
                                          struct gm_error *err)
{
    struct gm_hash root;
    uint64_t size_bytes = 0;
    uint64_t left = 1;
    bool known = true;
    memcpy(root.bytes, piece->root, GM_HASH_SIZE);
    const bool right = checked || piece_hash_matches(runner, request, piece, &root, &known);
    if (!right && known)
        return gm_error_set(err, GM_UNTRUSTED, "this is not a piece of the blob");
    (void)pthread_mutex_lock(&runner->arriving);
    struct gm_uploader *uploader =
        gm_uploader_find(&runner->bearers, gm_request_peer(request), &root);
    const bool counts = right && uploader != NULL && piece_fits(uploader, piece);
    if (counts) {
        gm_uploader_piece_mark(uploader, piece->piece_index);
        size_bytes = uploader->size_bytes;
        left = uploader->left;
        uploader->used_ms = gm_broker_now_ms();
    }
    (void)pthread_mutex_unlock(&runner->arriving);
    /* This key's announcement may have expired while another key's upload kept the blob open. */
    if (!counts && is_upload_awaited(runner, request, &root))
        return unannounced_error(err);
    return left == 0 ? finished_upload_record(runner, request, &root, size_bytes, err) : GM_OK;
}

/* ---- proofs of possession ---- */

/* Compares the peer's nonce-keyed hashes with those of the stored pieces. No lock is held, because
   reading and hashing are slow. */
static enum gm_status possession_proof_check(struct gm_broker_runner *runner,
                                             const struct gm_msg_put_show *show,
                                             const struct gm_uploader *uploader,
                                             struct gm_error *err)
{
    const uint64_t piece_count = gm_blob_piece_count(uploader->size_bytes);
    const uint64_t count = show->hashes.size_bytes / GM_HASH_SIZE;
    if (show->first > piece_count || count > piece_count - show->first)
        return gm_error_set(err, GM_INVALID, "the blob has no such pieces");
    uint8_t *room = gm_mem_new(GM_BLOB_PIECE_BYTES, 1);
    enum gm_status status = room == NULL ? GM_NO_MEMORY : GM_OK;
    for (uint64_t i = 0; i < count && status == GM_OK; i++) {
        const uint64_t index = show->first + i;
        const struct gm_bytes piece = {room, gm_blob_piece_bytes(uploader->size_bytes, index)};
        status = gm_blob_store_read(runner->blobs, &uploader->root, index * GM_BLOB_PIECE_BYTES,
                                    room, piece.size_bytes, err);
        if (status != GM_OK)
            break;
        const struct gm_hash right = gm_blob_piece_shown(uploader->nonce, index, piece);
        if (memcmp(right.bytes, show->hashes.data + i * GM_HASH_SIZE, GM_HASH_SIZE) != 0)
            status = gm_error_set(err, GM_REFUSED, "this key does not hold the blob");
    }
    gm_mem_free(room);
    return status;
}

enum gm_status gm_broker_possession_show(struct gm_broker_runner *runner,
                                         struct gm_request *request,
                                         const struct gm_msg_put_show *show, struct gm_error *err)
{
    struct gm_uploader copy;
    struct gm_hash root;
    uint64_t left = 1;
    memcpy(root.bytes, show->root, GM_HASH_SIZE);
    (void)pthread_mutex_lock(&runner->arriving);
    struct gm_uploader *uploader =
        gm_uploader_find(&runner->bearers, gm_request_peer(request), &root);
    if (uploader != NULL)
        copy = *uploader;
    (void)pthread_mutex_unlock(&runner->arriving);
    if (uploader == NULL)
        return unannounced_error(err);
    GM_TRY(possession_proof_check(runner, show, &copy, err));
    (void)pthread_mutex_lock(&runner->arriving);
    uploader = gm_uploader_find(&runner->bearers, gm_request_peer(request), &root);
    for (uint64_t i = 0; uploader != NULL && i < show->hashes.size_bytes / GM_HASH_SIZE; i++)
        gm_uploader_piece_mark(uploader, show->first + i);
    if (uploader != NULL) {
        left = uploader->left;
        uploader->used_ms = gm_broker_now_ms();
    }
    (void)pthread_mutex_unlock(&runner->arriving);
    return left == 0 ? finished_upload_record(runner, request, &root, copy.size_bytes, err) : GM_OK;
}
