#include "model/local_weights.h"

#include <glob.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "hub/hub.h"
#include "model/safetensors.h"
#include "trust/blake3.h"

/* Files leave out the first parts of some names: "h.0.ln_1.bias" is "transformer.h.0.ln_1.bias". */
static const struct gm_safetensors_entry *entry_find(const struct gm_safetensors *file,
                                                     const char *name)
{
    const struct gm_safetensors_entry *entry = gm_safetensors_find(file, name);
    const char *dot = strchr(name, '.');
    return entry != NULL || dot == NULL ? entry : entry_find(file, dot + 1);
}

static bool has_shape(const struct gm_safetensors_entry *entry, const struct gm_tensor_desc *desc)
{
    bool same = entry->rank == desc->rank;
    for (uint32_t i = 0; i < desc->rank && same; i++)
        same = entry->dims[i] == desc->dims[i];
    return same && (!gm_dtype_is_half(desc->dtype) ||
                    entry->type ==
                        (desc->dtype == GM_DTYPE_BF16 ? GM_SAFETENSORS_BF16 : GM_SAFETENSORS_F16));
}

struct candidate {
    const struct gm_safetensors *file;
    const struct gm_safetensors_entry *entry;
    enum gm_dtype dtype;
    const struct gm_tensor_sink *sink;
    struct gm_blake3 hasher;
};

static enum gm_status band_pass(void *ctx, const struct gm_tensor_band *band, struct gm_error *err)
{
    struct candidate *c = ctx;
    GM_TRY(gm_dtype_is_half(c->dtype)
               ? gm_safetensors_read_bytes(c->file, c->entry, band->offset_bytes,
                                           band->layout.data_bytes, band->data, err)
               : gm_safetensors_read_f32(c->file, c->entry, band->first, band->count, band->data,
                                         err));
    gm_tile_pack(&band->layout, band->data, 0, band->blob, band->layout.blob_bytes);
    gm_blake3_update(&c->hasher, band->blob, band->layout.blob_bytes);
    return c->sink->write(c->sink->ctx, band->offset_bytes, band->data, band->layout.data_bytes,
                          err);
}

static bool file_read(const char *path, const struct gm_input *input, const struct gm_hash *root,
                      const struct gm_tensor_sink *sink)
{
    struct gm_safetensors *file;
    if (gm_safetensors_open(path, &file, NULL) != GM_OK)
        return false;
    struct candidate c = {.file = file,
                          .entry = entry_find(file, input->name),
                          .dtype = input->desc.dtype,
                          .sink = sink};
    gm_blake3_init(&c.hasher);
    const bool read = c.entry != NULL && has_shape(c.entry, &input->desc) &&
                      gm_tensor_bands_visit(&input->desc, band_pass, &c, NULL) == GM_OK;
    gm_safetensors_close(file);
    const struct gm_hash found = gm_blake3_final(&c.hasher);
    return read && gm_hash_equal(&found, root);
}

static void folder_list(const char *folder, glob_t *files)
{
    static const char *const below[] = {"*.safetensors", "*/*.safetensors",
                                        "models--*/snapshots/*/*.safetensors"};
    for (size_t i = 0; folder != NULL && i < sizeof below / sizeof *below; i++) {
        char *pattern = gm_path_join(folder, below[i]);
        if (pattern != NULL)
            (void)glob(pattern, GLOB_APPEND, NULL, files);
        gm_mem_free(pattern);
    }
}

bool gm_local_weights_read(const char *folder, const struct gm_input *input,
                           const struct gm_hash *root, const struct gm_tensor_sink *sink)
{
    glob_t files = {0};
    char *cache = gm_hub_cache_folder();
    bool found = false;
    folder_list(folder, &files);
    folder_list(cache, &files);
    gm_mem_free(cache);
    for (size_t i = 0; i < files.gl_pathc && !found; i++)
        found = file_read(files.gl_pathv[i], input, root, sink);
    globfree(&files);
    return found;
}
