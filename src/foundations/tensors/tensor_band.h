/* A tensor in bands of rows, so that one of any size moves between a file, a blob and a device in
   about 2 MiB of memory. A band is contiguous both in the row-major tensor and in its blob. */
#ifndef GM_TENSORS_TENSOR_BAND_H
#define GM_TENSORS_TENSOR_BAND_H

#include "foundations/tensors/tensor.h"

struct gm_tensor_band {
    /* The band's range of elements, which are whole rows if the tensor is tiled or quantized. */
    uint64_t first, count;
    uint64_t offset_bytes;        /* where the band starts in the row-major tensor */
    uint64_t blob_offset_bytes;   /* where the band starts in the tensor's blob */
    struct gm_tile_layout layout; /* the layout that the band would have as a separate tensor */
    void *data, *blob;            /* scratch buffers of layout.data_bytes and layout.blob_bytes */
};

/* Calls `visit` for each band in order, until it fails. An empty tensor has no band. */
enum gm_status gm_tensor_bands_visit(const struct gm_tensor_desc *desc,
                                     enum gm_status (*visit)(void *ctx,
                                                             const struct gm_tensor_band *band,
                                                             struct gm_error *err),
                                     void *ctx, struct gm_error *err) GM_MUST_USE;

/* Receives a tensor's row-major bytes in order. If the data turns out to have the wrong hash,
   another source may write it again from offset 0. */
struct gm_tensor_sink {
    void *ctx;
    enum gm_status (*write)(void *ctx, uint64_t offset_bytes, const void *data, uint64_t size_bytes,
                            struct gm_error *err);
};

/* A sink that fills `data`, which has room for the whole tensor. */
struct gm_tensor_sink gm_tensor_sink_memory(void *data);

#endif
