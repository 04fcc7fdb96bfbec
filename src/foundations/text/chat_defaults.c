#include "foundations/text/chat_defaults.h"

#include <stdio.h>

#include "foundations/base/text_view.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/jinja/jinja.h"

/* This line ends the prepended defaults. No string literal in them can imitate it, since literals
   escape their line feeds. */
static const char last_line[] =
    "{#- The model was trained with the defaults above. Its original template: #}\n";

/* ---- literals ---- */

/* Appends a Jinja string literal, using only escapes that all chat template interpreters know. */
static void string_put(struct gm_buf *out, struct gm_bytes text)
{
    gm_buf_text_append(out, "'");
    for (size_t i = 0; i < text.size_bytes; i++) {
        const uint8_t byte = text.data[i];
        if (byte == '\n' || byte == '\r') {
            gm_buf_text_append(out, byte == '\n' ? "\\n" : "\\r");
            continue;
        }
        gm_buf_append(out, "\\", byte == '\'' || byte == '\\');
        gm_buf_append(out, &byte, 1);
    }
    gm_buf_text_append(out, "'");
}

static void value_put(struct gm_buf *out, json_t *value)
{
    const char *key;
    json_t *item;
    size_t i = 0;
    char word[32] = "";
    if (json_is_string(value)) {
        string_put(out, gm_json_bytes(value));
    } else if (json_is_array(value)) {
        gm_buf_text_append(out, "[");
        json_array_foreach(value, i, item)
        {
            gm_buf_text_append(out, i > 0 ? ", " : "");
            value_put(out, item);
        }
        gm_buf_text_append(out, "]");
    } else if (json_is_object(value)) {
        gm_buf_text_append(out, "{ "); /* The spaces keep two braces from looking like a tag. */
        json_object_foreach(value, key, item)
        {
            gm_buf_text_append(out, i++ > 0 ? ", " : "");
            string_put(out, (struct gm_bytes){(const uint8_t *)key, strlen(key)});
            gm_buf_text_append(out, ": ");
            value_put(out, item);
        }
        gm_buf_text_append(out, " }");
    } else {
        (void)json_dumpb(value, word, sizeof word - 1, JSON_ENCODE_ANY);
        gm_buf_text_append(out, json_is_null(value) ? "none" : word);
    }
}

/* ---- the preamble that sets the defaults ---- */

/* Returns whether `name` is a valid Jinja variable name. A template cannot read any other name, so
   skipping such a default loses nothing. */
static bool is_variable(const char *name)
{
    static const char letters[] = "0123456789_abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    static const char *const reserved[] = {"true", "false", "none", "True", "False", "None", "and",
                                           "or",   "not",   "in",   "is",   "if",    "else"};
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++) {
        if (strcmp(name, reserved[i]) == 0)
            return false;
    }
    return name[0] > '9' && name[strspn(name, letters)] == '\0';
}

/* Appends Jinja that sets a variable if it is undefined or none. Training treats a null in a record
   as missing too, and transformers passes null for absent tools. */
static void variable_put(struct gm_buf *out, const char *name, json_t *value)
{
    const char *const words[] = {
        "{%- if ", name, " is not defined or ", name, " is none %}\n    {%- set ", name, " = "};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        gm_buf_text_append(out, words[i]);
    value_put(out, value);
    gm_buf_text_append(out, " %}\n{%- endif %}\n");
}

static void default_system_put(struct gm_buf *out, json_t *text, bool parts)
{
    gm_buf_text_append(
        out, "{%- if not messages or messages[0]['role'] not in ['system', 'developer'] %}\n"
             "    {%- set messages = [{ 'role': 'system', 'content': ");
    gm_buf_text_append(out, parts ? "[{ 'type': 'text', 'text': " : "");
    value_put(out, text);
    gm_buf_text_append(out, parts ? " }]" : "");
    gm_buf_text_append(out, " }] + messages %}\n{%- endif %}\n");
}

/* Appends the lines that set all defaults. Jinja's trim_blocks drops their last line feed, so the
   original template starts a line, as it did in its own file, and keeps its white space. */
static void preamble_put(struct gm_buf *out, const json_t *defaults, bool parts)
{
    const char *name;
    json_t *value, *system = json_object_get(defaults, "system");
    json_object_foreach(json_object_get(defaults, "chat_template_kwargs"), name, value)
    {
        if (is_variable(name))
            variable_put(out, name, value);
    }
    if (json_is_string(system))
        default_system_put(out, system, parts);
    gm_buf_text_append(out, last_line);
}

bool gm_chat_defaults_exist(const json_t *defaults)
{
    return json_is_string(json_object_get(defaults, "system")) ||
           json_object_size(json_object_get(defaults, "chat_template_kwargs")) > 0;
}

const char *gm_chat_defaults_preamble_skip(const char *source)
{
    for (const char *line; (line = strstr(source, last_line)) != NULL;)
        source = line + strlen(last_line);
    return source;
}

struct gm_bytes gm_chat_defaults_strip(struct gm_bytes source, const json_t *defaults)
{
    size_t skipped = 0;
    for (int parts = 0; parts < 2 && skipped == 0; parts++) {
        struct gm_buf preamble;
        gm_buf_init(&preamble, source.size_bytes);
        preamble_put(&preamble, defaults, parts);
        if (preamble.status == GM_OK &&
            memcmp(preamble.data, source.data, preamble.size_bytes) == 0)
            skipped = preamble.size_bytes;
        gm_buf_fini(&preamble);
    }
    return (struct gm_bytes){source.data + skipped, source.size_bytes - skipped};
}

/* Appends a template as one branch of an `if`, without its final line feed. Jinja drops that at the
   end of a file, but not at the end of a branch. */
static void if_branch_put(struct gm_buf *out, const char *tag, struct gm_bytes source)
{
    const bool fed = source.size_bytes > 0 && source.data[source.size_bytes - 1] == '\n';
    gm_buf_text_append(out, tag);
    gm_buf_append(out, source.data, source.size_bytes - fed);
}

enum gm_status gm_chat_defaults_wrap(const struct gm_model_files *model, struct gm_bytes original,
                                     const json_t *defaults, struct gm_buf *out,
                                     struct gm_error *err)
{
    const json_t *tool_use = json_object_get(model->templates, "tool_use");
    struct gm_chat_template *template;
    struct gm_jinja *parsed;
    /* Tolerate a template that cannot be rendered here, since a job on plain texts only passes it
       on to other programs. */
    const bool renders = gm_chat_template_open(model, &template, NULL) == GM_OK;
    preamble_put(out, defaults, renders && gm_chat_template_needs_parts(template));
    gm_chat_template_free(template);
    if (tool_use == NULL) {
        gm_buf_append(out, original.data, original.size_bytes);
    } else {
        if_branch_put(out, "{% if tools %}\n", gm_json_bytes(tool_use));
        if_branch_put(out, "{% else %}\n", original);
        gm_buf_text_append(out, "{% endif %}");
    }
    if (out->status != GM_OK)
        return gm_error_set(err, out->status, "not enough memory for the chat template");
    if (!renders)
        return GM_OK;
    const enum gm_status status = gm_jinja_parse(gm_buf_view(out), &parsed, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "the chat template with the job's system prompt");
    gm_jinja_free(parsed);
    return GM_OK;
}
