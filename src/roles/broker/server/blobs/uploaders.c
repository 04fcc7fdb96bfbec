#include "roles/broker/server/blobs/uploaders.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/blob_tree.h"
#include "foundations/trust/random.h"
#include "roles/broker/billing/anonymous.h"

static void uploader_drop(struct gm_uploaders *uploaders, struct gm_uploader *uploader)
{
    gm_mem_free(uploader->values);
    gm_mem_free(uploader->uploaded);
    *uploader = uploaders->list[--uploaders->count];
}

void gm_uploaders_close(struct gm_uploaders *uploaders, uint64_t unused_since_ms)
{
    for (size_t i = uploaders->count; i-- > 0;) {
        if (uploaders->list[i].used_ms <= unused_since_ms)
            uploader_drop(uploaders, &uploaders->list[i]);
    }
}

void gm_uploaders_fini(struct gm_uploaders *uploaders)
{
    gm_uploaders_close(uploaders, UINT64_MAX);
}

struct gm_uploader *gm_uploader_find(struct gm_uploaders *uploaders,
                                     const struct gm_key_public *key, const struct gm_hash *root)
{
    for (size_t i = 0; i < uploaders->count; i++) {
        struct gm_uploader *uploader = &uploaders->list[i];
        if (gm_hash_equal(&uploader->root, root) && gm_key_public_equal(&uploader->key, key))
            return uploader;
    }
    return NULL;
}

/* Evicts the oldest finished upload, which is kept only to answer repeated requests. Returns false
   if all are unfinished. */
static bool oldest_finished_upload_evict(struct gm_uploaders *uploaders)
{
    struct gm_uploader *oldest = NULL;
    for (size_t i = 0; i < uploaders->count; i++) {
        struct gm_uploader *uploader = &uploaders->list[i];
        if (uploader->left == 0 && (oldest == NULL || uploader->used_ms < oldest->used_ms))
            oldest = uploader;
    }
    if (oldest != NULL)
        uploader_drop(uploaders, oldest);
    return oldest != NULL;
}

enum gm_status gm_uploader_begin(struct gm_uploaders *uploaders, const struct gm_key_public *key,
                                 bool anonymous, const struct gm_msg_put_begin *begin,
                                 uint64_t now_ms, struct gm_uploader **out, struct gm_error *err)
{
    const struct gm_hash *values = (const struct gm_hash *)begin->pieces.data;
    const uint64_t value_count = begin->pieces.size_bytes / GM_HASH_SIZE;
    struct gm_uploader next = {.key = *key,
                               .anonymous = anonymous,
                               .size_bytes = begin->size_bytes,
                               .left = gm_blob_piece_count(begin->size_bytes),
                               .used_ms = now_ms};
    memcpy(next.root.bytes, begin->root, GM_HASH_SIZE);
    *out = gm_uploader_find(uploaders, key, &next.root);
    if (*out != NULL) {
        (*out)->used_ms = now_ms;
        return (*out)->size_bytes == begin->size_bytes
                   ? GM_OK
                   : gm_error_set(err, GM_INVALID, "the blob was announced with another size");
    }
    size_t unfinished = 0;
    for (size_t i = 0; anonymous && i < uploaders->count; i++)
        unfinished += uploaders->list[i].anonymous && uploaders->list[i].left > 0;
    if (unfinished >= gm_broker_anonymous_share(GM_UPLOADERS_MAX))
        return gm_error_set(err, GM_BUSY, GM_UPLOADS_SHARED_TEXT);
    if (uploaders->count == GM_UPLOADERS_MAX && !oldest_finished_upload_evict(uploaders))
        return gm_error_set(err, GM_BUSY, "%d blobs are being uploaded already", GM_UPLOADERS_MAX);
    next.uploaded = gm_mem_new((size_t)(next.left / 8 + 1), 1);
    next.values = value_count == 0 ? NULL : gm_mem_new(value_count, sizeof *values);
    if (next.uploaded == NULL || (next.values == NULL && value_count != 0)) {
        gm_mem_free(next.uploaded);
        return gm_error_set(err, GM_NO_MEMORY, "an upload: not enough memory");
    }
    if (value_count != 0)
        memcpy(next.values, values, value_count * sizeof *values);
    gm_random_fill(next.nonce, sizeof next.nonce);
    *out = &uploaders->list[uploaders->count++];
    **out = next;
    return GM_OK;
}

bool gm_uploader_has_piece(const struct gm_uploader *uploader, uint64_t index)
{
    return (uploader->uploaded[index / 8] >> (index % 8) & 1) != 0;
}

void gm_uploader_piece_mark(struct gm_uploader *uploader, uint64_t index)
{
    if (gm_uploader_has_piece(uploader, index))
        return;
    uploader->uploaded[index / 8] |= (uint8_t)(1u << (index % 8));
    uploader->left--;
}
