#include "training/executor/task_source.h"

#include "foundations/trust/blake3/blake3.h"

struct stream {
    const struct gm_task_source *source;
    const struct gm_hash *root;
    const struct gm_tensor_sink *sink;
    struct gm_blake3 hasher;
};

static enum gm_status band_pass(void *ctx, const struct gm_tensor_band *band, struct gm_error *err)
{
    struct stream *stream = ctx;
    const size_t size_bytes = band->layout.blob_bytes;
    GM_TRY(stream->source->read(stream->source->ctx, stream->root, band->blob_offset_bytes,
                                band->blob, size_bytes, err));
    gm_blake3_update(&stream->hasher, band->blob, size_bytes);
    GM_TRY(gm_tile_unpack(&band->layout, band->data, 0, band->blob, size_bytes, err));
    return stream->sink->write(stream->sink->ctx, band->offset_bytes, band->data,
                               band->layout.data_bytes, err);
}

enum gm_status gm_task_source_tensor(const struct gm_task_source *source,
                                     const struct gm_hash *root, const struct gm_tensor_desc *desc,
                                     const struct gm_tensor_sink *sink, struct gm_error *err)
{
    struct stream stream = {.source = source, .root = root, .sink = sink};
    gm_blake3_init(&stream.hasher);
    GM_TRY(gm_tensor_bands_visit(desc, band_pass, &stream, err));
    const struct gm_hash found = gm_blake3_final(&stream.hasher);
    return gm_hash_equal(&found, root)
               ? GM_OK
               : gm_error_set(err, GM_UNTRUSTED, "a tensor's bytes do not match its hash");
}
