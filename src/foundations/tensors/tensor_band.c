#include "foundations/tensors/tensor_band.h"

#include <string.h>

#include "foundations/base/mem.h"

enum { BAND_BYTES = 1 << 20 };

/* Returns the number of elements in a band. Only the last band may have fewer. */
static uint64_t band_element_count(const struct gm_tensor_desc *desc,
                                   const struct gm_tile_layout *whole)
{
    /* A quantized tensor is untiled if its rows are narrower than a tile. */
    if (!whole->tiled && gm_dtype_is_quant(desc->dtype))
        return BAND_BYTES / GM_TILE_ROW_BYTES * gm_tensor_cols(desc);
    if (!whole->tiled)
        return BAND_BYTES / gm_dtype_size_bytes(desc->dtype);
    const uint64_t tile_rows =
        BAND_BYTES / (whole->blob_bytes / ((whole->rows - 1) / GM_TILE_SIDE + 1));
    return (tile_rows > 0 ? tile_rows : 1) * GM_TILE_SIDE * gm_tensor_cols(desc);
}

static enum gm_status band_layout(const struct gm_tensor_desc *desc, bool tiled,
                                  struct gm_tensor_band *band, struct gm_error *err)
{
    const uint64_t cols = gm_tensor_cols(desc);
    const struct gm_tensor_desc part =
        tiled || gm_dtype_is_quant(desc->dtype)
            ? gm_tensor_desc_make(desc->dtype, 2, (uint64_t[]){band->count / cols, cols})
            : gm_tensor_desc_make(desc->dtype, 1, &band->count);
    return gm_tensor_layout(&part, &band->layout, err);
}

enum gm_status gm_tensor_bands_visit(const struct gm_tensor_desc *desc,
                                     enum gm_status (*visit)(void *ctx,
                                                             const struct gm_tensor_band *band,
                                                             struct gm_error *err),
                                     void *ctx, struct gm_error *err)
{
    struct gm_tile_layout whole;
    GM_TRY(gm_tensor_layout(desc, &whole, err));
    const uint64_t total = gm_tensor_count(desc);
    if (total == 0)
        return GM_OK;
    const uint64_t step = band_element_count(desc, &whole);
    struct gm_tensor_band band = {.count = total < step ? total : step};
    GM_TRY(band_layout(desc, whole.tiled, &band, err));
    band.data = gm_mem_new(band.layout.data_bytes, 1);
    band.blob = gm_mem_new(band.layout.blob_bytes, 1);
    enum gm_status status = GM_OK;
    if (band.data == NULL || band.blob == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "a band of a tensor: not enough memory");
    while (status == GM_OK && band.first < total) {
        band.count = total - band.first < step ? total - band.first : step;
        status = band_layout(desc, whole.tiled, &band, err);
        if (status == GM_OK)
            status = visit(ctx, &band, err);
        band.first += band.count;
        band.offset_bytes += band.layout.data_bytes;
        band.blob_offset_bytes += band.layout.blob_bytes;
    }
    gm_mem_free(band.data);
    gm_mem_free(band.blob);
    return status;
}

static enum gm_status memory_write(void *ctx, uint64_t offset_bytes, const void *data,
                                   uint64_t size_bytes, struct gm_error *err)
{
    (void)err;
    memcpy((uint8_t *)ctx + offset_bytes, data, size_bytes);
    return GM_OK;
}

struct gm_tensor_sink gm_tensor_sink_memory(void *data)
{
    return (struct gm_tensor_sink){data, memory_write};
}
