/* Lets the broker fetch a job's published base model from the Hugging Face Hub, so that the buyer
   need not upload it. */
#ifndef GM_CLIENT_BASE_H
#define GM_CLIENT_BASE_H

#include "roles/client/market.h"
#include "training/model/base_manifest.h"

struct gm_market_base {
    /* The hash of the base model's manifest, sent in SUBMIT. If it is all zeros, workers get the
       base from the broker and not from the Hub. */
    struct gm_hash manifest;
    /* The manifest's hash is kept here instead until the model is known to be public. */
    struct gm_hash withheld;
    /* The broker has built the manifest's tensors from the Hub, and this buyer's key may use
       them. */
    bool derived;
    /* The broker has also built the recipe's config, which holds the tokenizer. */
    bool config_derived;
};

/* Asks the broker to fetch and convert the base model, waits for that, and tells the user whether
   the model will be uploaded. Fails only if the broker is unreachable or the call is cancelled. */
enum gm_status gm_market_base_hub_fetch_request(struct gm_market *market,
                                                const struct gm_composed *composed, bool restricted,
                                                struct gm_market_base *out,
                                                struct gm_error *err) GM_MUST_USE;
/* Sets base->manifest if the Hub confirms that a withheld base model is public; workers are never
   told a private model's name. Call it after the upload, when an outage of the Hub may be over. */
void gm_market_base_expose_if_public(struct gm_market *market, const struct gm_composed *composed,
                                     struct gm_market_base *base);

/* Saves the base model's manifest in `dir`, the folder of a saved job, and fills `store` with the
   model from the user's Hub cache if it is there. Failures are ignored, since both are optional. */
void gm_market_base_save(struct gm_market *market, const struct gm_hash *manifest, const char *dir,
                         struct gm_blob_store *store);
/* Reads the manifest that gm_market_base_save wrote, or leaves `out` empty if there is none. The
   caller frees it with gm_base_manifest_fini. */
void gm_market_base_load(const char *dir, struct gm_base_manifest *out);

#endif
