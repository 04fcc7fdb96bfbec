#include "train/compose/compose_exported.h"

#include <string.h>

#include "base/mem.h"
#include "data/import_arrays.h"
#include "trust/blake3/blake3.h"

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
