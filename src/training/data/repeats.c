#include "training/data/repeats.h"

#include <stdlib.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/data/held_out.h"

/* ---- digests ---- */

enum { READ_BYTES = 1 << 20 };

/* Mixes each row of the field into its digest. */
static enum gm_status field_digest(const struct gm_dataset *data, uint32_t number, uint64_t *out,
                                   struct gm_error *err)
{
    const struct gm_dataset_field *field = &data->fields[number];
    const uint64_t rows = field->desc.dims[0];
    const uint64_t row_bytes = gm_tensor_size_bytes(&field->desc) / rows;
    const uint64_t at_once = READ_BYTES / row_bytes + 1;
    uint8_t *buffer = gm_mem_new(at_once, row_bytes);
    if (buffer == NULL)
        return gm_error_no_memory_for(err, "comparing the samples");
    enum gm_status status = GM_OK;
    for (uint64_t first = 0; status == GM_OK && first < rows; first += at_once) {
        const uint64_t count = gm_u64_min(at_once, rows - first);
        status = gm_blob_store_read(data->store, &field->root, first * row_bytes, buffer,
                                    count * row_bytes, err);
        for (uint64_t i = 0; status == GM_OK && i < count; i++) {
            const struct gm_hash hash = gm_blake3(buffer + i * row_bytes, row_bytes);
            out[first + i] ^= gm_load_u64(hash.bytes + number * sizeof *out);
        }
    }
    gm_mem_free(buffer);
    return status;
}

enum gm_status gm_samples_digest(const struct gm_samples *samples, uint32_t sides, uint64_t *out,
                                 struct gm_error *err)
{
    const bool rows = samples->sequences.size_bytes == 0;
    for (uint64_t i = 0; i < gm_samples_count(samples) / sides; i++)
        out[i] = rows ? 0 : gm_samples_at(samples, i * sides)->digest;
    for (uint32_t field = 0; rows && field < samples->data.field_count; field++)
        GM_TRY(field_digest(&samples->data, field, out, err));
    return GM_OK;
}

/* ---- groups of equal samples ---- */

struct entry {
    uint64_t digest, sample;
};

static int entry_compare(const void *a, const void *b)
{
    const struct entry *one = a, *other = b;
    if (one->digest != other->digest)
        return one->digest < other->digest ? -1 : 1;
    return (one->sample > other->sample) - (one->sample < other->sample);
}

/* Returns the samples sorted by digest and then by number, so that duplicates are adjacent. Returns
   NULL if out of memory. */
static struct entry *entries_sort(const uint64_t *digests, uint64_t count)
{
    struct entry *entries = gm_mem_new(count, sizeof *entries);
    if (entries == NULL)
        return NULL;
    for (uint64_t i = 0; i < count; i++)
        entries[i] = (struct entry){digests[i], i};
    qsort(entries, count, sizeof *entries, entry_compare);
    return entries;
}

static uint64_t group_end(const struct entry *entries, uint64_t count, uint64_t first)
{
    uint64_t end = first + 1;
    while (end < count && entries[end].digest == entries[first].digest)
        end++;
    return end;
}

enum gm_status gm_repeats_count(const uint64_t *digests, const bool *held, uint64_t count,
                                struct gm_repeats *out, struct gm_error *err)
{
    struct entry *entries = entries_sort(digests, count);
    if (entries == NULL)
        return gm_error_no_memory_for(err, "comparing the samples");
    *out = (struct gm_repeats){0};
    for (uint64_t first = 0, end; first < count; first = end) {
        uint64_t held_count = 0;
        end = group_end(entries, count, first);
        for (uint64_t i = first; i < end; i++)
            held_count += held[entries[i].sample];
        out->repeated += end - first - 1;
        out->leaked += held_count < end - first ? held_count : 0;
    }
    gm_mem_free(entries);
    return GM_OK;
}

/* ---- choosing the validation set ---- */

enum gm_status gm_repeats_leaks_clear(const uint64_t *digests, bool *held, uint64_t count,
                                      uint64_t *out, struct gm_error *err)
{
    struct entry *entries = entries_sort(digests, count);
    if (entries == NULL)
        return gm_error_no_memory_for(err, "comparing the samples");
    *out = 0;
    for (uint64_t first = 0, end; first < count; first = end) {
        bool trained = false;
        end = group_end(entries, count, first);
        for (uint64_t i = first; i < end; i++)
            trained |= !held[entries[i].sample];
        for (uint64_t i = first; trained && i < end; i++) {
            *out += held[entries[i].sample];
            held[entries[i].sample] = false;
        }
    }
    gm_mem_free(entries);
    return GM_OK;
}

/* Draws groups of equal samples, and marks each one's earliest sample in `held`. `sizes` has a
   group's size at that sample and 0 elsewhere, so that every group has the same chance. */
static void held_out_groups_draw(const struct gm_repeats_draw *draw, const uint64_t *sizes,
                                 bool *held)
{
    const struct gm_feistel order = gm_held_out_order(draw->count, draw->seed);
    uint64_t taken = 0, smallest = 0, smallest_size = draw->count / 2 + 1;
    for (uint64_t i = 0; i < draw->count && taken < draw->wanted; i++) {
        const uint64_t sample = gm_feistel_at(&order, i), size = sizes[sample];
        if (size == 0)
            continue;
        held[sample] = taken + size <= draw->wanted;
        taken += held[sample] ? size : 0;
        if (size < smallest_size) {
            smallest = sample;
            smallest_size = size;
        }
    }
    if (taken == 0 && smallest_size <= draw->count / 2)
        held[smallest] = true;
}

enum gm_status gm_repeats_hold_out(const struct gm_repeats_draw *draw, bool *held,
                                   struct gm_error *err)
{
    const uint64_t count = draw->count;
    struct entry *entries = entries_sort(draw->digests, count);
    uint64_t *sizes = gm_mem_new(count, sizeof *sizes);
    const bool made = entries != NULL && sizes != NULL;
    for (uint64_t first = 0, end; made && first < count; first = end) {
        end = group_end(entries, count, first);
        if (draw->spared >= count || entries[first].digest != draw->digests[draw->spared])
            sizes[entries[first].sample] = end - first;
    }
    if (made)
        held_out_groups_draw(draw, sizes, held);
    for (uint64_t i = 1; made && i < count; i++) {
        if (entries[i].digest == entries[i - 1].digest)
            held[entries[i].sample] = held[entries[i - 1].sample];
    }
    gm_mem_free(entries);
    gm_mem_free(sizes);
    return made ? GM_OK : gm_error_no_memory_for(err, "comparing the samples");
}
