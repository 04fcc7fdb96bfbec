#include "training/data/slice.h"

#include <inttypes.h>

#include "foundations/base/mem.h"

/* A small data set, such as labels, is read whole: that takes no longer than reading one sample
   more for every so many bytes of it. */
enum { BYTES_PER_READ = 4096, WHOLE_BYTES_MAX = 1 << 20 };

struct reading {
    const struct gm_slice *slice;
    const struct gm_slice_reader *reader;
    const struct gm_tensor_desc *desc;
    uint64_t sample_bytes; /* of one sample in the data set */
    uint64_t out_bytes;    /* of one sample in `out` */
    bool whole;            /* `room` has all of the data set, else one sample at a time */
    uint8_t *room;         /* NULL: samples are read where they belong */
};

static bool is_tokens(const struct gm_slice *slice)
{
    return slice->kind == GM_SLICE_TOKENS_X || slice->kind == GM_SLICE_TOKENS_Y;
}

/* One sample: a run of the blob, which is the data set's row-major bytes. */
static enum gm_status sample_read(const struct reading *r, uint64_t sample, uint8_t *out,
                                  struct gm_error *err)
{
    const enum gm_dtype dtype = r->slice->desc.dtype;
    uint64_t first = sample * r->sample_bytes;
    if (r->slice->kind == GM_SLICE_TOKENS_Y)
        first += gm_dtype_size_bytes(dtype);
    uint8_t *at = r->room != NULL ? r->room : out;
    if (r->whole)
        at += first;
    else
        GM_TRY(r->reader->read(r->reader->ctx, &r->slice->root, first, at, r->sample_bytes, err));
    if (r->room != NULL)
        gm_slice_convert(dtype, r->desc->dtype, at, r->sample_bytes / gm_dtype_size_bytes(dtype),
                         out);
    return GM_OK;
}

/* Whether the slice gives a tensor of `desc`. */
static bool desc_fits(const struct gm_slice *slice, const struct gm_tensor_desc *desc)
{
    if (is_tokens(slice)) {
        const uint64_t dims[2] = {slice->count, slice->seq};
        struct gm_tensor_desc wanted = gm_tensor_desc_make(GM_DTYPE_U32, 2, dims);
        return gm_tensor_desc_equal(desc, &wanted);
    }
    struct gm_tensor_desc wanted = slice->desc;
    wanted.dims[0] = slice->count;
    if (wanted.dtype == GM_DTYPE_U8 && (desc->dtype == GM_DTYPE_F32 || desc->dtype == GM_DTYPE_U32))
        wanted.dtype = desc->dtype;
    return gm_tensor_desc_equal(desc, &wanted);
}

static enum gm_status reading_begin(struct reading *r, struct gm_error *err)
{
    const struct gm_slice *slice = r->slice;
    GM_TRY(gm_slice_check(slice, err));
    if (!gm_tensor_desc_valid(r->desc) || !desc_fits(slice, r->desc))
        return gm_error_set(err, GM_INVALID, "the slice does not give what the program takes");
    r->out_bytes = gm_tensor_size_bytes(r->desc) / slice->count;
    r->sample_bytes = is_tokens(slice) ? slice->seq * gm_dtype_size_bytes(slice->desc.dtype)
                                       : gm_tensor_size_bytes(&slice->desc) / slice->desc.dims[0];
    return GM_OK;
}

/* The whole data set where that is cheaper; else room for a sample that is to be converted. */
static enum gm_status room_take(struct reading *r, struct gm_error *err)
{
    const struct gm_slice *slice = r->slice;
    const uint64_t whole_bytes = gm_tensor_size_bytes(&slice->desc);
    r->whole = whole_bytes <= WHOLE_BYTES_MAX && whole_bytes / BYTES_PER_READ < slice->count;
    if (!r->whole && slice->desc.dtype == r->desc->dtype)
        return GM_OK;
    const uint64_t size_bytes = r->whole ? whole_bytes : r->sample_bytes;
    r->room = gm_mem_new(1, size_bytes);
    if (r->room == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "samples of %" PRIu64 " bytes: not enough memory",
                            size_bytes);
    return r->whole ? r->reader->read(r->reader->ctx, &slice->root, 0, r->room, size_bytes, err)
                    : GM_OK;
}

enum gm_status gm_slice_read(const struct gm_slice *slice, const struct gm_slice_reader *reader,
                             const struct gm_tensor_desc *desc, void *out, struct gm_error *err)
{
    struct reading r = {.slice = slice, .reader = reader, .desc = desc};
    enum gm_status status = reading_begin(&r, err);
    if (status == GM_OK)
        status = room_take(&r, err);
    for (uint64_t i = 0; i < slice->count && status == GM_OK; i++) {
        uint64_t sample = gm_slice_sample(slice, i);
        uint8_t *target = (uint8_t *)out + i * r.out_bytes;
        status = sample_read(&r, sample, target, err);
    }
    gm_mem_free(r.room);
    return status;
}
