/* Makes the blobs of a job's base from the Hub, for a broker or a worker. The files are downloaded
   anonymously into a folder of its own, count against the store's quota, and are removed once they
   are converted. What an interrupted download has left stays for a while, also across a restart.
   One thread at a time. */
#ifndef GM_DERIVE_DERIVE_H
#define GM_DERIVE_DERIVE_H

#include <stdatomic.h>

#include "data/blob/blob_store.h"
#include "model/base_manifest.h"

enum { GM_DERIVED_KEPT = 4 };

struct gm_deriver {
    struct gm_hub_source hub; /* no endpoint: its owner has not enabled one */
    struct gm_blob_store *store;
    uint64_t reserved_bytes; /* of the quota, for the files */
    uint64_t used_ms;        /* when the last derivation ended; its caller says */
    uint64_t waited_ms;      /* for the Hub, in derivations that were stopped before it came back */
    struct gm_hash derived[GM_DERIVED_KEPT]; /* the last manifests, the newest first */
};

struct gm_derive_calls {
    void *ctx;
    /* Before the download, of which `begun_bytes` more are here already; a failure ends it. */
    enum gm_status (*admit)(void *ctx, uint64_t download_bytes, uint64_t begun_bytes,
                            struct gm_error *err);
    /* As in struct gm_hub_watch; NULL: the user's cache of models is not read. */
    enum gm_status (*reuse)(void *ctx, uint64_t size_bytes, struct gm_error *err);
    bool (*evict)(void *ctx); /* frees some of the store; false or NULL: nothing can go */
    void (*received)(void *ctx, uint64_t size_bytes); /* may block, to limit the rate */
    void (*waits)(void *ctx, const char *why); /* before each wait for the Hub; may be NULL */
    bool (*stopped)(void *ctx);
    bool (*wanted)(void *ctx, const struct gm_hash *root);
    /* The blob is in the store and has the manifest's root. Takes a hold of it over. */
    enum gm_status (*keep)(void *ctx, const struct gm_hash *root, struct gm_error *err);
};

/* Takes over the files that an earlier process has left. */
void gm_deriver_init(struct gm_deriver *deriver, struct gm_hub_source hub,
                     struct gm_blob_store *store, uint64_t now_ms);
/* Removes the files if no derivation has wanted them for a day, or for ten minutes if the store is
   more than half full. A slow link needs several leases for one base, which may be hours apart. */
void gm_deriver_expire(struct gm_deriver *deriver, uint64_t now_ms);
/* What has been downloaded for the manifest of this name. Any thread may ask. */
uint64_t gm_deriver_begun_bytes(const struct gm_deriver *deriver, const struct gm_hash *name);

/* Derives the tensors that are wanted, unless the files are many times as large as those or as
   `useful_bytes`. After GM_CANCELLED the files stay, and the next call for the same manifest goes
   on with them. GM_UNTRUSTED: the Hub has other bytes. */
enum gm_status gm_derive(struct gm_deriver *deriver, const struct gm_hash *name,
                         const struct gm_base_manifest *manifest, uint64_t useful_bytes,
                         const struct gm_derive_calls *calls, struct gm_error *err) GM_MUST_USE;

/* Puts the tensors into the store, held, if the user's own cache of models has them. Only for a
   buyer, since nothing here asks whether the model is public. */
void gm_derive_from_cache(struct gm_blob_store *store, const struct gm_base_manifest *manifest,
                          const atomic_bool *stop);

#endif
