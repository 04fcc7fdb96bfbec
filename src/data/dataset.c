#include "data/dataset.h"

void gm_dataset_fini(struct gm_dataset *dataset)
{
    for (uint32_t i = 0; i < dataset->field_count; i++)
        gm_blob_store_release(dataset->store, &dataset->fields[i].root);
    *dataset = (struct gm_dataset){0};
}

uint64_t gm_dataset_sample_count(const struct gm_dataset *dataset, uint64_t seq)
{
    uint64_t count = dataset->fields[0].desc.dims[0];
    if (dataset->field_count == 2)
        return count;
    return count == 0 ? 0 : (count - 1) / seq;
}

uint64_t gm_samples_count(const struct gm_samples *samples)
{
    const uint64_t count = samples->ends.size_bytes / sizeof(uint64_t);
    return count > 0 ? count : samples->data.fields[0].desc.dims[0];
}

uint64_t gm_samples_place(const struct gm_samples *samples, uint64_t sample, uint64_t *first)
{
    const uint8_t *ends = samples->ends.data;
    if (samples->ends.size_bytes == 0) {
        *first = sample * samples->data.fields[0].desc.dims[1];
        return samples->data.fields[0].desc.dims[1];
    }
    *first = sample > 0 ? gm_load_u64(ends + (sample - 1) * sizeof(uint64_t)) : 0;
    return gm_load_u64(ends + sample * sizeof(uint64_t)) - *first;
}
