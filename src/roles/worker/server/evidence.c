/* Holds a segment's audit evidence in memory. One thread computes it, another uploads it, and a
   third frees it, possibly in mid-upload if the lease is lost. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/worker/server/state.h"

struct gm_evidence_blob {
    struct gm_evidence_blob *next;
    uint32_t query;
    struct gm_hash root;
    struct gm_buf bytes;
};

enum gm_status gm_evidence_add(struct gm_evidence_list *list, uint32_t query, struct gm_buf *bytes,
                               struct gm_worker_answer *out, struct gm_error *err)
{
    struct gm_evidence_blob *blob = gm_mem_new(1, sizeof *blob);
    if (blob == NULL) {
        gm_buf_fini(bytes);
        return gm_error_set(err, GM_NO_MEMORY, "evidence: not enough memory");
    }
    *out = (struct gm_worker_answer){gm_blake3(bytes->data, bytes->size_bytes), bytes->size_bytes};
    *blob = (struct gm_evidence_blob){.query = query, .root = out->root, .bytes = *bytes};
    (void)pthread_mutex_lock(&list->lock);
    struct gm_evidence_blob **end = &list->first;
    while (*end != NULL)
        end = &(*end)->next;
    *end = blob;
    (void)pthread_mutex_unlock(&list->lock);
    return GM_OK;
}

void gm_evidence_drop(struct gm_evidence_list *list, uint32_t keep_query)
{
    (void)pthread_mutex_lock(&list->lock);
    while (list->first != NULL && list->first->query < keep_query) {
        struct gm_evidence_blob *blob = list->first;
        list->first = blob->next;
        gm_buf_fini(&blob->bytes);
        gm_mem_free(blob);
    }
    (void)pthread_mutex_unlock(&list->lock);
}

static enum gm_status blob_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_evidence_list *list = ctx;
    (void)pthread_mutex_lock(&list->lock);
    const struct gm_evidence_blob *blob = list->first;
    while (blob != NULL && !gm_hash_equal(&blob->root, root))
        blob = blob->next;
    const bool found = blob != NULL && offset_bytes <= blob->bytes.size_bytes &&
                       size_bytes <= blob->bytes.size_bytes - offset_bytes;
    if (found && size_bytes > 0)
        memcpy(out, blob->bytes.data + offset_bytes, size_bytes);
    (void)pthread_mutex_unlock(&list->lock);
    return found ? GM_OK : gm_error_set(err, GM_CANCELLED, "the evidence is no longer held");
}

/* Uploads the evidence for one query. It does not queue behind the slot's other uploads, because
   uploading a training state may take minutes. */
enum gm_status gm_evidence_send(struct gm_hand *hand, const uint8_t *lease, uint32_t query,
                                struct gm_error *err)
{
    struct gm_evidence_list *list = &hand->evidence;
    const struct gm_blob_source source = {list, blob_read};
    struct gm_blob_name name = {.size_bytes = 0};
    (void)pthread_mutex_lock(&list->lock);
    for (const struct gm_evidence_blob *blob = list->first; blob != NULL; blob = blob->next) {
        if (blob->query == query)
            name = (struct gm_blob_name){blob->root, blob->bytes.size_bytes};
    }
    (void)pthread_mutex_unlock(&list->lock);
    GM_TRY(gm_transfer_put(&hand->transfer, lease, &name, 1, &source, err));
    gm_hand_sent(hand, 0, name.size_bytes);
    return GM_OK;
}
