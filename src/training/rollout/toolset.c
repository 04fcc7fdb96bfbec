#include "training/rollout/toolset.h"

#include "foundations/text/tool_calls.h"
#include "training/data/text/text_record_messages.h"

static enum gm_status schemas_check(const json_t *schemas, struct gm_error *err)
{
    for (size_t i = 0; i < json_array_size(schemas); i++) {
        const json_t *schema = json_array_get(schemas, i), *name = gm_tool_name(schema);
        if (json_string_length(name) == 0)
            return gm_error_set(
                err, GM_INVALID,
                "tool %zu is not of the form {\"type\": \"function\", \"function\": "
                "{\"name\": ..., \"description\": ..., \"parameters\": ...}}",
                i + 1);
        if (gm_tool_find(schemas, name) != schema)
            return gm_error_set(err, GM_INVALID, "two tools have the name \"%.100s\"",
                                json_string_value(name));
    }
    return GM_OK;
}

enum gm_status gm_toolset_open(const struct gm_token_io *speech, struct gm_tool_rules rules,
                               const json_t *variables, struct gm_toolset *out,
                               struct gm_error *err)
{
    *out = (struct gm_toolset){
        .rules = rules, .variables = variables != NULL ? json_deep_copy(variables) : json_object()};
    GM_TRY(schemas_check(rules.schemas, err));
    if (speech->kind != GM_TOKEN_IO_WORDS)
        return gm_error_set(err, GM_UNSUPPORTED, "tools need a model with a tokenizer");
    json_t *schemas = json_deep_copy(rules.schemas);
    if (json_object_set_new(out->variables, "tools", schemas) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    out->rules.schemas = schemas;
    return gm_tool_chat_open(&speech->voice, out->variables, &out->chat, err);
}

void gm_toolset_fini(struct gm_toolset *toolset)
{
    gm_tool_chat_free(toolset->chat);
    json_decref(toolset->variables);
    *toolset = (struct gm_toolset){.chat = NULL};
}

struct gm_record_defaults gm_toolset_record_defaults_apply(const struct gm_toolset *toolset,
                                                           struct gm_record_defaults defaults)
{
    if (gm_toolset_exists(toolset)) {
        defaults.chat = true;
        defaults.variables = toolset->variables;
    }
    return defaults;
}

enum gm_status gm_toolset_variables(const struct gm_toolset *toolset, const json_t *record,
                                    json_t **out, struct gm_error *err)
{
    *out = json_copy(toolset->variables);
    return *out != NULL ? gm_record_variables_get(record, *out, err)
                        : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

enum gm_status gm_toolset_prompt_check(const struct gm_toolset *toolset, const json_t *record,
                                       const json_t *prompt, struct gm_error *err)
{
    json_t *variables;
    if (!json_is_object(json_array_get(prompt, 0)))
        return gm_error_set(err, GM_INVALID,
                            "tools need a prompt that is a text or a conversation");
    const enum gm_status status = gm_toolset_variables(toolset, record, &variables, err);
    const json_t *shown = json_object_get(variables, "tools");
    const bool same = json_equal(shown, toolset->rules.schemas);
    json_decref(variables);
    GM_TRY(status);
    return same ? GM_OK
                : gm_error_set(err, GM_INVALID,
                               "the record lists other tools than those that can be called; leave "
                               "its own out, with \"columns\": {\"tools\": null}");
}
