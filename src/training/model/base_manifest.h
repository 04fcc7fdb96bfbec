/* A manifest says how a job's tensors derive from a published model, so that anyone with the
   model's files can make their blobs. It is not part of the recipe and need not be trusted, since a
   blob is used only if it has the expected Merkle root. docs/internals/market.md has the format. */
#ifndef GM_MODEL_BASE_MANIFEST_H
#define GM_MODEL_BASE_MANIFEST_H

#include "foundations/hub/hub.h"
#include "foundations/trust/hash.h"
#include "training/model/weight_read.h"

enum {
    GM_BASE_TENSORS_MAX = 1 << 15,
    GM_BASE_MANIFEST_BYTES_MAX = 16 << 20,
    GM_BASE_CONFIG_BYTES_MAX = 64 << 20,
};

struct gm_base_tensor {
    char name[GM_SAFETENSORS_NAME_MAX + 1]; /* This is the name in the model's files. */
    enum gm_dtype dtype;                    /* The blob has this type. */
    enum gm_dtype quant; /* `quant` and `transpose` are as in struct gm_weight. */
    bool transpose;
    uint64_t size_bytes;
    struct gm_hash root;
};

struct gm_base_manifest {
    struct gm_hub_model model; /* The model's revision is always a commit hash. */
    struct gm_base_tensor *tensors;
    size_t count;
    /* A manifest may instead describe a job's config, which embeds the base model's tokenizer.json
       as a JSON string. `around` then holds the text before and after that string, and the only
       "tensor" has the config's size and root. */
    bool is_config;
    struct gm_buf around[2];
};

extern const char gm_base_tokenizer_file[];

/* Records that the blob `root` holds the weight's values with the type and shape `desc`. Adds
   nothing if the blob cannot be derived that way. */
enum gm_status gm_base_manifest_add(struct gm_base_manifest *manifest,
                                    const struct gm_weight *weight,
                                    const struct gm_tensor_desc *desc,
                                    const struct gm_hash *root) GM_MUST_USE;
/* Makes the manifest for a job's config. Returns GM_NOT_FOUND if the config holds no tokenizer that
   is worth a manifest. Call gm_base_manifest_fini even after a failure. */
enum gm_status gm_base_manifest_for_config(const struct gm_hub_model *model, struct gm_bytes config,
                                           struct gm_base_manifest *out) GM_MUST_USE;
/* Rebuilds a job's config from its manifest and a tokenizer.json, and appends it to `out`. */
void gm_base_config_make(const struct gm_base_manifest *manifest, struct gm_bytes tokenizer,
                         struct gm_buf *out);
/* Returns the total size of the manifest's blobs. */
uint64_t gm_base_manifest_bytes(const struct gm_base_manifest *manifest);
void gm_base_manifest_encode(const struct gm_base_manifest *manifest, struct gm_buf *out);
/* Decodes and strictly validates a manifest. Call gm_base_manifest_fini even after a failure. */
enum gm_status gm_base_manifest_decode(struct gm_bytes bytes, struct gm_base_manifest *out,
                                       struct gm_error *err) GM_MUST_USE;
void gm_base_manifest_fini(struct gm_base_manifest *manifest);

/* Finds the tensor in the model's files. Returns GM_INVALID if they cannot give a blob of its
   size. */
enum gm_status gm_base_tensor_open(const struct gm_base_tensor *tensor,
                                   const struct gm_safetensors *files, struct gm_weight *weight,
                                   struct gm_tensor_desc *desc, struct gm_error *err) GM_MUST_USE;

#endif
