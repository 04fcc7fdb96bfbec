/* What every way down begins with: a blob's tree, and its pieces. */
#include <string.h>

#include "foundations/base/mem.h"
#include "networking/transfer/parts.h"

/* NULL, too, for what could end a URL early, or name somebody to whom it is to be sent. */
static char *url_copy(struct gm_bytes url)
{
    char *text = gm_mem_new(url.size_bytes + 1, 1);
    if (text == NULL || url.size_bytes == 0) {
        gm_mem_free(text);
        return NULL;
    }
    memcpy(text, url.data, url.size_bytes);
    size_t plain = 0;
    while (text[plain] > ' ' && text[plain] < 0x7f && strchr("\"@\\", text[plain]) == NULL)
        plain++;
    if (plain == url.size_bytes &&
        (strncmp(text, "https://", 8) == 0 || strncmp(text, "http://", 7) == 0))
        return text;
    gm_mem_free(text);
    return NULL;
}

void gm_transfer_tree_fini(struct gm_blob_tree *tree)
{
    gm_mem_free(tree->values);
    gm_mem_free(tree->url);
    tree->values = NULL;
    tree->url = NULL;
}

static enum gm_status tree_take(const struct gm_msg_tree *reply, const struct gm_hash *root,
                                struct gm_blob_tree *out, struct gm_error *err)
{
    *out = (struct gm_blob_tree){.size_bytes = reply->size_bytes,
                                 .count = reply->pieces.size_bytes / GM_HASH_SIZE,
                                 .url = url_copy(reply->url)};
    out->values = gm_mem_new(out->count, sizeof *out->values);
    if (out->values == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "a blob's tree: not enough memory");
    if (out->count > 0)
        memcpy(out->values, reply->pieces.data, reply->pieces.size_bytes);
    return gm_blob_list_check(root, out->size_bytes, out->values, out->count, err);
}

enum gm_status gm_transfer_tree_get(const struct gm_transfer *transfer, const struct gm_hash *root,
                                    struct gm_blob_tree *out, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_TREE_ASK};
    struct gm_reply reply;
    memcpy(request.tree_ask.root, root->bytes, GM_ROOT_BYTES);
    GM_TRY(gm_transfer_ask(transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_TREE, &reply, err));
    enum gm_status status = tree_take(&reply.message.tree, root, out, err);
    gm_reply_fini(&reply);
    if (status != GM_OK)
        gm_transfer_tree_fini(out);
    return status;
}

enum gm_status gm_transfer_piece_get(const struct gm_transfer *transfer, const struct gm_hash *root,
                                     uint64_t index, struct gm_reply *reply, struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_PIECE_ASK};
    memcpy(request.piece_ask.root, root->bytes, GM_ROOT_BYTES);
    request.piece_ask.piece_index = index;
    return gm_transfer_ask(transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_PIECE, reply, err);
}
