#include "train/compose/compose_exported.h"

#include "data/import_arrays.h"
#include "model/families/exported.h"

enum gm_status gm_compose_fields_import(const struct gm_composed *composed, const char *x_path,
                                        const char *y_path, struct gm_dataset *out,
                                        struct gm_error *err)
{
    const struct gm_exported *graph = gm_exported_of(composed->model);
    struct gm_array_span spans[GM_EXPORTED_ARRAYS][GM_EXPORTED_FIELDS_MAX];
    struct gm_array_needs needs[GM_EXPORTED_ARRAYS];
    uint32_t counts[GM_EXPORTED_ARRAYS] = {0};
    for (int i = 0; i < GM_EXPORTED_ARRAYS; i++) {
        needs[i] = (struct gm_array_needs){.desc = graph->arrays[i], .spans = spans[i]};
        /* This stands for the one column of an array without fields. */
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
    return gm_dataset_import_fields(composed->store, x_path, y_path, needs, out, err);
}
