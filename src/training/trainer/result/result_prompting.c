#include "training/trainer/result/result_prompting.h"

#include "foundations/text/chat_defaults.h"
#include "foundations/text/chat_json.h"
#include "training/trainer/compose/compose_data.h"

const char gm_prompting_file[] = "prompt_defaults.json";
const char gm_prompting_original_file[] = "chat_template.original.jinja";

static const char variables_field[] = "chat_template_kwargs";

json_t *gm_prompting_read(const char *folder)
{
    struct gm_json *doc = folder != NULL ? gm_json_find(folder, gm_prompting_file) : NULL;
    json_t *record = doc != NULL && json_is_object(doc->root) ? json_incref(doc->root) : NULL;
    gm_json_free(doc);
    return record;
}

uint64_t gm_prompting_job_version(const char *folder)
{
    json_t *record = gm_prompting_read(folder);
    const json_int_t version = json_integer_value(json_object_get(record, "job_version"));
    json_decref(record);
    return version > 0 ? (uint64_t)version : 0;
}

static struct gm_bytes default_template_text(const struct gm_model_files *model)
{
    return gm_json_bytes(json_object_get(model->templates, "default"));
}

bool gm_prompting_is_original(const char *folder, const struct gm_model_files *given,
                              const struct gm_model_files *result)
{
    json_t *record = gm_prompting_read(folder);
    const struct gm_bytes original = gm_chat_defaults_strip(default_template_text(result), record);
    json_decref(record);
    return gm_bytes_equal(default_template_text(given), original);
}

json_t *gm_prompting_missing_defaults(const char *folder, const json_t *job)
{
    json_t *record = gm_prompting_read(folder);
    const json_t *data = record == NULL ? json_object_get(job, "data") : NULL;
    json_t *system = json_object_get(data, "system"), *variables = json_object();
    json_t *tools = json_object_get(json_object_get(job, "objective"), "tools");
    json_decref(record);
    (void)json_object_update(variables, json_object_get(data, variables_field));
    if (json_array_size(tools) > 0)
        (void)json_object_set(variables, "tools", tools);
    return json_pack("{s:O*, s:o}", "system", json_is_string(system) ? system : NULL,
                     variables_field, variables);
}

static json_t *prompt_settings_json(const struct gm_job *job)
{
    const struct gm_job_data *data = &job->data;
    return json_pack("{s:I, s:o*, s:s*, s:o*}", "job_version", (json_int_t)job->version, "chat",
                     data->chat ? json_true() : NULL, "system", data->system, variables_field,
                     json_deep_copy(data->chat_template_kwargs));
}

/* If the chat template `source` begins with the defaults of an `earlier` result, strips them from
   it and merges them into `record`. */
static enum gm_status defaults_inherit(json_t *record, struct gm_bytes *source,
                                       const json_t *earlier, struct gm_error *err)
{
    const struct gm_bytes rest = gm_chat_defaults_strip(*source, earlier);
    if (rest.size_bytes == source->size_bytes)
        return GM_OK;
    *source = rest;
    json_t *inherited = json_pack("{s:O*, s:O*}", "system", json_object_get(earlier, "system"),
                                  variables_field, json_object_get(earlier, variables_field));
    json_t *own = json_object_get(record, variables_field);
    json_t *more = json_object_get(inherited, variables_field);
    const bool done = (own == NULL || more == NULL || json_object_update_missing(own, more) == 0) &&
                      json_object_update_missing(record, inherited) == 0;
    json_decref(inherited);
    return done ? GM_OK : gm_error_no_memory_for(err, "a model's files");
}

/* Makes the result's chat template with the prompt defaults. A job before version 3 does so only if
   it inherits defaults, and then adds its own too, or its result would have wrong ones. */
static enum gm_status template_make(const struct gm_job *job, const struct gm_model_files *model,
                                    json_t *const earlier[2], struct gm_prompting *out,
                                    struct gm_error *err)
{
    struct gm_bytes original = default_template_text(model);
    struct gm_buf text;
    for (int i = 0; i < 2; i++)
        GM_TRY(defaults_inherit(out->record, &original, earlier[i], err));
    const bool inherits = original.size_bytes < default_template_text(model).size_bytes;
    if (original.size_bytes == 0 || !gm_chat_defaults_exist(out->record) ||
        (!job->traits->records_prompting && !inherits))
        return GM_OK;
    gm_buf_init(&text, SIZE_MAX);
    const enum gm_status status = gm_chat_defaults_wrap(model, original, out->record, &text, err);
    out->template = gm_json_from_bytes(gm_buf_view(&text));
    out->original = gm_json_from_bytes(original);
    gm_buf_fini(&text);
    GM_TRY(status);
    return out->template != NULL && out->original != NULL
               ? GM_OK
               : gm_error_no_memory_for(err, "a model's files");
}

enum gm_status gm_prompting_make(const struct gm_job *job, struct gm_prompting *out,
                                 struct gm_error *err)
{
    json_t *const earlier[] = {gm_prompting_read(job->from), gm_prompting_read(job->base)};
    struct gm_model_files model = {0};
    *out = (struct gm_prompting){.record = prompt_settings_json(job)};
    enum gm_status status =
        out->record != NULL ? GM_OK : gm_error_no_memory_for(err, "a model's files");
    if (status == GM_OK &&
        ((job->traits->records_prompting && gm_chat_defaults_exist(out->record)) ||
         gm_chat_defaults_exist(earlier[0]) || gm_chat_defaults_exist(earlier[1])))
        status = gm_compose_files_open(job, &model, err);
    if (status == GM_OK)
        status = template_make(job, &model, earlier, out, err);
    if (!job->traits->records_prompting && out->template == NULL) {
        json_decref(out->record);
        out->record = NULL;
    }
    gm_model_files_close(&model);
    json_decref(earlier[0]);
    json_decref(earlier[1]);
    return status;
}

bool gm_prompting_is_recorded(const struct gm_job *job)
{
    struct gm_prompting prompting;
    const bool recorded =
        gm_prompting_make(job, &prompting, NULL) == GM_OK && prompting.record != NULL;
    gm_prompting_fini(&prompting);
    return recorded;
}

void gm_prompting_fini(struct gm_prompting *prompting)
{
    json_decref(prompting->record);
    json_decref(prompting->template);
    json_decref(prompting->original);
}
