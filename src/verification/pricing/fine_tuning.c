#include "verification/pricing/fine_tuning.h"

struct gm_fine_tuning gm_fine_tuning_reported(const struct gm_report_device *device)
{
    struct gm_fine_tuning tuning = {.memory_bytes = device->info.memory_bytes};
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT; kind++) {
        const struct gm_figure *figure = gm_lora_measurement_find(&device->figures, kind);
        tuning.tokens_per_s[kind] = figure != NULL ? gm_figure_spread(figure).median : 0;
    }
    return tuning;
}

/* Returns the models that fit as a JSON array, with the largest first. */
static json_t *fit_json(struct gm_fit fit)
{
    json_t *list = json_array();
    for (int id = GM_SHAPE_COUNT; id-- > 0;) {
        if (fit.contexts[id] > 0)
            (void)json_array_append_new(list, json_pack("{s:s, s:I}", "model", gm_shapes[id].name,
                                                        "context", (json_int_t)fit.contexts[id]));
    }
    return list;
}

static json_t *method_json(const struct gm_fine_tuning *tuning, enum gm_lora_kind kind)
{
    const struct gm_lora_job *job = &gm_lora_jobs[kind];
    const double rate = tuning->tokens_per_s[kind];
    json_t *json = json_pack("{s:s, s:o, s:o}", "reference", gm_shapes[job->shape].name,
                             "tokens_per_s", rate > 0 ? json_real(rate) : json_null(), "fits",
                             fit_json(gm_fitting_models_find(kind, tuning->memory_bytes, 0)));
    if (tuning->host_bytes > 0)
        (void)json_object_set_new(
            json, "fits_with_host_memory",
            fit_json(gm_fitting_models_find(kind, tuning->memory_bytes, tuning->host_bytes)));
    return json;
}

json_t *gm_fine_tuning_json(const struct gm_fine_tuning *tuning)
{
    json_t *json = json_pack("{s:s}", "basis", "claimed");
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT; kind++)
        (void)json_object_set_new(json, gm_lora_jobs[kind].key, method_json(tuning, kind));
    return json;
}
