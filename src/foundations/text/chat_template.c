#include "foundations/text/chat_template.h"

#include "foundations/base/mem.h"
#include "foundations/base/os/memory.h"
#include "foundations/text/chat_defaults.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/chat_mask.h"
#include "foundations/text/jinja/jinja.h"

struct gm_chat_template {
    const struct gm_model_files *model;
    struct gm_jinja *plain, *tool_use; /* `tool_use` is parsed once a conversation has tools. */
    /* These properties of the template are found by rendering small probe conversations. */
    bool takes_strings, takes_parts, writes_reasoning;
    uint32_t turn_end;
    struct gm_buf end_mark, last_mark;
    /* These fields belong to the conversation being rendered. */
    const struct gm_jinja *jinja;
    json_t *variables;
    struct gm_buf text, generations;
};

/* ---- rendering ---- */

static enum gm_status source_parse(const json_t *source, struct gm_jinja **out,
                                   struct gm_error *err)
{
    const enum gm_status status = gm_jinja_parse(gm_json_bytes(source), out, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "the chat template");
}

/* Chooses the template and sets the variables for what is rendered next. */
static enum gm_status render_begin(struct gm_chat_template *template, json_t *variables,
                                   struct gm_error *err)
{
    const json_t *tool_use = json_object_get(template->model->templates, "tool_use");
    const bool with_tools = tool_use != NULL && gm_json_field(variables, "tools") != NULL;
    if (with_tools && template->tool_use == NULL)
        GM_TRY(source_parse(tool_use, &template->tool_use, err));
    template->jinja = with_tools ? template->tool_use : template->plain;
    json_decref(template->variables);
    template->variables = json_pack("{s:n,s:n}", "tools", "documents");
    if (json_object_update(template->variables, template->model->special_tokens) != 0 ||
        (variables != NULL && json_object_update(template->variables, variables) != 0))
        return gm_error_no_memory(err);
    return GM_OK;
}

static enum gm_status render_to(struct gm_chat_template *template, json_t *messages, bool asks,
                                const struct gm_jinja_output *out, struct gm_error *err)
{
    if (json_object_set(template->variables, "messages", messages) != 0 ||
        json_object_set_new(template->variables, "add_generation_prompt", json_boolean(asks)) != 0)
        return gm_error_no_memory(err);
    out->text->size_bytes = 0;
    out->text->status = GM_OK;
    const enum gm_status status = gm_jinja_render(template->jinja, template->variables, out, err);
    if (status == GM_OK)
        return GM_OK;
    out->text->size_bytes = 0;
    return gm_error_at(err, status, "the chat template");
}

static enum gm_status render(void *template, json_t *messages, bool asks, struct gm_buf *text,
                             struct gm_error *err)
{
    return render_to(template, messages, asks, &(struct gm_jinja_output){.text = text}, err);
}

/* ---- probing the template's behaviour ---- */

static const char question[] = "Probe question", answer[] = "Probe answer",
                  reasoning[] = "Probe reasoning";

/* Returns the text after `phrase` in the last rendering. Its `data` is NULL if the phrase is
   absent. */
static struct gm_bytes rendered_text_after(const struct gm_chat_template *template,
                                           const char *phrase)
{
    const struct gm_bytes text = gm_buf_view(&template->text);
    const uint8_t *found = text.size_bytes == 0
                               ? NULL
                               : gm_mem_find(text.data, text.size_bytes, phrase, strlen(phrase));
    if (found == NULL)
        return (struct gm_bytes){0};
    found += strlen(phrase);
    return (struct gm_bytes){found, text.size_bytes - (size_t)(found - text.data)};
}

static json_t *content_make(const char *text, bool parts)
{
    return parts ? json_pack("[{s:s,s:s}]", "type", "text", "text", text) : json_string(text);
}

enum probe { PROBE_PARTS = 1, PROBE_REASONING = 2, PROBE_FOLLOWED = 4 };

/* Renders a test question and answer. *written is set if both appear as plain text, and not as a
   printed Python list. */
static enum gm_status probe_render(struct gm_chat_template *template, int kind, bool *written,
                                   struct gm_error *err)
{
    const bool parts = (kind & PROBE_PARTS) != 0;
    const char *thought = (kind & PROBE_REASONING) != 0 ? reasoning : NULL;
    json_t *messages =
        json_pack("[{s:s,s:o},{s:s,s:o,s:s*,s:s*}]", "role", "user", "content",
                  content_make(question, parts), "role", "assistant", "content",
                  content_make(answer, parts), "reasoning_content", thought, "thinking", thought);
    if ((kind & PROBE_FOLLOWED) != 0 &&
        json_array_append(messages, json_array_get(messages, 0)) != 0) {
        json_decref(messages);
        return gm_error_no_memory(err);
    }
    const enum gm_status status = render(template, messages, false, &template->text, NULL);
    json_decref(messages);
    const struct gm_bytes a = rendered_text_after(template, question),
                          b = rendered_text_after(template, answer);
    *written = a.data != NULL && b.data != NULL &&
               (a.size_bytes == 0 || (a.data[0] != '\'' && a.data[0] != '"')) &&
               (b.size_bytes == 0 || (b.data[0] != '\'' && b.data[0] != '"'));
    return status == GM_NO_MEMORY ? gm_error_no_memory(err) : GM_OK;
}

static bool is_added_token(const struct gm_tokenizer *tokenizer, uint32_t id)
{
    const struct gm_bytes text = gm_tokenizer_token_text(tokenizer, id);
    char name[64] = "";
    if (text.size_bytes > 0 && text.size_bytes < sizeof name && text.data[0] == '<')
        memcpy(name, text.data, text.size_bytes);
    return gm_tokenizer_is_special(tokenizer, id) ||
           (name[0] != '\0' && gm_tokenizer_added_token_find(tokenizer, name) == id);
}

/* Finds the end-of-turn marker: the first special token after the probe's answer, and the first
   word there. The two differ if the template was made for another tokenizer. */
static enum gm_status end_of_turn_marker_find(struct gm_chat_template *template, int kind,
                                              uint32_t *token, struct gm_buf *mark,
                                              struct gm_error *err)
{
    const struct gm_tokenizer *tokenizer = template->model->tokenizer;
    struct gm_buf ids;
    bool written;
    *token = GM_TOKEN_NONE;
    GM_TRY(probe_render(template, kind, &written, err));
    const struct gm_bytes closing = rendered_text_after(template, answer);
    if (closing.size_bytes == 0)
        return GM_OK;
    gm_buf_init(&ids, SIZE_MAX);
    const enum gm_status status = gm_tokenizer_encode(tokenizer, closing, false, &ids, err);
    for (size_t at = ids.size_bytes; at > 0 && status == GM_OK; at -= sizeof(uint32_t)) {
        const uint32_t id = gm_load_u32(ids.data + at - sizeof id);
        *token = is_added_token(tokenizer, id) ? id : *token;
    }
    gm_buf_fini(&ids);
    GM_TRY(status);
    size_t begin = 0, end;
    while (begin < closing.size_bytes && closing.data[begin] <= ' ')
        begin++;
    for (end = begin; end < closing.size_bytes && closing.data[end] > ' ';) {
        const uint8_t byte = closing.data[end++];
        if (byte == '>' || byte == ']')
            break;
    }
    if (end > begin)
        gm_buf_append(mark, closing.data + begin, end - begin);
    return mark->status == GM_OK ? GM_OK : gm_error_no_memory(err);
}

static enum gm_status template_probe(struct gm_chat_template *template, struct gm_error *err)
{
    bool written;
    uint32_t token;
    GM_TRY(render_begin(template, NULL, err));
    GM_TRY(probe_render(template, PROBE_PARTS, &template->takes_parts, err));
    GM_TRY(probe_render(template, 0, &template->takes_strings, err));
    const int kind = gm_chat_template_needs_parts(template) ? PROBE_PARTS : 0;
    GM_TRY(probe_render(template, kind | PROBE_REASONING, &written, err));
    template->writes_reasoning = written &&rendered_text_after(template, reasoning).data != NULL;
    GM_TRY(
        end_of_turn_marker_find(template, kind | PROBE_FOLLOWED, &token, &template->end_mark, err));
    return end_of_turn_marker_find(template, kind, &template->turn_end, &template->last_mark, err);
}

enum gm_status gm_chat_template_open(const struct gm_model_files *model,
                                     struct gm_chat_template **out, struct gm_error *err)
{
    const json_t *source = json_object_get(model->templates, "default");
    *out = NULL;
    if (source == NULL)
        return gm_error_set(err, GM_NOT_FOUND, "the model has no chat template");
    struct gm_chat_template *template = gm_mem_new(1, sizeof *template);
    if (template == NULL)
        return gm_error_no_memory(err);
    *template = (struct gm_chat_template){.model = model, .turn_end = GM_TOKEN_NONE};
    gm_buf_init(&template->end_mark, UINT32_MAX);
    gm_buf_init(&template->last_mark, UINT32_MAX);
    gm_buf_init(&template->text, UINT32_MAX);
    gm_buf_init(&template->generations, SIZE_MAX);
    enum gm_status status = source_parse(source, &template->plain, err);
    if (status == GM_OK)
        status = template_probe(template, err);
    if (status == GM_OK)
        *out = template;
    else
        gm_chat_template_free(template);
    return status;
}

void gm_chat_template_free(struct gm_chat_template *template)
{
    if (template == NULL)
        return;
    gm_jinja_free(template->plain);
    gm_jinja_free(template->tool_use);
    json_decref(template->variables);
    gm_buf_fini(&template->end_mark);
    gm_buf_fini(&template->last_mark);
    gm_buf_fini(&template->text);
    gm_buf_fini(&template->generations);
    gm_mem_free(template);
}

uint32_t gm_chat_template_turn_end(const struct gm_chat_template *template)
{
    return template->turn_end;
}

bool gm_chat_template_needs_parts(const struct gm_chat_template *template)
{
    return template->takes_parts && !template->takes_strings;
}

bool gm_chat_template_mentions(const struct gm_chat_template *template, const char *name)
{
    const char *key;
    const json_t *source;
    json_object_foreach(template->model->templates, key, source)
    {
        /* Skip any prepended defaults, whose words say nothing about what the template supports. */
        if (strstr(gm_chat_defaults_preamble_skip(json_string_value(source)), name) != NULL)
            return true;
    }
    return false;
}

/* ---- messages in the form that the template takes ---- */

static json_t *parts_join(const json_t *parts)
{
    struct gm_buf text;
    const json_t *part;
    size_t i;
    gm_buf_init(&text, UINT32_MAX);
    json_array_foreach(parts, i, part)
    {
        const struct gm_bytes each = gm_json_bytes(json_object_get(part, "text"));
        gm_buf_append(&text, each.data, each.size_bytes);
    }
    json_t *joined = text.status == GM_OK ? gm_json_from_bytes(gm_buf_view(&text)) : NULL;
    gm_buf_fini(&text);
    return joined;
}

static enum gm_status contents_adapt(const struct gm_chat_template *template, json_t *messages,
                                     struct gm_error *err)
{
    json_t *message;
    size_t i;
    int failed = 0;
    json_array_foreach(messages, i, message)
    {
        json_t *content = json_object_get(message, "content");
        /* Templates that accept lists of parts often do so only for user and assistant messages. */
        const bool speaks = gm_json_has_role(message, "user") ||
                            gm_json_has_role(message, "assistant") || !template->takes_strings;
        if (json_is_array(content) && !(template->takes_parts && speaks))
            failed |= json_object_set_new(message, "content", parts_join(content));
        else if (json_is_string(content) && gm_chat_template_needs_parts(template))
            failed |= json_object_set_new(
                message, "content", json_pack("[{s:s,s:O}]", "type", "text", "text", content));
    }
    return failed == 0 ? GM_OK : gm_error_no_memory(err);
}

/* Alternative encodings of tool calls. Some templates, such as DeepSeek's, accept calls only in the
   form of OpenAI's API. */
enum call_form { CALLS_NULL_CONTENT = 1, CALLS_STRING_ARGUMENTS = 2, CALL_FORM_COUNT = 4 };

static int call_arguments_stringify(json_t *call)
{
    json_t *function = json_object_get(call, "function");
    const json_t *arguments = json_object_get(function, "arguments");
    return json_is_object(arguments)
               ? json_object_set_new(function, "arguments", gm_json_to_string(arguments))
               : 0;
}

/* Returns a copy of the messages with their tool calls in this `form`, or NULL without memory. */
static json_t *tool_calls_reformat(const json_t *messages, int form)
{
    json_t *copy = json_deep_copy(messages), *message, *call;
    size_t i, k;
    int failed = 0;
    json_array_foreach(copy, i, message)
    {
        const json_t *calls = json_object_get(message, "tool_calls");
        if (calls != NULL && (form & CALLS_NULL_CONTENT) != 0 &&
            !gm_json_is_filled(json_object_get(message, "content")))
            failed |= json_object_set_new(message, "content", json_null());
        json_array_foreach(calls, k, call)
        {
            failed |= (form & CALLS_STRING_ARGUMENTS) != 0 ? call_arguments_stringify(call) : 0;
        }
    }
    if (failed == 0)
        return copy;
    json_decref(copy);
    return NULL;
}

static bool any_message_has_field(const json_t *messages, const char *key)
{
    const json_t *message;
    size_t i;
    json_array_foreach(messages, i, message)
    {
        if (gm_json_is_filled(json_object_get(message, key)))
            return true;
    }
    return false;
}

/* ---- conversations ---- */

static bool wants_mask(const struct gm_conversation *conversation)
{
    return conversation->learned != NULL && !conversation->only_built_in_mask;
}

/* Renders the built-in format into `out`, and returns whether it matches the Jinja template's text.
   Some releases of Llama 3's template always add the generation prompt, which is ignored here. */
static bool built_in_format_matches(const struct gm_chat_template *template,
                                    const struct gm_chat_message *messages, size_t count,
                                    struct gm_text_sample *out)
{
    const struct gm_chat_format *format = template->model->chat;
    /* The Jinja template refused the conversation, as Mistral's does for an empty answer. */
    if (template->text.size_bytes == 0)
        return gm_chat_write(format, messages, count, false, out, NULL) == GM_OK;
    for (int asks = 0; asks < 2; asks++) {
        gm_text_sample_clear(out);
        if (gm_chat_write(format, messages, count, asks, out, NULL) != GM_OK ||
            out->text.status != GM_OK)
            return false;
        if (!gm_bytes_equal(gm_buf_view(&out->text), gm_buf_view(&template->text)))
            continue;
        if (asks == 0)
            return true;
        gm_text_sample_clear(out);
        return gm_chat_write(format, messages, count, false, out, NULL) == GM_OK;
    }
    return false;
}

/* Uses the built-in format's sample if it has the same text as the Jinja template's. That is fast,
   and identical at federated sites and in all releases. *done says whether `out` has the sample. */
static enum gm_status built_in_format_write(const struct gm_chat_template *template,
                                            const struct gm_conversation *conversation,
                                            struct gm_text_sample *out, bool *done,
                                            struct gm_error *err)
{
    const json_t *list = conversation->messages;
    const size_t count = json_array_size(list);
    *done = template->model->chat != NULL && conversation->learned != NULL &&
            json_object_size(conversation->variables) == 0 &&
            !any_message_has_field(list, "tool_calls") &&
            !any_message_has_field(list, "reasoning_content");
    if (!*done)
        return GM_OK;
    struct gm_chat_message *messages = gm_mem_new(count, sizeof *messages);
    if (messages == NULL)
        return gm_error_no_memory(err);
    for (size_t i = 0; i < count && *done; i++) {
        const json_t *each = json_array_get(list, i);
        messages[i].text = gm_json_bytes(json_object_get(each, "content"));
        messages[i].learned = conversation->learned[i] != 0;
        *done = gm_role_find(json_string_value(json_object_get(each, "role")), &messages[i].role);
    }
    *done = *done && built_in_format_matches(template, messages, count, out);
    gm_mem_free(messages);
    if (out->text.status != GM_OK)
        return gm_error_no_memory(err);
    if (!*done)
        gm_text_sample_clear(out);
    return GM_OK;
}

/* Renders all messages into template->text, and checks that nothing of them is lost. */
static enum gm_status conversation_render_checked(struct gm_chat_template *template,
                                                  struct gm_conversation *conversation,
                                                  struct gm_text_sample *out, bool *done,
                                                  struct gm_error *err)
{
    struct gm_chat_check check = {.messages = conversation->messages,
                                  .variables = template->variables,
                                  .reads = json_object(),
                                  .writes_reasoning = template->writes_reasoning};
    const struct gm_jinja_output output = {&template->text,
                                           wants_mask(conversation) ? &template->generations : NULL,
                                           gm_chat_check_on_read, &check, false};
    template->generations.size_bytes = 0;
    enum gm_status status = check.reads == NULL
                                ? gm_error_no_memory(err)
                                : render_to(template, conversation->messages, false, &output, err);
    if (status == GM_OK || status == GM_INVALID) {
        const enum gm_status built = built_in_format_write(template, conversation, out, done, err);
        status = built != GM_OK || *done ? built : status;
    }
    if (status == GM_OK) {
        status =
            gm_chat_check_text(&check, gm_buf_view(&template->text), &conversation->losses, err);
        status = *done && status == GM_UNSUPPORTED ? GM_OK : status;
    }
    if (status == GM_OK && conversation->unread != NULL)
        status = gm_chat_check_unread_keys_count(&check, conversation->unread, err);
    json_decref(check.reads);
    return status;
}

/* Retries a failed rendering with other encodings of the tool calls. If none works, it returns
   `status` and leaves `err` unchanged. */
static enum gm_status tool_call_forms_retry(struct gm_chat_template *template,
                                            struct gm_conversation *conversation,
                                            enum gm_status status, struct gm_text_sample *out,
                                            struct gm_error *err)
{
    json_t *given = conversation->messages;
    bool done = false;
    for (int form = 1; form < CALL_FORM_COUNT && status != GM_OK; form++) {
        json_t *adapted = conversation->messages = tool_calls_reformat(given, form);
        const enum gm_status tried =
            adapted == NULL ? GM_NO_MEMORY
                            : conversation_render_checked(template, conversation, out, &done, NULL);
        conversation->messages = given;
        const bool taken = tried == GM_OK && json_array_clear(given) == 0 &&
                           json_array_extend(given, adapted) == 0;
        json_decref(adapted);
        if (tried == GM_NO_MEMORY || (tried == GM_OK && !taken))
            return gm_error_no_memory(err);
        status = taken ? GM_OK : status;
    }
    return status;
}

enum gm_status gm_chat_template_write(struct gm_chat_template *template,
                                      struct gm_conversation *conversation,
                                      struct gm_text_sample *out, struct gm_error *err)
{
    bool done = false;
    gm_text_sample_clear(out);
    GM_TRY(render_begin(template, conversation->variables, err));
    GM_TRY(contents_adapt(template, conversation->messages, err));
    enum gm_status status = conversation_render_checked(template, conversation, out, &done, err);
    if ((status == GM_INVALID || status == GM_UNSUPPORTED) &&
        any_message_has_field(conversation->messages, "tool_calls"))
        status = tool_call_forms_retry(template, conversation, status, out, err);
    if (status != GM_OK || done)
        return status;
    const struct gm_chat_rendering rendering = {
        .messages = conversation->messages,
        .learned = conversation->learned,
        .text = gm_buf_view(&template->text),
        .end_mark = gm_buf_view(&template->end_mark),
        .last_mark = gm_buf_view(&template->last_mark),
        .generations = gm_jinja_has_generation(template->jinja) ? &template->generations : NULL,
        .render = render,
        .ctx = template,
        .opening_lost = &conversation->losses.opening};
    if (wants_mask(conversation))
        return gm_chat_mask(&rendering, out, err);
    gm_text_sample_add(out, rendering.text, false);
    return GM_OK;
}

enum gm_status gm_chat_template_prompt_text(struct gm_chat_template *template,
                                            struct gm_conversation *conversation, size_t count,
                                            struct gm_bytes *text, struct gm_error *err)
{
    GM_TRY(render_begin(template, conversation->variables, err));
    GM_TRY(contents_adapt(template, conversation->messages, err));
    json_t *messages = json_array();
    int failed = 0;
    for (size_t i = 0; i < count; i++)
        failed |= json_array_append(messages, json_array_get(conversation->messages, i));
    const enum gm_status status = failed != 0
                                      ? gm_error_no_memory(err)
                                      : render(template, messages, true, &template->text, err);
    json_decref(messages);
    *text = gm_buf_view(&template->text);
    return status;
}

enum gm_status gm_chat_template_text(struct gm_chat_template *template,
                                     struct gm_conversation *conversation, struct gm_bytes *text,
                                     struct gm_error *err)
{
    GM_TRY(render_begin(template, conversation->variables, err));
    GM_TRY(contents_adapt(template, conversation->messages, err));
    GM_TRY(render(template, conversation->messages, false, &template->text, err));
    *text = gm_buf_view(&template->text);
    return GM_OK;
}

enum gm_status gm_chat_template_prompt(struct gm_chat_template *template,
                                       struct gm_conversation *conversation, size_t count,
                                       struct gm_buf *ids, struct gm_error *err)
{
    struct gm_bytes text;
    GM_TRY(gm_chat_template_prompt_text(template, conversation, count, &text, err));
    return gm_tokenizer_encode(template->model->tokenizer, text, true, ids, err);
}
