/* What the files of transfer/transfer.h tell each other. */
#ifndef GM_TRANSFER_PARTS_H
#define GM_TRANSFER_PARTS_H

#include "networking/transfer/transfer.h"

/* Whether an upload sends it in company: it is no more than a piece. */
static inline bool gm_transfer_is_small(const struct gm_blob_name *blob)
{
    return blob->size_bytes <= GM_WIRE_PIECE_BYTES;
}

bool gm_transfer_stopped(const struct gm_transfer *transfer);
void gm_transfer_moved(const struct gm_transfer *transfer, uint64_t size_bytes);

/* What a blob consists of, checked against its name. */
struct gm_blob_tree {
    uint64_t size_bytes;
    struct gm_hash *values; /* of the pieces; none for a single one */
    uint64_t count;
    char *url; /* where else the blob is; NULL: nowhere */
};

/* gm_transfer_tree_fini by the caller. */
enum gm_status gm_transfer_tree_get(const struct gm_transfer *transfer, const struct gm_hash *root,
                                    struct gm_blob_tree *out, struct gm_error *err) GM_MUST_USE;
void gm_transfer_tree_fini(struct gm_blob_tree *tree);
/* Not checked yet. */
enum gm_status gm_transfer_piece_get(const struct gm_transfer *transfer, const struct gm_hash *root,
                                     uint64_t index, struct gm_reply *reply,
                                     struct gm_error *err) GM_MUST_USE;

/* A blob on its way here. Both are called from several threads. */
struct gm_incoming {
    const struct gm_hash *root;
    struct gm_blob_tree tree;
    void *ctx;
    /* The first piece at or after `from` that is not here, or UINT64_MAX. */
    uint64_t (*missing)(void *ctx, uint64_t from);
    /* GM_UNTRUSTED: these are not its bytes. */
    enum gm_status (*keep)(void *ctx, uint64_t index, struct gm_bytes piece, struct gm_error *err);
};
/* All that is missing of them. */
enum gm_status gm_transfer_incoming_get(const struct gm_transfer *transfer,
                                        const struct gm_incoming *blobs, size_t count,
                                        struct gm_error *err) GM_MUST_USE;
/* Neighbouring pieces from where else the blob is. Returns how many of them are here then, from the
   first on: fewer, when anything goes wrong. */
uint64_t gm_s3_direct_get(const struct gm_transfer *transfer, const struct gm_incoming *blob,
                          uint64_t first, uint64_t count);

/* As gm_transfer_put, of those that are larger; the others are passed over. */
enum gm_status gm_transfer_put_large(const struct gm_transfer *transfer, const uint8_t *lease,
                                     const struct gm_blob_name *blobs, size_t count,
                                     const struct gm_blob_source *source,
                                     struct gm_error *err) GM_MUST_USE;

#endif
