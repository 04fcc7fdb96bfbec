/* The library's functions for pulling and merging models, and generating with them. */
#include "api/local_options.h"
#include "features/inference/calls.h"
#include "features/train/outdir.h"
#include "features/weights/calls.h"

gradmill_status gradmill_pull(gradmill_context *context, const char *model,
                              gradmill_options options)
{
    return gm_pull_call(context, model, options);
}

const struct gm_option gm_merge_options[] = {
    {"--out", "DIR", "the folder for the merged model; it is created if needed", NULL},
    {"--base", "MODEL",
     "the base model, a folder or the name of a pulled model, instead of the one that the adapter "
     "names",
     NULL},
    GM_HALF_OPTION,
    {"--gguf", NULL, "also write model.gguf for Ollama and llama.cpp; needs the Python package",
     NULL},
    {"--gguf-type", "T", "f32, f16, bf16 or q8_0; by default f32, or bf16 with --half", NULL},
    GM_OVERWRITE_OPTION,
    {NULL, NULL, NULL, NULL},
};

gradmill_status gradmill_merge(gradmill_context *context, const char *adapter,
                               gradmill_options options)
{
    return gm_call_run(context, "merge", gm_merge_options, options, gm_merge_run, (void *)&adapter);
}

gradmill_status gradmill_private_folder(gradmill_context *context, const char *folder,
                                        gradmill_options options)
{
    static const struct gm_option table[] = {
        {"--file", "NAME", "find this file of the result", NULL},
        {"--make", NULL, "make the private folder", NULL},
        {"--tidy", NULL, "remove the private folder if it is empty", NULL},
        {NULL, NULL, NULL, NULL},
    };
    return gm_call_run(context, "private_folder", table, options, gm_outdir_private_run,
                       (void *)&folder);
}

const struct gm_option gm_model_open_options[] = {
    GM_BASE_OPTION,    GM_ADAPTER_OPTION,        GM_WINDOW_OPTION,
    GM_DEVICE_OPTIONS, {NULL, NULL, NULL, NULL},
};

gradmill_status gradmill_model_open(gradmill_context *context, const char *name,
                                    gradmill_options options, gradmill_model **model)
{
    if (model != NULL)
        *model = NULL;
    return gm_call_run(context, "generate", gm_model_open_options, options, gm_model_open_run,
                       &(struct gm_model_opening){name, model, false});
}

void gradmill_model_close(gradmill_model *model)
{
    gm_model_close(model);
}

const struct gm_option gm_generate_options[] = {
    GM_PROMPT_TOKENS_OPTION,
    GM_SAMPLING_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

gradmill_status gradmill_model_generate(gradmill_context *context, gradmill_model *model,
                                        const char *prompt, gradmill_options options)
{
    struct gm_generation_operands operands = {.model = model, .input = prompt};
    return gm_call_run(context, "generate", gm_generate_options, options, gm_generation_run,
                       &operands);
}

const struct gm_option gm_chat_options[] = {
    GM_SAMPLING_OPTIONS,
    GM_CONVERSATION_OPTIONS,
    {"--truncate", NULL, "leave out the oldest turns until the answer fits the window", NULL},
    {NULL, NULL, NULL, NULL},
};

gradmill_status gradmill_model_chat(gradmill_context *context, gradmill_model *model,
                                    const char *messages_json, gradmill_options options)
{
    struct gm_generation_operands operands = {.model = model, .input = messages_json, .chat = true};
    return gm_call_run(context, "chat", gm_chat_options, options, gm_generation_run, &operands);
}

const struct gm_option gm_generate_file_options[] = {
    GM_BATCH_OPTIONS,
    {"--chat", NULL, "a prompt that is a text is the user's message", NULL},
    GM_CONVERSATION_OPTIONS,
    GM_BASE_OPTION,
    GM_ADAPTER_OPTION,
    GM_SAMPLING_OPTIONS,
    GM_WINDOW_OPTION,
    GM_DEVICE_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

gradmill_status gradmill_generate(gradmill_context *context, const char *model,
                                  gradmill_options options)
{
    return gm_call_run(context, "generate", gm_generate_file_options, options, gm_generate_file_run,
                       (void *)model);
}
