/* Lets a broker or worker build the blobs of a job's base model from the Hugging Face Hub. The
   model's files are downloaded anonymously into a private folder, count against the blob store's
   quota, and are removed once they are converted. The files of an interrupted download are kept for
   a while, even across a restart. Only one thread may use a deriver at a time. */
#ifndef GM_DERIVE_DERIVE_H
#define GM_DERIVE_DERIVE_H

#include <stdatomic.h>

#include "training/data/blob/blob_store.h"
#include "training/model/base_manifest.h"

enum { GM_DERIVED_KEPT = 4 };

struct gm_deriver {
    /* The endpoint is unset unless the machine's owner has enabled a Hub. */
    struct gm_hub_source hub;
    struct gm_blob_store *store;
    uint64_t reserved_bytes; /* The part of the store's quota that the downloaded files reserve. */
    uint64_t used_ms;        /* The caller sets this to the time when the last derivation ended. */
    /* The time that cancelled derivations have already spent waiting for an unreachable Hub. */
    uint64_t waited_ms;
    /* The hashes of the last manifests that were derived, newest first. */
    struct gm_hash derived[GM_DERIVED_KEPT];
};

struct gm_derive_calls {
    void *ctx;
    /* Called before the download starts; an error aborts it. `begun_bytes`, which an earlier
       attempt has fetched, are not part of `download_bytes`. */
    enum gm_status (*admit)(void *ctx, uint64_t download_bytes, uint64_t begun_bytes,
                            struct gm_error *err);
    /* Approves reading files from the user's model cache, as in struct gm_hub_watch. If it is NULL,
       that cache is not read. */
    enum gm_status (*reuse)(void *ctx, uint64_t size_bytes, struct gm_error *err);
    /* Frees space in the store, or returns false if nothing can be evicted. May be NULL. */
    bool (*evict)(void *ctx);
    /* Called as bytes arrive. It may block to limit the download rate. */
    void (*received)(void *ctx, uint64_t size_bytes);
    /* Called before each wait to retry the Hub. May be NULL. */
    void (*waits)(void *ctx, const char *why);
    bool (*stopped)(void *ctx);
    bool (*wanted)(void *ctx, const struct gm_hash *root);
    /* Called for each blob that is stored and has the Merkle root that the manifest lists. The
       callback takes over one reference to the blob. */
    enum gm_status (*keep)(void *ctx, const struct gm_hash *root, struct gm_error *err);
};

/* Initializes the deriver, and adopts any downloaded files that an earlier process has left. */
void gm_deriver_init(struct gm_deriver *deriver, struct gm_hub_source hub,
                     struct gm_blob_store *store, uint64_t now_ms);
/* Removes partial downloads that have been unused for a day, or for ten minutes if the store is
   more than half full. They are kept so long because a slow link needs several task leases to fetch
   one base model, and those may be hours apart. */
void gm_deriver_expire(struct gm_deriver *deriver, uint64_t now_ms);
/* Returns the bytes downloaded so far for the manifest whose hash is `name`. Thread-safe. */
uint64_t gm_deriver_downloaded_bytes(const struct gm_deriver *deriver, const struct gm_hash *name);

/* Downloads the model and converts the tensors that calls->wanted selects into blobs. Refuses if
   the files are many times larger than those tensors or than `useful_bytes`. After GM_CANCELLED the
   files stay, and the next call for the same manifest resumes. Returns GM_UNTRUSTED if the Hub's
   data does not match the manifest. */
enum gm_status gm_derive(struct gm_deriver *deriver, const struct gm_hash *name,
                         const struct gm_base_manifest *manifest, uint64_t useful_bytes,
                         const struct gm_derive_calls *calls, struct gm_error *err) GM_MUST_USE;

/* Stores the manifest's tensors, and keeps a reference to each, if the user's own model cache has
   them. Only a buyer may call this, since it does not check that the model is public. */
void gm_derive_from_cache(struct gm_blob_store *store, const struct gm_base_manifest *manifest,
                          const atomic_bool *stop);

#endif
