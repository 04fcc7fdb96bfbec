#include "training/trainer/compose/compose_exported.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/data/import_arrays.h"
#include "training/data/slice.h"

enum gm_status gm_compose_fields_import(struct gm_blob_store *store,
                                        const struct gm_exported *graph, const char *x_path,
                                        const char *y_path, enum gm_finite_rule finite,
                                        struct gm_dataset *out, struct gm_error *err)
{
    struct gm_array_span spans[GM_EXPORTED_ARRAYS][GM_EXPORTED_FIELDS_MAX];
    struct gm_array_needs needs[GM_EXPORTED_ARRAYS];
    uint32_t counts[GM_EXPORTED_ARRAYS] = {0};
    for (int i = 0; i < GM_EXPORTED_ARRAYS; i++) {
        needs[i] =
            (struct gm_array_needs){.desc = graph->arrays[i], .spans = spans[i], .finite = finite};
        /* The default span covers the single column of an array that has no fields. */
        spans[i][0] = (struct gm_array_span){.end = 1, .limit = UINT32_MAX, .may_omit = true};
    }
    for (uint32_t i = 0; i < graph->field_count; i++) {
        const struct gm_exported_field *field = &graph->fields[i];
        spans[field->array][counts[field->array]++] =
            (struct gm_array_span){.field = field->name,
                                   .end = field->first + gm_tensor_count(&field->desc),
                                   .limit = field->limit,
                                   .may_omit = !field->indexes};
    }
    return gm_dataset_import_fields(store, x_path, y_path, needs, out, err);
}

enum gm_status gm_compose_layout_hash(const struct gm_exported *graph, struct gm_hash *out,
                                      struct gm_error *err)
{
    const json_t *root = graph->root;
    json_t *layout =
        json_pack("[O, O, O, O*]", json_object_get(root, "x"), json_object_get(root, "y"),
                  json_object_get(root, "fields"), json_object_get(root, "columns"));
    char *text = json_dumps(layout, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(layout);
    if (text == NULL)
        return gm_error_no_memory_for(err, "a graph");
    *out = gm_blake3_derive("gradmill 2027-01-04 layout of a graph's rows 1", text, strlen(text));
    gm_mem_free(text);
    return GM_OK;
}

/* Counts the tokens of each of a slice's samples. `row` has room for one of them. */
static enum gm_status lengths_read(const struct gm_composed *composed,
                                   const struct gm_exported_field *mask, struct gm_slice slice,
                                   uint32_t *row, uint32_t *lengths, struct gm_error *err)
{
    const struct gm_slice_reader reader = {composed->store, gm_blob_store_reader};
    const struct gm_tensor_desc desc =
        gm_exported_input_desc(gm_exported_of(composed->model), mask->array, 1);
    slice.shuffle = false;
    slice.count = 1;
    for (slice.position = 0; slice.position < slice.samples_total; slice.position++) {
        GM_TRY(gm_slice_read(&slice, &reader, &desc, row, err));
        for (uint64_t i = 0; i < gm_tensor_count(&mask->desc); i++)
            lengths[slice.position] += row[mask->first + i] != 0;
    }
    return GM_OK;
}

/* Finds the most tokens in one of `tasks` consecutive tasks of `samples` each. */
static enum gm_status tokens_count(const struct gm_composed *composed,
                                   const struct gm_exported_field *mask, struct gm_slice slice,
                                   uint64_t tasks, uint64_t samples, uint64_t *out,
                                   struct gm_error *err)
{
    uint32_t *row = gm_mem_new(slice.desc.dims[1], sizeof *row);
    uint32_t *lengths = gm_mem_new(slice.samples_total, sizeof *lengths);
    const enum gm_status status = row != NULL && lengths != NULL
                                      ? lengths_read(composed, mask, slice, row, lengths, err)
                                      : gm_error_no_memory_for(err, "the samples' lengths");
    slice.count = samples;
    for (uint64_t task = 0; status == GM_OK && task < tasks; task++) {
        uint64_t tokens = 0;
        slice.position = task * samples;
        for (uint64_t i = 0; i < samples; i++)
            tokens += lengths[gm_slice_sample(&slice, i) - slice.samples_first];
        *out = gm_u64_max(*out, tokens);
    }
    gm_mem_free(row);
    gm_mem_free(lengths);
    return status;
}

enum gm_status gm_compose_exported_program(const struct gm_composed *composed,
                                           enum gm_loss_outputs outputs, uint64_t samples,
                                           struct gm_program **out, struct gm_error *err)
{
    const struct gm_exported *graph = gm_exported_of(composed->model);
    const struct gm_recipe *recipe = &composed->recipe;
    const struct gm_job_train *train = &composed->job->train;
    const bool trains = outputs == GM_LOSS_WITH_GRADIENTS;
    const struct gm_slice *slices = trains ? recipe->train : recipe->evaluate;
    const uint64_t tasks =
        trains ? train->steps * train->shards : gm_u64_max(recipe->evaluate_tasks, 1);
    struct gm_exported_size size = {.samples = samples};
    for (uint32_t i = 0; recipe->site_count == 0 && i < graph->mask_count; i++) {
        const struct gm_exported_field *mask = &graph->fields[graph->masks[i]];
        GM_TRY(tokens_count(composed, mask, slices[mask->array], tasks, samples, &size.tokens[i],
                            err));
    }
    return gm_train_exported_program(composed->model, outputs, &size, out, err);
}
