/* A job's published base, which the broker may fetch from the Hub in place of an upload. */
#ifndef GM_CLIENT_BASE_H
#define GM_CLIENT_BASE_H

#include "client/market.h"
#include "model/base_manifest.h"

struct gm_market_base {
    struct gm_hash manifest; /* for SUBMIT; zeros: workers get the base from the broker */
    struct gm_hash withheld; /* the manifest, while the base is not known to be public */
    bool derived;            /* the broker has the manifest's tensors, for this key */
    bool config_derived;     /* and the recipe's config, which holds the tokenizer */
};

/* Asks the broker to derive the base, waits for that, and says how the base travels. Fails only if
   the broker cannot be reached, or when stopped. */
enum gm_status gm_market_base_offer(struct gm_market *market, const struct gm_composed *composed,
                                    bool restricted, struct gm_market_base *out,
                                    struct gm_error *err) GM_MUST_USE;
/* Sets `manifest` if a withheld base proves public; workers are never told a private model's name.
   This comes after the upload, by which time an outage of the Hub may have passed. */
void gm_market_base_disclose(struct gm_market *market, const struct gm_composed *composed,
                             struct gm_market_base *base);

/* For a job that is saved in `dir`, with its blobs in `store`: keeps its manifest there, and takes
   the base from the user's own cache if that has it. A job can do without either. */
void gm_market_base_save(struct gm_market *market, const struct gm_hash *manifest, const char *dir,
                         struct gm_blob_store *store);
/* Reads that manifest. `out` is empty if there is none; gm_base_manifest_fini follows. */
void gm_market_base_load(const char *dir, struct gm_base_manifest *out);

#endif
