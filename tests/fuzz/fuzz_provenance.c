/* Fuzzes a result's provenance.json. An accepted record may name only files that belong to a
   result, and must survive being written and read again, also as the record of a merged model. */
#include <string.h>

#include "again.h"
#include "foundations/base/mem.h"
#include "training/trainer/result/provenance.h"
#include "training/trainer/result/provenance_inputs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static void record_round_trip(const struct gm_provenance *record)
{
    for (size_t i = 0; i < json_array_size(record->files); i++) {
        const char *name =
            json_string_value(json_object_get(json_array_get(record->files, i), "name"));
        assert(name != NULL && name[0] != '.' && strchr(name, '/') == NULL);
    }
    for (const struct gm_input_role *role = gm_input_roles; role->name != NULL; role++) {
        const enum gm_status status = gm_inputs_compare(record->inputs, record->inputs, role, NULL);
        assert(status == GM_OK);
    }
    assert(json_array_size(record->states) <= GM_PROVENANCE_STATES_MAX);
    assert(record->job == NULL || record->figures != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_provenance record, again;
    struct gm_error err = {0};
    enum gm_status status = gm_provenance_parse((struct gm_bytes){data, size_bytes}, &record, &err);
    if (status != GM_OK) {
        fuzz_refused(status, &err);
        return 0;
    }
    record_round_trip(&record);
    status = gm_provenance_mark_merged(&record, true, &err);
    char *text = gm_provenance_dump(record.root);
    assert(status == GM_OK && text != NULL);
    status = gm_provenance_parse((struct gm_bytes){(uint8_t *)text, strlen(text)}, &again, &err);
    assert(status == GM_OK && json_equal(record.root, again.root) && again.export.later_half);
    gm_mem_free(text);
    gm_provenance_fini(&again);
    gm_provenance_fini(&record);
    return 0;
}
