/* Inputs that a task names, by regions: tensors out of their blobs, slices out of their data sets,
   and what is generated. */
#include "verification/proof/audit/audit_ground.h"

#include <string.h>

#include "foundations/base/mem.h"

/* ---- tensors ---- */

static enum gm_status chunks_read(const struct gm_audit_known *known, const struct gm_hash *root,
                                  const struct gm_chunk_runs *runs, uint8_t *out,
                                  struct gm_error *err)
{
    for (uint32_t i = 0; i < runs->count; i++) {
        uint64_t size_bytes = runs->runs[i].count * GM_TILE_BYTES;
        GM_TRY(known->read(known->ctx, root, runs->runs[i].first * GM_TILE_BYTES, out, size_bytes,
                           err));
        out += size_bytes;
    }
    return GM_OK;
}

static enum gm_status tensor_read(const struct gm_audit_known *known, const struct gm_hash *root,
                                  const struct gm_tensor_desc *desc, const struct gm_region *region,
                                  void *out, struct gm_error *err)
{
    struct gm_chunk_runs runs = {0};
    uint8_t *chunks = NULL;
    enum gm_status status = gm_region_runs(desc, region, &runs, err);
    uint64_t size_bytes = runs.chunk_count * GM_TILE_BYTES;
    if (status == GM_OK) {
        chunks = gm_mem_new(1, size_bytes);
        if (chunks == NULL)
            status = gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory");
    }
    if (status == GM_OK)
        status = chunks_read(known, root, &runs, chunks, err);
    if (status == GM_OK)
        status =
            gm_region_unpack(desc, region, &runs, (struct gm_bytes){chunks, size_bytes}, out, err);
    gm_mem_free(chunks);
    gm_chunk_runs_fini(&runs);
    return status;
}

/* ---- slices ---- */

struct slicing {
    const struct gm_audit_known *known;
    const struct gm_slice *slice;
    enum gm_dtype to;           /* of the input */
    uint64_t sample_elements;   /* of one sample in the input */
    uint64_t element_bytes;     /* in the data set */
    uint8_t scratch[16 * 1024]; /* elements of the data set */
};

/* Elements [first, first + count) of one sample, as many as fit the scratch. */
static enum gm_status elements_read(struct slicing *s, uint64_t sample, uint64_t first,
                                    uint64_t count, uint8_t *out, struct gm_error *err)
{
    const struct gm_slice *slice = s->slice;
    uint64_t element = gm_slice_sample(slice, sample) * s->sample_elements + first +
                       (slice->kind == GM_SLICE_TOKENS_Y);
    GM_TRY(s->known->read(s->known->ctx, &slice->root, element * s->element_bytes, s->scratch,
                          count * s->element_bytes, err));
    gm_slice_convert(slice->desc.dtype, s->to, s->scratch, count, out);
    return GM_OK;
}

static enum gm_status row_read(struct slicing *s, uint64_t element, uint64_t count, uint8_t *out,
                               struct gm_error *err)
{
    const uint64_t most = sizeof s->scratch / s->element_bytes;
    while (count > 0) {
        uint64_t first = element % s->sample_elements;
        uint64_t n = s->sample_elements - first;
        n = n < count ? n : count;
        n = n < most ? n : most;
        GM_TRY(elements_read(s, element / s->sample_elements, first, n, out, err));
        out += n * gm_dtype_size_bytes(s->to);
        element += n;
        count -= n;
    }
    return GM_OK;
}

static enum gm_status slice_read(const struct gm_audit_known *known, const struct gm_slice *slice,
                                 const struct gm_tensor_desc *desc, const struct gm_region *region,
                                 uint8_t *out, struct gm_error *err)
{
    struct slicing s = {.known = known,
                        .slice = slice,
                        .to = desc->dtype,
                        .sample_elements = gm_tensor_count(desc) / slice->count,
                        .element_bytes = gm_dtype_size_bytes(slice->desc.dtype)};
    uint64_t cols = desc->rank == 1 ? gm_tensor_count(desc) : gm_tensor_cols(desc);
    for (uint64_t r = 0; r < region->row_count; r++) {
        uint64_t element = (region->row_first + r) * cols + region->col_first;
        GM_TRY(row_read(&s, element, region->col_count, out, err));
        out += region->col_count * gm_dtype_size_bytes(desc->dtype);
    }
    return GM_OK;
}

/* ---- generated ---- */

/* At most two words, as the program's check has it; the region says which of them. */
static void generated_read(const struct gm_task *task, enum gm_source source, uint64_t iteration,
                           const struct gm_region *region, void *out)
{
    uint32_t words[2] = {0};
    switch (source) {
    case GM_SOURCE_STEP:
        words[0] = (uint32_t)(task->step + iteration);
        break;
    case GM_SOURCE_ITERATION:
        words[0] = (uint32_t)iteration;
        break;
    default:
        words[0] = (uint32_t)task->seed;
        words[1] = (uint32_t)(task->seed >> 32);
        break;
    }
    memcpy(out, words + region->col_first, region->col_count * sizeof words[0]);
}

enum gm_status gm_audit_input_read(const struct gm_task *task, const struct gm_program *program,
                                   const struct gm_audit_known *known, uint64_t iteration,
                                   uint32_t input, const struct gm_region *region, void *out,
                                   struct gm_error *err)
{
    const struct gm_input *at = &program->inputs[input];
    switch (at->source) {
    case GM_SOURCE_TENSOR:
        return tensor_read(known, &task->inputs[input].root, &at->desc, region, out, err);
    case GM_SOURCE_DATA:
        return slice_read(known, &task->inputs[input].slice, &at->desc, region, out, err);
    default:
        generated_read(task, at->source, iteration, region, out);
        return GM_OK;
    }
}
