/* How the tensors of a job follow from a published model, so that whoever has the model's files can
   make their blobs. It is no part of the recipe, and nobody trusts it: a blob counts only if it has
   its root. docs/internals/market.md has the format. */
#ifndef GM_MODEL_BASE_MANIFEST_H
#define GM_MODEL_BASE_MANIFEST_H

#include "hub/hub.h"
#include "model/weight_read.h"
#include "trust/hash.h"

enum {
    GM_BASE_TENSORS_MAX = 1 << 15,
    GM_BASE_MANIFEST_BYTES_MAX = 16 << 20,
    GM_BASE_CONFIG_BYTES_MAX = 64 << 20,
};

struct gm_base_tensor {
    char name[GM_SAFETENSORS_NAME_MAX + 1]; /* in the files */
    enum gm_dtype dtype;                    /* of the blob */
    enum gm_dtype quant;                    /* these two as in struct gm_weight */
    bool transpose;
    uint64_t size_bytes;
    struct gm_hash root;
};

struct gm_base_manifest {
    struct gm_hub_model model; /* its revision is a commit */
    struct gm_base_tensor *tensors;
    size_t count;
    /* Of a manifest for a job's config, which holds the base's tokenizer.json as a JSON string: the
       text before and after that string. Its one "tensor" has the config's size and root. */
    bool is_config;
    struct gm_buf around[2];
};

extern const char gm_base_tokenizer_file[];

/* Notes that the blob has the weight's values in this form, unless it cannot be made that way. */
enum gm_status gm_base_manifest_add(struct gm_base_manifest *manifest,
                                    const struct gm_weight *weight,
                                    const struct gm_tensor_desc *desc,
                                    const struct gm_hash *root) GM_MUST_USE;
/* Makes the manifest for a job's config. GM_NOT_FOUND: it holds no tokenizer that is worth one.
   gm_base_manifest_fini follows in any case. */
enum gm_status gm_base_manifest_for_config(const struct gm_hub_model *model, struct gm_bytes config,
                                           struct gm_base_manifest *out) GM_MUST_USE;
/* Appends the config that the manifest makes of a tokenizer.json. */
void gm_base_config_make(const struct gm_base_manifest *manifest, struct gm_bytes tokenizer,
                         struct gm_buf *out);
uint64_t gm_base_manifest_bytes(const struct gm_base_manifest *manifest); /* of all its blobs */
void gm_base_manifest_encode(const struct gm_base_manifest *manifest, struct gm_buf *out);
/* Strict. gm_base_manifest_fini follows in any case. */
enum gm_status gm_base_manifest_decode(struct gm_bytes bytes, struct gm_base_manifest *out,
                                       struct gm_error *err) GM_MUST_USE;
void gm_base_manifest_fini(struct gm_base_manifest *manifest);

/* Finds the tensor in the model's files. GM_INVALID: it cannot be made of them, in that size. */
enum gm_status gm_base_tensor_open(const struct gm_base_tensor *tensor,
                                   const struct gm_safetensors *files, struct gm_weight *weight,
                                   struct gm_tensor_desc *desc, struct gm_error *err) GM_MUST_USE;

#endif
