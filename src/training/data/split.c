#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "training/data/dataset.h"
#include "training/data/files.h"

static int identity_compare(const void *a, const void *b)
{
    const struct gm_file_id *one = a, *other = b;
    if (one->disk != other->disk)
        return one->disk < other->disk ? -1 : 1;
    return (one->number > other->number) - (one->number < other->number);
}

static enum gm_status identity_of(const char *path, struct gm_file_id *out, struct gm_error *err)
{
    struct gm_file_info info;
    GM_TRY(gm_path_info(path, &info, err));
    *out = info.id;
    return GM_OK;
}

/* Files are compared, not paths: one file may have several. `known` has room for the training's. */
static enum gm_status overlap_check(const struct gm_files *training,
                                    const struct gm_files *validation, struct gm_file_id *known,
                                    struct gm_error *err)
{
    for (size_t i = 0; i < training->count; i++)
        GM_TRY(identity_of(training->paths[i], &known[i], err));
    qsort(known, training->count, sizeof *known, identity_compare);
    for (size_t i = 0; i < validation->count; i++) {
        struct gm_file_id file = {0};
        GM_TRY(identity_of(validation->paths[i], &file, err));
        if (bsearch(&file, known, training->count, sizeof file, identity_compare) != NULL)
            return gm_error_set(err, GM_INVALID,
                                "%s: both \"path\" and \"validation\" match this file, so it "
                                "would be trained on; make \"path\" narrower",
                                validation->paths[i]);
    }
    return GM_OK;
}

enum gm_status gm_dataset_files_apart(const char *training, const char *validation,
                                      struct gm_error *err)
{
    struct gm_files files[2] = {{0}};
    GM_TRY(gm_files_find(training, &files[0], err));
    struct gm_file_id *known = gm_mem_new(files[0].count, sizeof *known);
    enum gm_status status = gm_files_find(validation, &files[1], err);
    if (status == GM_OK)
        status = known != NULL ? overlap_check(&files[0], &files[1], known, err)
                               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    gm_mem_free(known);
    gm_files_fini(&files[0]);
    gm_files_fini(&files[1]);
    return status;
}

uint64_t gm_split_held_out(uint64_t sample_count, double share)
{
    const uint64_t count = (uint64_t)((double)sample_count * share);
    return count == 0 && share > 0 && sample_count > 0 ? 1 : count;
}

enum gm_status gm_split_make(uint64_t sample_count, uint64_t held_back, uint64_t batch,
                             struct gm_split *out, struct gm_error *err)
{
    if (sample_count - held_back < batch)
        return gm_error_set(err, GM_INVALID,
                            "the data gives %" PRIu64 " samples, less %" PRIu64
                            " for validation: %" PRIu64 " are fewer than one batch of %" PRIu64,
                            sample_count, held_back, sample_count - held_back, batch);
    *out = (struct gm_split){.train_count = sample_count - held_back,
                             .validation_first = sample_count - held_back,
                             .validation_count = held_back};
    return GM_OK;
}

struct gm_slice gm_dataset_slice(const struct gm_dataset *dataset, const struct gm_split *split,
                                 uint64_t seq, bool validation, uint32_t field, uint64_t order_seed)
{
    assert(field < 2);
    const bool apart = validation && dataset->validation[0].desc.rank > 0;
    const struct gm_dataset_field *source =
        &(apart ? dataset->validation : dataset->fields)[field % dataset->field_count];
    struct gm_slice slice = {.kind = GM_SLICE_ROWS,
                             .root = source->root,
                             .desc = source->desc,
                             .seq = seq,
                             .samples_first = split->train_first,
                             .samples_total = split->train_count,
                             .count = 1,
                             .shuffle = !validation,
                             .order_seed = validation ? 0 : order_seed};
    if (dataset->field_count == 1)
        slice.kind = field == 0 ? GM_SLICE_TOKENS_X : GM_SLICE_TOKENS_Y;
    if (validation) {
        slice.samples_first = split->validation_first;
        slice.samples_total = split->validation_count;
    }
    return slice;
}
