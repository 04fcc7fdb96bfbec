/* Models of the Hugging Face Hub, by their name "ORG/NAME". They lie in the cache of Hugging Face's
   own programs and are shared with them:

     $HF_HUB_CACHE, else $HF_HOME/hub, else $XDG_CACHE_HOME/huggingface/hub, else the same below
     ~/.cache
       models--ORG--NAME/refs/REVISION         the commit that a branch or tag was last seen at
       models--ORG--NAME/snapshots/COMMIT/     config.json, tokenizer.json, model.safetensors, ...
 */
#ifndef GM_HUB_HUB_H
#define GM_HUB_HUB_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

enum { GM_HUB_NAME_SIZE = 194, GM_HUB_REVISION_SIZE = 96 };

/* A model as people write it: "ORG/NAME", which means the branch main, or "ORG/NAME@REVISION" with
   a branch, a tag or a commit. */
struct gm_hub_model {
    char name[GM_HUB_NAME_SIZE];
    char revision[GM_HUB_REVISION_SIZE];
};

/* `revision` is one that was given apart from the text, or NULL. GM_INVALID: not a name or not a
   revision; GM_USAGE: the text names another revision. */
enum gm_status gm_hub_model_read(const char *text, const char *revision, struct gm_hub_model *out,
                                 struct gm_error *err) GM_MUST_USE;

/* Whether the revision is a commit's whole hash, and so no branch or tag. */
bool gm_hub_is_commit(const char *revision);

/* That cache, whether it is there or not; on the heap, NULL when nothing says where. */
char *gm_hub_cache_folder(void) GM_MUST_USE;

/* The folder with the model's files, on the heap (gm_mem_free). It has a config.json and weights in
   safetensors, whose shards may still be missing when another program was interrupted. GM_INVALID:
   the text cannot be a name; GM_NOT_FOUND says which command fetches the model. No revision ever
   stands in for another. */
enum gm_status gm_hub_find(const char *text, char **folder, struct gm_error *err) GM_MUST_USE;
/* The same for a model or an adapter. */
enum gm_status gm_hub_find_any(const char *text, char **folder, struct gm_error *err) GM_MUST_USE;
/* The folder of a model, even if it has no weights; NULL: there is none with a config.json. */
char *gm_hub_find_config(const char *text) GM_MUST_USE;

/* A Hub that a broker or a worker asks on a stranger's behalf: without a token, into a cache of its
   own, and with limited patience, since there is another way to the same bytes. */
struct gm_hub_source {
    const char *endpoint; /* as HF_ENDPOINT */
    const char *folder;
    const char *proxy;    /* a URL, or "none"; NULL: the environment's */
    uint64_t patience_ms; /* without progress; 0: only brief retries, of a Hub that has answered */
};
/* GM_USAGE: the text, which `what` names in the message, cannot be an endpoint. */
enum gm_status gm_hub_endpoint_check(const char *what, const char *text,
                                     struct gm_error *err) GM_MUST_USE;

/* Callbacks of the caller that waits for a model. All but `admit` and `stopped` may be NULL. */
struct gm_hub_watch {
    /* Once, before the weights are fetched; a failure ends the pull. */
    enum gm_status (*admit)(void *ctx, uint64_t total_bytes, struct gm_error *err);
    void (*received)(void *ctx, uint64_t size_bytes);           /* all that comes, also in vain */
    void (*moved)(void *ctx, uint64_t size_bytes);              /* so many more are here */
    void (*waits)(void *ctx, const char *why, uint32_t wait_s); /* before a retry */
    bool (*stopped)(void *ctx);                                 /* true ends it, GM_CANCELLED */
    /* Lets gm_hub_pull_part take files from the user's cache that the Hub offers to anybody, if
       they have its hashes. Called before so many bytes are hashed; a failure ends the pull. */
    enum gm_status (*reuse)(void *ctx, uint64_t size_bytes, struct gm_error *err);
    /* Gets the path of config.json before any weights are fetched; a failure ends the pull. */
    enum gm_status (*config_check)(void *ctx, const char *path, struct gm_error *err);
    /* The same for tokenizer.json, if there is one. */
    enum gm_status (*tokenizer_check)(void *ctx, const char *path, struct gm_error *err);
    /* The other files to fetch if there is a provenance.json; the list ends with NULL. */
    const char *const *recorded_names;
    void *ctx;
};

/* Fetches what training needs of a model or an adapter: configs, tokenizer, chat template and
   weights in safetensors, each checked by its hash. What is there already is not fetched again;
   what a stopped pull left is continued, and several pulls at once share the work. HF_ENDPOINT says
   where from, and hub/login.h as whom. `folder` as above. */
enum gm_status gm_hub_pull(const struct gm_hub_model *model, const struct gm_hub_watch *watch,
                           char **folder, struct gm_error *err) GM_MUST_USE;
/* The same for one file, or with NULL for the weights. */
enum gm_status gm_hub_pull_part(const struct gm_hub_source *source,
                                const struct gm_hub_model *model, const char *file,
                                const struct gm_hub_watch *watch, char **folder,
                                struct gm_error *err) GM_MUST_USE;
/* Succeeds if the user's own Hub gives this commit to anybody, or is away but gave it to an earlier
   pull without a token. Only `stopped` of the watch is used. */
enum gm_status gm_hub_public_check(const struct gm_hub_model *model,
                                   const struct gm_hub_watch *watch,
                                   struct gm_error *err) GM_MUST_USE;

#endif
