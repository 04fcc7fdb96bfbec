#include "training/trainer/result/frozen_check.h"

#include "foundations/tensors/tensor_band.h"
#include "foundations/trust/blake3/blake3.h"

/* So many tensors cover the embeddings and a layer. */
enum { FIRST_TENSORS = 12 };

struct hashing {
    const struct gm_weight *weight;
    enum gm_dtype dtype;
    struct gm_blake3 hasher;
};

static enum gm_status band_hash(void *ctx, const struct gm_tensor_band *band, struct gm_error *err)
{
    struct hashing *hashing = ctx;
    GM_TRY(
        gm_weight_read(hashing->weight, hashing->dtype, band->first, band->count, band->data, err));
    gm_tile_pack(&band->layout, band->data, 0, band->blob, band->layout.blob_bytes);
    gm_blake3_update(&hashing->hasher, band->blob, band->layout.blob_bytes);
    return GM_OK;
}

static bool tensor_matches(const struct gm_pretrained *base, uint32_t index,
                           const struct gm_hash *root)
{
    const struct gm_tensor_desc *desc = &base->model->params[index].desc;
    struct hashing hashing = {.weight = &base->weights->params[index], .dtype = desc->dtype};
    gm_blake3_init(&hashing.hasher);
    if (gm_tensor_bands_visit(desc, band_hash, &hashing, NULL) != GM_OK)
        return false;
    const struct gm_hash found = gm_blake3_final(&hashing.hasher);
    return gm_hash_equal(&found, root);
}

static bool sample_matches(const struct gm_recipe *recipe, struct gm_pretrained *base, bool f32)
{
    const uint32_t count = base->model->param_count;
    bool matches = recipe->frozen_count >= count;
    gm_weights_keep_types(base->weights, base->model, f32);
    for (uint32_t i = 0; i < count && matches; i++) {
        if (i < FIRST_TENSORS || i + 1 == count || base->model->params[i].desc.rank == 1)
            matches = tensor_matches(base, i, &recipe->frozen[i]);
    }
    return matches;
}

/* Some recipes have the base in its published types, and others in f32. */
bool gm_frozen_tensors_match(const struct gm_recipe *recipe, struct gm_pretrained *base)
{
    return sample_matches(recipe, base, false) || sample_matches(recipe, base, true);
}
