/* Blobs into a store, going on where an interrupted transfer ended. */
#include "foundations/base/retry.h"
#include "networking/transfer/parts.h"

static uint64_t piece_missing(void *ctx, uint64_t from)
{
    return gm_blob_partial_missing(ctx, from);
}

static enum gm_status piece_keep(void *ctx, uint64_t index, struct gm_bytes piece,
                                 struct gm_error *err)
{
    return gm_blob_partial_put(ctx, index, piece, err);
}

/* A download begins only if it fits, so the part that is kept is not what fills a disk. */
static bool worth_going_on(enum gm_status status)
{
    return gm_retry_is_passing(status) || status == GM_CANCELLED || status == GM_NO_SPACE;
}

enum gm_status gm_transfer_get_stored(const struct gm_transfer *transfer,
                                      const struct gm_hash *root, struct gm_blob_store *store,
                                      bool *held, struct gm_error *err)
{
    struct gm_incoming blob = {.root = root, .missing = piece_missing, .keep = piece_keep};
    struct gm_blob_partial *partial;
    *held = gm_blob_store_has(store, root, NULL) && gm_blob_store_hold(store, root);
    if (*held)
        return GM_OK;
    GM_TRY(gm_transfer_tree_get(transfer, root, &blob.tree, err));
    enum gm_status status = gm_blob_partial_open(store, root, blob.tree.size_bytes,
                                                 blob.tree.values, blob.tree.count, &partial, err);
    if (status == GM_OK) {
        blob.ctx = partial;
        status = gm_blob_partial_room_check(partial, err);
        if (status == GM_OK)
            status = gm_transfer_incoming_get(transfer, &blob, 1, err);
        const enum gm_status closed = gm_blob_partial_close(partial, status == GM_OK ? err : NULL);
        if (status == GM_OK)
            status = closed;
        *held = status == GM_OK || worth_going_on(status);
        if (!*held)
            gm_blob_store_release(store, root);
    } else if (status == GM_EXISTS) {
        *held = gm_blob_store_hold(store, root);
        status = *held ? GM_OK : status;
    }
    gm_transfer_tree_fini(&blob.tree);
    return status;
}
