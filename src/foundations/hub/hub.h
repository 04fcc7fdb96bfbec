/* Models of the Hugging Face Hub, by their name "ORG/NAME". They lie in the cache of Hugging Face's
   own programs and are shared with them:

     $HF_HUB_CACHE, else $HF_HOME/hub, else $XDG_CACHE_HOME/huggingface/hub, else the same below
     ~/.cache
       models--ORG--NAME/refs/REVISION         the commit that a branch or tag was last seen at
       models--ORG--NAME/snapshots/COMMIT/     config.json, tokenizer.json, model.safetensors, ...
 */
#ifndef GM_HUB_HUB_H
#define GM_HUB_HUB_H

#include <stdint.h>

#include "foundations/base/status.h"

enum { GM_HUB_NAME_SIZE = 194, GM_HUB_REVISION_SIZE = 96 };

/* A model as people write it: "ORG/NAME", which means the branch main, or "ORG/NAME@REVISION" with
   a branch, a tag or a commit. */
struct gm_hub_model {
    char name[GM_HUB_NAME_SIZE];
    char revision[GM_HUB_REVISION_SIZE];
};

/* Parses a model's name. `revision` is one that was given separately, or NULL. Returns GM_INVALID
   for a malformed name or revision, and GM_USAGE if `text` names a different revision. */
enum gm_status gm_hub_model_read(const char *text, const char *revision, struct gm_hub_model *out,
                                 struct gm_error *err) GM_MUST_USE;

/* Whether the revision is a commit's whole hash, and so no branch or tag. */
bool gm_hub_is_commit(const char *revision);

/* Returns the allocated path of the Hugging Face cache, which need not exist, or NULL if the
   environment names no folder for it. */
char *gm_hub_cache_folder(void) GM_MUST_USE;

/* Finds a model in the cache, and sets *folder to its path, which the caller frees with
   gm_mem_free. The folder has a config.json and weights in safetensors, although shards may be
   missing if another program was interrupted. Returns GM_INVALID if `text` is not a model's name,
   and GM_NOT_FOUND with the command that fetches the model. Another revision is never used
   instead. */
enum gm_status gm_hub_find(const char *text, char **folder, struct gm_error *err) GM_MUST_USE;
/* Like gm_hub_find, but also accepts an adapter. */
enum gm_status gm_hub_find_model_or_adapter(const char *text, char **folder,
                                            struct gm_error *err) GM_MUST_USE;
/* Returns a cached model's folder even if it has no weights, or NULL if it has no config.json. */
char *gm_hub_find_config(const char *text) GM_MUST_USE;

/* Describes how a broker or a worker downloads from a Hub for somebody else's job: without a token,
   into a private cache, and with limited retries, since the same bytes can be had in another
   way. */
struct gm_hub_source {
    const char *endpoint; /* The Hub's URL, as in HF_ENDPOINT. */
    const char *folder;
    const char *proxy; /* A proxy's URL, "none", or NULL for the environment's proxy. */
    /* How long to retry without progress. With 0, only a Hub that has responded before is retried,
       and only briefly. */
    uint64_t patience_ms;
};
/* Returns GM_USAGE if `text` is not a valid Hub URL. `what` names the setting in the message. */
enum gm_status gm_hub_endpoint_check(const char *what, const char *text,
                                     struct gm_error *err) GM_MUST_USE;

/* Callbacks of the caller that waits for a model. All but `admit` and `stopped` may be NULL. */
struct gm_hub_watch {
    /* Called once before the weights are fetched; an error aborts the download. */
    enum gm_status (*admit)(void *ctx, uint64_t total_bytes, struct gm_error *err);
    /* Reports every byte received, even if it is then discarded. */
    void (*received)(void *ctx, uint64_t size_bytes);
    /* Reports progress: this many more bytes of the files are on disk. */
    void (*moved)(void *ctx, uint64_t size_bytes);
    void (*waits)(void *ctx, const char *why, uint32_t wait_s); /* Called before each retry. */
    bool (*stopped)(void *ctx); /* Returning true ends the download with GM_CANCELLED. */
    /* If this is set, gm_hub_pull_file_or_weights may take public files from the user's cache,
       provided that their hashes match the Hub's. It is called before `size_bytes` are hashed; an
       error aborts the download. */
    enum gm_status (*reuse)(void *ctx, uint64_t size_bytes, struct gm_error *err);
    /* Gets the path of config.json before any weights are fetched; a failure ends the pull. */
    enum gm_status (*config_check)(void *ctx, const char *path, struct gm_error *err);
    /* Like `config_check`, for tokenizer.json if there is one. */
    enum gm_status (*tokenizer_check)(void *ctx, const char *path, struct gm_error *err);
    /* The other files to fetch if there is a provenance.json; the list ends with NULL. */
    const char *const *recorded_names;
    void *ctx;
};

/* Downloads what training needs of a model or an adapter: configs, tokenizer, chat template and
   weights in safetensors, each checked by its hash. Cached files are skipped, interrupted downloads
   are resumed, and concurrent downloads share the work. HF_ENDPOINT names the Hub, and hub/login.h
   finds the token. *folder is set as by gm_hub_find. */
enum gm_status gm_hub_pull(const struct gm_hub_model *model, const struct gm_hub_watch *watch,
                           char **folder, struct gm_error *err) GM_MUST_USE;
/* Like gm_hub_pull, but fetches only `file` from `source`, or only the weights if that is NULL. */
enum gm_status gm_hub_pull_file_or_weights(const struct gm_hub_source *source,
                                           const struct gm_hub_model *model, const char *file,
                                           const struct gm_hub_watch *watch, char **folder,
                                           struct gm_error *err) GM_MUST_USE;
/* Checks that a commit is public: the user's Hub serves it without a token, or is unreachable but
   did so in an earlier download. Only watch->stopped is used. */
enum gm_status gm_hub_public_check(const struct gm_hub_model *model,
                                   const struct gm_hub_watch *watch,
                                   struct gm_error *err) GM_MUST_USE;

#endif
