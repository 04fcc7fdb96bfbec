/* gradmill_model_open and gradmill_model_close. */
#include "features/inference/model.h"

#include <string.h>

#include "features/device_choice/gpu_choice.h"
#include "features/inference/calls.h"
#include "foundations/base/mem.h"
#include "training/model/job/job_traits.h"
#include "training/trainer/result/result_job.h"
#include "training/trainer/result/result_prompting.h"

/* ---- the settings that the model was trained with ---- */

/* Reads the prompt settings of the job that trained the model. Without such a record, only the
   model's own files decide how it is prompted. */
static enum gm_status training_prompt_settings_read(struct gm_call *call, gradmill_model *model,
                                                    const char *folder, struct gm_error *err)
{
    struct gm_provenance record = {.root = NULL};
    struct gm_error why;
    if (gm_pretrained_has(folder, gm_provenance_file) &&
        gm_provenance_read(folder, &record, &why) != GM_OK)
        gm_call_log(call, GM_LOG_WARN, "the settings of the training are not used: %s", why.text);
    model->defaults = gm_prompting_missing_defaults(folder, record.job);
    model->data = json_incref(json_object_get(record.job, "data"));
    model->trained_plain = json_is_true(json_object_get(record.samples, "plain"));
    gm_provenance_fini(&record);
    return model->defaults != NULL ? GM_OK : gm_error_no_memory(err);
}

const char *gm_model_system_prompt(const gradmill_model *model, const struct gm_args *args)
{
    const char *given = gm_args_value(args, "--system");
    return given != NULL ? given : json_string_value(json_object_get(model->defaults, "system"));
}

enum gm_status gm_model_variables_add(const gradmill_model *model, const struct gm_args *args,
                                      json_t *variables, struct gm_error *err)
{
    json_t *trained = json_deep_copy(json_object_get(model->defaults, "chat_template_kwargs"));
    if (gm_args_has(args, "--tools"))
        (void)json_object_del(trained, "tools");
    const bool added = json_object_update_missing(variables, trained) == 0;
    json_decref(trained);
    return added ? GM_OK : gm_error_no_memory(err);
}

void gm_model_chat_warn(gradmill_model *model, struct gm_call *call)
{
    if (model->trained_plain)
        gm_call_log(call, GM_LOG_WARN,
                    "the model was trained on plain prompts, and a chat puts its template around "
                    "them; give the prompt without --chat");
    model->trained_plain = false;
}

/* ---- opening ---- */

static enum gm_status tokenizer_and_template_open(gradmill_model *model, const char *name,
                                                  struct gm_error *err)
{
    const struct gm_pretrained *source = &model->writer.source;
    GM_TRY(gm_token_io_open(source->folder, source->adapted != NULL ? name : NULL,
                            model->writer.model->vocab, &model->speech, err));
    /* A missing or broken chat template is not an error, since plain prompts still work. */
    struct gm_chat_template *template;
    const enum gm_status status =
        gm_chat_template_open(&model->speech.voice, &template, &model->no_template);
    model->no_template.status = status;
    if (status == GM_OK)
        model->template = template;
    else if (status == GM_NOT_FOUND)
        (void)gm_error_set(&model->no_template, GM_UNSUPPORTED,
                           "--chat: the model has no chat template; use --prompt alone to "
                           "continue a text");
    return GM_OK;
}

struct loading {
    struct gm_call *call;
    const char *name;
    uint64_t window;
    bool apart;
    struct gm_writer *writer;
};

static enum gm_status text_generator_open(const struct loading *loading, struct gm_device *device,
                                          struct gm_error *err)
{
    return (loading->apart ? gm_writer_open_apart : gm_writer_open_until)(
        loading->name, gm_args_value(&loading->call->args, "--base"), (uint32_t)loading->window,
        device, loading->call->cancelled, loading->writer, err);
}

static enum gm_status model_load_on_gpu(void *ctx, struct gm_devices *one, struct gm_error *err)
{
    return text_generator_open(ctx, one->devices[0], err);
}

/* Decides whether an adapter stays unmerged. Merging changes the rounding, so the choice never
   depends on the device, and models from older job versions stay merged to keep their output. */
static enum gm_status adapter_unmerged_choose(const struct gm_args *args, const char *name,
                                              bool *apart, struct gm_error *err)
{
    const char *mode = gm_args_value(args, "--adapter");
    if (strcmp(mode, "auto") == 0)
        *apart = gm_job_traits_get(gm_prompting_job_version(name))->keeps_adapter_unmerged;
    else if (strcmp(mode, "merged") == 0 || strcmp(mode, "unmerged") == 0)
        *apart = strcmp(mode, "unmerged") == 0;
    else
        return gm_error_set(err, GM_USAGE, "--adapter: \"%s\": expected merged, unmerged or auto",
                            mode);
    return GM_OK;
}

static enum gm_status model_load(struct gm_call *call, const struct gm_model_opening *opening,
                                 const char *name, gradmill_model *model, struct gm_error *err)
{
    const struct gm_args *args = &call->args;
    struct gm_writer *writer = &model->writer;
    struct loading loading = {
        .call = call, .name = name, .apart = opening->apart, .writer = writer};
    struct gm_devices gpu = {.count = 0};
    GM_TRY(gm_args_u64(args, "--window", 0, UINT32_MAX, &loading.window, err));
    if (!opening->apart)
        GM_TRY(adapter_unmerged_choose(args, name, &loading.apart, err));
    GM_TRY(
        gm_gpu_choose(args, gm_call_device_notices(call), model_load_on_gpu, &loading, &gpu, err));
    if (gpu.count > 0) {
        model->device = gpu.devices[0];
    } else {
        GM_TRY(gm_device_from_args(args, gm_call_device_notes(call), &model->device, err));
        GM_TRY(text_generator_open(&loading, model->device, err));
    }
    gm_call_warn(call, &writer->source.warnings);
    GM_TRY(tokenizer_and_template_open(model, name, err));
    GM_TRY(training_prompt_settings_read(call, model, name, err));
    const struct gm_model *adapted = writer->source.adapted;
    const char *mode = writer->model == adapted ? "unmerged" : "merged";
    return gm_call_result(call,
                          json_pack("{s:I, s:I, s:b, s:s*}", "window", (json_int_t)writer->window,
                                    "vocab", (json_int_t)writer->model->vocab, "chat",
                                    model->template != NULL, "adapter",
                                    adapted != NULL ? mode : NULL),
                          err);
}

enum gm_status gm_model_open_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    const struct gm_model_opening *opening = ctx;
    if (opening->name == NULL || opening->out == NULL)
        return gm_error_set(err, GM_USAGE, "opening a model needs its name, and a place for it");
    gradmill_model *model = gm_mem_new(1, sizeof *model);
    if (model == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    char *folder = gm_result_locate(opening->name);
    const enum gm_status status =
        folder != NULL ? model_load(call, opening, folder, model, err) : gm_error_no_memory(err);
    gm_mem_free(folder);
    if (status == GM_OK)
        *opening->out = model;
    else
        gm_model_close(model);
    return status;
}

enum gm_status gm_model_open_unmerged(struct gm_call *call, const char *name, gradmill_model **out,
                                      struct gm_error *err)
{
    return gm_model_open_run(call, &(struct gm_model_opening){name, out, true}, err);
}

void gm_model_close(gradmill_model *model)
{
    if (model == NULL)
        return;
    json_decref(model->defaults);
    json_decref(model->data);
    gm_chat_template_free(model->template);
    gm_token_io_close(&model->speech);
    if (model->writer.model != NULL)
        gm_writer_close(&model->writer);
    if (model->device != NULL)
        model->device->ops->close(model->device);
    gm_mem_free(model);
}
