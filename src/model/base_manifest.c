#include "model/base_manifest.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "hub/cache.h"
#include "trust/schema.h"

enum { VERSION = 1 };
#define TENSOR_BYTES_MAX (UINT64_C(1) << 40) /* so that no sum overflows */

#define MODEL(...) GM_SCHEMA_FIELD(struct gm_hub_model, __VA_ARGS__)
static const struct gm_schema_field model_fields[] = {
    MODEL(0, name, &gm_schema_text),
    MODEL(1, revision, &gm_schema_text),
    GM_SCHEMA_END,
};

#define TENSOR(...) GM_SCHEMA_FIELD(struct gm_base_tensor, __VA_ARGS__)
static const struct gm_schema_field tensor_fields[] = {
    TENSOR(0, name, &gm_schema_text),
    TENSOR(1, dtype, &gm_schema_uint),
    TENSOR(2, quant, &gm_schema_uint),
    TENSOR(3, transpose, &gm_schema_bit),
    TENSOR(4, size_bytes, &gm_schema_uint, .min = 1, .max = TENSOR_BYTES_MAX),
    TENSOR(5, root, &gm_schema_bytes),
    GM_SCHEMA_END,
};

/* Any weight can be read as f32. */
static struct gm_tensor_desc desc_as(const struct gm_weight *weight, enum gm_dtype dtype)
{
    struct gm_tensor_desc desc = gm_weight_desc(weight);
    desc.dtype = dtype == GM_DTYPE_F32 ? dtype : desc.dtype;
    return desc;
}

enum gm_status gm_base_manifest_add(struct gm_base_manifest *manifest,
                                    const struct gm_weight *weight,
                                    const struct gm_tensor_desc *desc, const struct gm_hash *root)
{
    const struct gm_tensor_desc made = desc_as(weight, desc->dtype);
    struct gm_tile_layout layout;
    if (!gm_tensor_desc_equal(&made, desc) || gm_tensor_layout(desc, &layout, NULL) != GM_OK)
        return GM_OK;
    struct gm_base_tensor *tensors =
        gm_mem_resize(manifest->tensors, manifest->count + 1, sizeof *tensors);
    if (tensors == NULL)
        return GM_NO_MEMORY;
    manifest->tensors = tensors;
    struct gm_base_tensor *tensor = &tensors[manifest->count++];
    *tensor = (struct gm_base_tensor){.dtype = desc->dtype,
                                      .quant = weight->quant,
                                      .transpose = weight->transpose,
                                      .size_bytes = layout.blob_bytes,
                                      .root = *root};
    (void)snprintf(tensor->name, sizeof tensor->name, "%s", weight->entry->name);
    return GM_OK;
}

uint64_t gm_base_manifest_bytes(const struct gm_base_manifest *manifest)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < manifest->count; i++)
        bytes += manifest->tensors[i].size_bytes;
    return bytes;
}

void gm_base_manifest_encode(const struct gm_base_manifest *manifest, struct gm_buf *out)
{
    gm_cbor_put_array(out, 2 + manifest->count);
    gm_cbor_put_u64(out, VERSION);
    gm_schema_put(model_fields, &manifest->model, out);
    for (size_t i = 0; i < manifest->count; i++)
        gm_schema_put(tensor_fields, &manifest->tensors[i], out);
}

enum gm_status gm_base_manifest_decode(struct gm_bytes bytes, struct gm_base_manifest *out,
                                       struct gm_error *err)
{
    struct gm_cbor_reader reader;
    struct gm_hub_model said = {.name = ""};
    uint64_t count, version;
    *out = (struct gm_base_manifest){.count = 0};
    gm_cbor_reader_init(&reader, bytes, err);
    GM_TRY(gm_cbor_array_begin(&reader, "a base's manifest", &count));
    GM_TRY(gm_cbor_read_u64(&reader, "its version", &version));
    if (version != VERSION)
        return gm_error_set(err, GM_UNSUPPORTED, "a base's manifest of a newer gradmill");
    if (count < 3 || count > 2 + GM_BASE_TENSORS_MAX)
        return gm_error_set(err, GM_INVALID, "a base's manifest has no tensors, or too many");
    GM_TRY(gm_schema_read(model_fields, "its model", &said, &reader));
    GM_TRY(gm_hub_model_read(said.name, said.revision, &out->model, err));
    if (!gm_hub_is_commit(out->model.revision) || strcmp(said.name, out->model.name) != 0)
        return gm_error_set(err, GM_INVALID, "a base's manifest names no commit of a model");
    if ((out->tensors = gm_mem_new(count - 2, sizeof *out->tensors)) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    for (; out->count < count - 2; out->count++)
        GM_TRY(gm_schema_read(tensor_fields, "a tensor", &out->tensors[out->count], &reader));
    GM_TRY(gm_cbor_end(&reader));
    return gm_cbor_read_done(&reader);
}

void gm_base_manifest_fini(struct gm_base_manifest *manifest)
{
    gm_mem_free(manifest->tensors);
    *manifest = (struct gm_base_manifest){.count = 0};
}

static bool conversion_fits(const struct gm_base_tensor *tensor, const struct gm_weight *weight)
{
    if (weight->bnb.state != NULL || tensor->quant == 0)
        return tensor->quant == weight->quant && !tensor->transpose;
    return gm_dtype_is_quant(tensor->quant) && gm_weight_desc(weight).rank == 2 &&
           (weight->stack.experts == 0 || !tensor->transpose);
}

enum gm_status gm_base_tensor_open(const struct gm_base_tensor *tensor,
                                   const struct gm_safetensors *files, struct gm_weight *weight,
                                   struct gm_tensor_desc *desc, struct gm_error *err)
{
    const struct gm_safetensors_entry *entry = gm_safetensors_find(files, tensor->name);
    struct gm_tile_layout layout;
    if (entry == NULL)
        return gm_error_set(err, GM_INVALID, "the Hub's files have no tensor \"%s\"", tensor->name);
    GM_TRY(gm_weight_open(files, entry, weight, err));
    if (conversion_fits(tensor, weight)) {
        weight->quant = tensor->quant;
        weight->transpose = tensor->transpose;
        *desc = desc_as(weight, tensor->dtype);
        if (desc->dtype == tensor->dtype && gm_tensor_layout(desc, &layout, NULL) == GM_OK &&
            layout.blob_bytes == tensor->size_bytes)
            return GM_OK;
    }
    return gm_error_set(err, GM_INVALID, "the Hub's tensor \"%s\" has another type or shape",
                        tensor->name);
}
