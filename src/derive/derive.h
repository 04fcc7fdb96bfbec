/* Makes the blobs of a job's base from the Hub, for a broker or a worker. The files are downloaded
   anonymously into a folder of its own, count against the store's quota, and are removed once they
   are converted. One thread at a time. */
#ifndef GM_DERIVE_DERIVE_H
#define GM_DERIVE_DERIVE_H

#include "data/blob_store.h"
#include "model/base_manifest.h"

struct gm_deriver {
    struct gm_hub_source hub; /* no endpoint: its owner has not enabled one */
    struct gm_blob_store *store;
    struct gm_hub_model unfinished; /* whose files are in the folder */
    uint64_t reserved_bytes;        /* of the quota, for them */
};

struct gm_derive_calls {
    void *ctx;
    /* Before the weights are downloaded; a failure ends it. */
    enum gm_status (*admit)(void *ctx, uint64_t download_bytes, struct gm_error *err);
    bool (*evict)(void *ctx); /* frees some of the store; false or NULL: nothing can go */
    void (*received)(void *ctx, uint64_t size_bytes); /* may block, to limit the rate */
    bool (*stopped)(void *ctx);
    bool (*wanted)(void *ctx, const struct gm_hash *root);
    /* The blob is in the store and has the manifest's root. Takes a hold of it over. */
    enum gm_status (*keep)(void *ctx, const struct gm_hash *root, struct gm_error *err);
};

/* Derives the tensors that are wanted, unless the files are many times as large as those or as
   `useful_bytes`. After GM_CANCELLED the files stay, and the next call for the
   same model goes on with them. GM_UNTRUSTED: the Hub has other bytes. */
enum gm_status gm_derive(struct gm_deriver *deriver, const struct gm_base_manifest *manifest,
                         uint64_t useful_bytes, const struct gm_derive_calls *calls,
                         struct gm_error *err) GM_MUST_USE;
/* Removes the files, also those of an earlier process. */
void gm_deriver_clear(struct gm_deriver *deriver);

#endif
