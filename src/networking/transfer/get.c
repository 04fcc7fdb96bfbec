/* Blobs into memory. */
#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "networking/transfer/parts.h"
#include "networking/transfer/ways.h"

/* ---- whole blobs ---- */

/* A blob on its way into a buffer. */
struct room {
    const struct gm_transfer *transfer;
    const struct gm_incoming *blob;
    uint8_t *out;
};

struct group {
    const struct gm_transfer *transfer;
    struct gm_incoming blobs[GM_TRANSFER_GROUP_MAX];
    struct room rooms[GM_TRANSFER_GROUP_MAX];
};

static enum gm_status tree_part(void *ctx, uint32_t way, uint64_t index, struct gm_error *err)
{
    struct group *group = ctx;
    struct gm_incoming *blob = &group->blobs[index];
    (void)way;
    return gm_transfer_tree_get(group->transfer, blob->root, &blob->tree, err);
}

static uint64_t piece_missing(void *ctx, uint64_t from)
{
    const struct room *room = ctx;
    return from < gm_blob_piece_count(room->blob->tree.size_bytes) ? from : UINT64_MAX;
}

static enum gm_status piece_keep(void *ctx, uint64_t index, struct gm_bytes piece,
                                 struct gm_error *err)
{
    const struct room *room = ctx;
    const struct gm_blob_tree *tree = &room->blob->tree;
    GM_TRY(gm_blob_piece_check(room->blob->root, tree->size_bytes,
                               tree->count > 0 ? tree->values : NULL, index, piece, err));
    memcpy(room->out + index * GM_BLOB_PIECE_BYTES, piece.data, piece.size_bytes);
    gm_transfer_moved(room->transfer, piece.size_bytes);
    return GM_OK;
}

static enum gm_status room_make(struct room *room, struct gm_buf *out, struct gm_error *err)
{
    const uint64_t size_bytes = room->blob->tree.size_bytes;
    if (size_bytes > out->limit_bytes - out->size_bytes)
        return gm_error_set(err, GM_LIMIT, "a blob of %llu bytes where %zu are allowed",
                            (unsigned long long)size_bytes, out->limit_bytes);
    room->out = gm_buf_extend(out, size_bytes);
    return room->out != NULL ? GM_OK : gm_error_set(err, out->status, "a blob: not enough memory");
}

/* How many of them are to come at once. */
static size_t group_cut(const struct group *group, size_t count, uint64_t together_bytes_max)
{
    uint64_t bytes = group->blobs[0].tree.size_bytes;
    size_t taken = 1;
    for (; taken < count; taken++) {
        const uint64_t more_bytes = group->blobs[taken].tree.size_bytes;
        if (bytes > together_bytes_max || more_bytes > together_bytes_max - bytes)
            break;
        bytes += more_bytes;
    }
    return taken;
}

static enum gm_status group_get(struct group *group, size_t count, uint64_t together_bytes_max,
                                struct gm_buf *out, size_t *taken, struct gm_error *err)
{
    GM_TRY(gm_transfer_each(count, tree_part, group, err));
    *taken = group_cut(group, count, together_bytes_max);
    for (size_t i = 0; i < *taken; i++)
        GM_TRY(room_make(&group->rooms[i], &out[i], err));
    return gm_transfer_incoming_get(group->transfer, group->blobs, *taken, err);
}

enum gm_status gm_transfer_get_group(const struct gm_transfer *transfer,
                                     const struct gm_hash *roots, size_t count,
                                     uint64_t together_bytes_max, struct gm_buf *out, size_t *taken,
                                     struct gm_error *err)
{
    struct group group = {.transfer = transfer};
    size_t before_bytes[GM_TRANSFER_GROUP_MAX];
    assert(count >= 1 && count <= GM_TRANSFER_GROUP_MAX);
    for (size_t i = 0; i < count; i++) {
        group.rooms[i] = (struct room){.transfer = transfer, .blob = &group.blobs[i]};
        group.blobs[i] = (struct gm_incoming){.root = &roots[i],
                                              .ctx = &group.rooms[i],
                                              .missing = piece_missing,
                                              .keep = piece_keep};
        before_bytes[i] = out[i].size_bytes;
    }
    enum gm_status status = group_get(&group, count, together_bytes_max, out, taken, err);
    for (size_t i = 0; i < count; i++) {
        gm_transfer_tree_fini(&group.blobs[i].tree);
        if (status != GM_OK)
            out[i].size_bytes = before_bytes[i];
    }
    return status;
}

enum gm_status gm_transfer_get(const struct gm_transfer *transfer, const struct gm_hash *root,
                               struct gm_buf *out, struct gm_error *err)
{
    size_t taken;
    return gm_transfer_get_group(transfer, root, 1, 0, out, &taken, err);
}

/* ---- small ones in company ---- */

static enum gm_status many_take(const struct gm_transfer *transfer, const struct gm_hash *roots,
                                size_t count, struct gm_bytes blobs, struct gm_buf *out,
                                size_t *taken, struct gm_error *err)
{
    size_t at = 0;
    for (; *taken < count && blobs.size_bytes - at >= 4; (*taken)++) {
        uint32_t size = gm_load_u32(blobs.data + at);
        if (size == GM_WIRE_ALONE) {
            gm_buf_append(out, blobs.data + at, 4);
            at += 4;
            continue;
        }
        if (size > blobs.size_bytes - at - 4)
            return gm_error_set(err, GM_UNTRUSTED, "several blobs that are cut off");
        struct gm_hash found = gm_blake3(blobs.data + at + 4, size);
        if (!gm_hash_equal(&found, &roots[*taken]))
            return gm_error_set(err, GM_UNTRUSTED, "a blob does not match its hash");
        gm_buf_append(out, blobs.data + at, 4 + (size_t)size);
        at += 4 + (size_t)size;
        gm_transfer_moved(transfer, size);
    }
    return out->status;
}

enum gm_status gm_transfer_get_many(const struct gm_transfer *transfer, const struct gm_hash *roots,
                                    size_t count, struct gm_buf *out, size_t *taken,
                                    struct gm_error *err)
{
    struct gm_message request = {.type = GM_MESSAGE_MANY_ASK};
    struct gm_reply reply;
    *taken = 0;
    if (count > GM_WIRE_CONTROL_BYTES_MAX / GM_ROOT_BYTES)
        count = GM_WIRE_CONTROL_BYTES_MAX / GM_ROOT_BYTES;
    request.many_ask.roots = (struct gm_bytes){roots->bytes, count * GM_ROOT_BYTES};
    GM_TRY(gm_transfer_ask(transfer, GM_PORT_BLOBS, &request, GM_MESSAGE_MANY, &reply, err));
    enum gm_status status =
        many_take(transfer, roots, count, reply.message.many.blobs, out, taken, err);
    gm_reply_fini(&reply);
    return status;
}
