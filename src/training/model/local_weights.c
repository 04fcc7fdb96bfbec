#include "training/model/local_weights.h"

#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/hub/hub.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/model/weight_read.h"

/* Also tries the name without its leading parts, since files may store "transformer.h.0.ln_1.bias"
   as "h.0.ln_1.bias". */
static const struct gm_safetensors_entry *entry_find(const struct gm_safetensors *file,
                                                     const char *name)
{
    const struct gm_safetensors_entry *entry = gm_safetensors_find(file, name);
    const char *dot = strchr(name, '.');
    return entry != NULL || dot == NULL ? entry : entry_find(file, dot + 1);
}

struct candidate {
    struct gm_weight weight;
    enum gm_dtype dtype;
    const struct gm_tensor_sink *sink;
    struct gm_blake3 hasher;
};

static enum gm_status band_read_and_hash(void *ctx, const struct gm_tensor_band *band,
                                         struct gm_error *err)
{
    struct candidate *c = ctx;
    GM_TRY(gm_weight_read(&c->weight, c->dtype, band->first, band->count, band->data, err));
    gm_tile_pack(&band->layout, band->data, 0, band->blob, band->layout.blob_bytes);
    gm_blake3_update(&c->hasher, band->blob, band->layout.blob_bytes);
    return c->sink->write(c->sink->ctx, band->offset_bytes, band->data, band->layout.data_bytes,
                          err);
}

static bool candidate_read(struct candidate *c, const struct gm_tensor_desc *wanted,
                           const struct gm_hash *root)
{
    struct gm_tensor_desc desc = gm_weight_desc(&c->weight);
    if (wanted->dtype == GM_DTYPE_F32)
        desc.dtype = GM_DTYPE_F32;
    gm_blake3_init(&c->hasher);
    if (!gm_tensor_desc_equal(&desc, wanted) ||
        gm_tensor_bands_visit(wanted, band_read_and_hash, c, NULL) != GM_OK)
        return false;
    const struct gm_hash found = gm_blake3_final(&c->hasher);
    return gm_hash_equal(&found, root);
}

/* Looks for the input in one file. A quantized input may have been made from the published matrix
   or from its transpose, so both are tried. */
static bool entry_read(const struct gm_safetensors *file, const struct gm_input *input,
                       const struct gm_hash *root, const struct gm_tensor_sink *sink)
{
    const struct gm_safetensors_entry *entry = entry_find(file, input->name);
    struct candidate c = {.dtype = input->desc.dtype, .sink = sink};
    char alias[GM_SAFETENSORS_NAME_MAX + 1];
    if (entry == NULL && gm_stack_alias(alias, input->name))
        entry = entry_find(file, alias);
    if (entry == NULL || gm_weight_open(file, entry, &c.weight, NULL) != GM_OK)
        return false;
    if (c.weight.bnb.state != NULL || !gm_dtype_is_quant(c.dtype) ||
        gm_weight_desc(&c.weight).rank != 2)
        return candidate_read(&c, &input->desc, root);
    c.weight.quant = c.dtype;
    if (candidate_read(&c, &input->desc, root))
        return true;
    c.weight.transpose = true;
    return c.weight.stack.experts == 0 && candidate_read(&c, &input->desc, root);
}

static bool file_read(const char *path, const struct gm_input *input, const struct gm_hash *root,
                      const struct gm_tensor_sink *sink)
{
    struct gm_safetensors *file;
    if (gm_safetensors_open(path, &file, NULL) != GM_OK)
        return false;
    const bool found = entry_read(file, input, root, sink);
    gm_safetensors_close(file);
    return found;
}

/* Lists the safetensors files under a folder. Index files are listed too, because a quantized
   tensor's codes and scales may be in different shards. */
static void folder_list(const char *folder, struct gm_names *files)
{
    static const char *const below[] = {"*.safetensors",
                                        "*/*.safetensors",
                                        "models--*/snapshots/*/*.safetensors",
                                        "*.safetensors.index.json",
                                        "*/*.safetensors.index.json",
                                        "models--*/snapshots/*/*.safetensors.index.json"};
    for (size_t i = 0; folder != NULL && i < sizeof below / sizeof *below; i++) {
        char *pattern = gm_path_join(folder, below[i]);
        if (pattern != NULL)
            (void)gm_pattern_find(pattern, files);
        gm_mem_free(pattern);
    }
}

bool gm_local_weights_read(const char *folder, const struct gm_input *input,
                           const struct gm_hash *root, const struct gm_tensor_sink *sink)
{
    struct gm_names files = {0};
    char *cache = gm_hub_cache_folder();
    bool found = false;
    folder_list(folder, &files);
    folder_list(cache, &files);
    gm_mem_free(cache);
    for (size_t i = 0; i < files.count && !found; i++)
        found = file_read(files.names[i], input, root, sink);
    gm_names_fini(&files);
    return found;
}
