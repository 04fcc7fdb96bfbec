#include "foundations/text/modelfile.h"

#include <stdio.h>

#include "foundations/base/os/memory.h"
#include "foundations/base/text_view.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/unicode.h"

static const char no_penalty[] = "PARAMETER repeat_penalty 1\n";
static const char system_mark[] = "GradmillProbeSystem";
static const char *const roles[] = {"user", "assistant"};
static const char *const marks[] = {"GradmillProbeQuestion", "GradmillProbeAnswer"};

/* The fixed texts that a chat template writes around the messages. Some templates put the system
   prompt before the last question, so the last question has pieces of its own. */
enum piece {
    BEFORE_ONLY, /* before the question, in a conversation that has only one */
    BEFORE_FIRST,
    BEFORE_LATER,
    BEFORE_LAST,
    BEFORE_ANSWER,
    AFTER_LAST, /* the generation prompt */
    PIECE_COUNT
};

/* The template's fixed texts. `pieces` point into `one` and `three`, the renderings of
   conversations with one and three questions. */
struct layout {
    struct gm_buf one, three;
    struct gm_bytes pieces[PIECE_COUNT];
};

/* Splits `rest` at the first `mark`. Without one, `before` gets all of it. */
static bool split_at_mark(struct gm_bytes *rest, const char *mark, struct gm_bytes *before)
{
    const uint8_t *at =
        rest->size_bytes > 0 ? gm_mem_find(rest->data, rest->size_bytes, mark, strlen(mark)) : NULL;
    *before = *rest;
    if (at == NULL)
        return false;
    before->size_bytes = (size_t)(at - rest->data);
    rest->data = at + strlen(mark);
    rest->size_bytes -= before->size_bytes + strlen(mark);
    return true;
}

/* Removes `prefix` if the text begins with it. */
static bool prefix_skip(struct gm_bytes *text, struct gm_bytes prefix)
{
    if (text->size_bytes < prefix.size_bytes ||
        !gm_bytes_equal((struct gm_bytes){text->data, prefix.size_bytes}, prefix))
        return false;
    *text = (struct gm_bytes){text->data + prefix.size_bytes, text->size_bytes - prefix.size_bytes};
    return true;
}

/* ---- finding the layout ---- */

static bool probe_render(struct gm_chat_template *template, bool system, int questions,
                         struct gm_buf *out)
{
    struct gm_conversation conversation = {.messages = json_array()};
    struct gm_bytes text;
    int failed = 0;
    for (int i = system ? -1 : 0; i < 2 * questions - 1; i++)
        failed |= json_array_append_new(
            conversation.messages, json_pack("{s:s, s:s}", "role", i < 0 ? "system" : roles[i % 2],
                                             "content", i < 0 ? system_mark : marks[i % 2]));
    const bool rendered =
        failed == 0 &&
        gm_chat_template_prompt_text(template, &conversation,
                                     json_array_size(conversation.messages), &text, NULL) == GM_OK;
    if (rendered)
        gm_buf_append(out, text.data, text.size_bytes);
    json_decref(conversation.messages);
    return rendered && out->size_bytes > 0;
}

static enum piece piece_before_message(int message, int questions)
{
    const bool last = message == 2 * questions - 2;
    if (message % 2 == 1)
        return BEFORE_ANSWER;
    if (message == 0)
        return last ? BEFORE_ONLY : BEFORE_FIRST;
    return last ? BEFORE_LAST : BEFORE_LATER;
}

static bool layout_pieces_split(struct layout *layout, struct gm_bytes text, int questions)
{
    for (int i = 0; i < 2 * questions - 1; i++) {
        if (!split_at_mark(&text, marks[i % 2],
                           &layout->pieces[piece_before_message(i, questions)]))
            return false;
    }
    layout->pieces[AFTER_LAST] = text;
    return true;
}

static bool layout_matches_text(const struct layout *layout, struct gm_bytes text, int questions)
{
    for (int i = 0; i < 2 * questions - 1; i++) {
        if (!prefix_skip(&text, layout->pieces[piece_before_message(i, questions)]) ||
            !prefix_skip(&text, gm_text_view(marks[i % 2])))
            return false;
    }
    return gm_bytes_equal(text, layout->pieces[AFTER_LAST]);
}

static bool layout_find(struct gm_chat_template *template, bool system, struct layout *layout)
{
    bool found = probe_render(template, system, 1, &layout->one) &&
                 probe_render(template, system, 3, &layout->three) &&
                 layout_pieces_split(layout, gm_buf_view(&layout->one), 1) &&
                 layout_pieces_split(layout, gm_buf_view(&layout->three), 3);
    for (int questions = 1; questions <= 4 && found; questions++) {
        struct gm_buf text;
        gm_buf_init(&text, SIZE_MAX);
        found = probe_render(template, system, questions, &text) &&
                layout_matches_text(layout, gm_buf_view(&text), questions);
        gm_buf_fini(&text);
    }
    return found;
}

/* Removes the BOS token from the layout, because Ollama adds it to every prompt itself. */
static void first_token_remove(struct layout *layout, const struct gm_tokenizer *tokenizer)
{
    const uint32_t first = gm_tokenizer_bos_token(tokenizer);
    for (int i = BEFORE_ONLY; i <= BEFORE_FIRST && first != GM_TOKEN_NONE; i++)
        (void)prefix_skip(&layout->pieces[i], gm_tokenizer_token_text(tokenizer, first));
}

/* ---- the Go template ---- */

/* Appends a Go string literal. Unprintable characters and quotes are escaped, because Ollama's
   parser drops the former, and three quotes would end the value. */
static void string_put(struct gm_buf *out, struct gm_bytes text)
{
    uint32_t code;
    gm_buf_text_append(out, "\"");
    for (size_t at = 0, size; at < text.size_bytes; at += size) {
        char escape[16];
        size = gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &code);
        if (size == 0)
            break;
        (void)snprintf(escape, sizeof escape, code > 0xffff ? "\\U%08x" : "\\u%04x", code);
        if (code == '\n' || code == '\\')
            gm_buf_text_append(out, code == '\n' ? "\\n" : "\\\\");
        else if (code == '"' || !gm_char_is_printable(code))
            gm_buf_text_append(out, escape);
        else
            gm_buf_append(out, text.data + at, size);
    }
    gm_buf_text_append(out, "\"");
}

static void template_piece_put(struct gm_buf *out, struct gm_bytes rest)
{
    for (bool system = true; system;) {
        struct gm_bytes text;
        system = split_at_mark(&rest, system_mark, &text);
        if (text.size_bytes > 0) {
            gm_buf_text_append(out, "{{ ");
            string_put(out, text);
            gm_buf_text_append(out, " }}");
        }
        gm_buf_text_append(out, system ? "{{ $.System }}" : "");
    }
}

static void if_last_branch_put(struct gm_buf *out, struct gm_bytes if_last,
                               struct gm_bytes otherwise)
{
    if (gm_bytes_equal(if_last, otherwise)) {
        template_piece_put(out, otherwise);
        return;
    }
    gm_buf_text_append(out, "{{ if $last }}");
    template_piece_put(out, if_last);
    gm_buf_text_append(out, "{{ else }}");
    template_piece_put(out, otherwise);
    gm_buf_text_append(out, "{{ end }}");
}

static void layout_put(struct gm_buf *out, const struct gm_bytes pieces[static PIECE_COUNT])
{
    gm_buf_text_append(out, "{{- $first := true }}\n"
                            "{{- range $i, $_ := .Messages }}\n"
                            "  {{- $last := eq (len (slice $.Messages $i)) 1 }}\n"
                            "  {{- if eq .Role \"user\" }}\n"
                            "    {{- if $first }}");
    if_last_branch_put(out, pieces[BEFORE_ONLY], pieces[BEFORE_FIRST]);
    gm_buf_text_append(out, "\n    {{- else }}");
    if_last_branch_put(out, pieces[BEFORE_LAST], pieces[BEFORE_LATER]);
    gm_buf_text_append(out, "\n    {{- end }}{{ $first = false }}\n    {{- .Content }}");
    if_last_branch_put(out, pieces[AFTER_LAST], pieces[BEFORE_ANSWER]);
    gm_buf_text_append(out, "\n  {{- else if eq .Role \"assistant\" }}{{ .Content }}\n"
                            "  {{- end }}\n"
                            "{{- end }}");
}

/* ---- the other instructions ---- */

/* Returns whether the text can stand between triple quotes. A Modelfile has no escapes outside its
   template. */
static bool is_quotable(struct gm_bytes text)
{
    uint32_t code = '"';
    for (size_t at = 0, size; at < text.size_bytes; at += size) {
        const bool after_quote = code == '"';
        size = gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &code);
        if (size == 0 || (code == '"' && after_quote) ||
            (code != '\n' && !gm_char_is_printable(code)))
            return false;
    }
    return code != '"';
}

static void instruction_put(struct gm_buf *out, const char *name, struct gm_bytes text)
{
    if (!is_quotable(text))
        return;
    gm_buf_text_append(out, name);
    gm_buf_text_append(out, " \"\"\"");
    gm_buf_append(out, text.data, text.size_bytes);
    gm_buf_text_append(out, "\"\"\"\n");
}

/* Writes the template's default system prompt, found by comparing the renderings without and with a
   system message. A default that cannot be quoted still applies, since it is part of the layout
   without a system prompt. */
static void default_system_put(struct gm_buf *out, struct gm_bytes without, struct gm_bytes with)
{
    struct gm_bytes before;
    if (!split_at_mark(&with, system_mark, &before) || !prefix_skip(&without, before) ||
        without.size_bytes < with.size_bytes)
        return;
    const struct gm_bytes system = {without.data, without.size_bytes - with.size_bytes};
    if (prefix_skip(&without, system) && gm_bytes_equal(without, with))
        instruction_put(out, "SYSTEM", system);
}

static void stops_put(struct gm_buf *out, const struct gm_model_files *model, uint32_t turn_end)
{
    for (uint32_t i = 0; i <= model->stop_count; i++) {
        const uint32_t token = i == 0 ? turn_end : model->stops[i - 1];
        if (token != GM_TOKEN_NONE && (i == 0 || token != turn_end))
            instruction_put(out, "PARAMETER stop",
                            gm_tokenizer_token_text(model->tokenizer, token));
    }
}

/* `with` is NULL if the template refuses a system prompt. */
static void instructions_put(struct gm_buf *out, const struct layout *without,
                             const struct layout *with)
{
    gm_buf_text_append(out, "TEMPLATE \"\"\"");
    if (with != NULL) {
        gm_buf_text_append(out, "{{- if .System }}\n");
        layout_put(out, with->pieces);
        gm_buf_text_append(out, "\n{{- else }}\n");
    }
    layout_put(out, without->pieces);
    gm_buf_text_append(out, with != NULL ? "\n{{- end }}\"\"\"\n" : "\"\"\"\n");
    if (with != NULL)
        default_system_put(out, without->pieces[BEFORE_ONLY], with->pieces[BEFORE_ONLY]);
    gm_buf_text_append(out, no_penalty);
}

/* The template writes only the last message. With .Prompt, Ollama would prepend a chat's earlier
   turns, which no training sample had. */
void gm_modelfile_plain_write(const struct gm_model_files *model, struct gm_buf *out)
{
    gm_buf_text_append(out, "TEMPLATE \"\"\"{{- range $i, $_ := .Messages }}\n"
                            "  {{- if eq (len (slice $.Messages $i)) 1 }}{{ .Content }}{{ end }}\n"
                            "{{- end }}\"\"\"\n");
    gm_buf_text_append(out, no_penalty);
    stops_put(out, model, GM_TOKEN_NONE);
}

bool gm_modelfile_write(const struct gm_model_files *model, struct gm_buf *out)
{
    struct gm_chat_template *template;
    struct layout layouts[2] = {0}; /* without a system prompt, and with one */
    bool found[2];
    if (gm_chat_template_open(model, &template, NULL) != GM_OK)
        return false;
    for (int i = 0; i < 2; i++) {
        gm_buf_init(&layouts[i].one, SIZE_MAX);
        gm_buf_init(&layouts[i].three, SIZE_MAX);
        found[i] = layout_find(template, i == 1, &layouts[i]);
        if (found[i])
            first_token_remove(&layouts[i], model->tokenizer);
    }
    const bool fits = found[0] && (found[1] || layouts[1].one.size_bytes == 0);
    if (fits) {
        instructions_put(out, &layouts[0], found[1] ? &layouts[1] : NULL);
        stops_put(out, model, gm_chat_template_turn_end(template));
    }
    for (int i = 0; i < 2; i++) {
        gm_buf_fini(&layouts[i].one);
        gm_buf_fini(&layouts[i].three);
    }
    gm_chat_template_free(template);
    return fits;
}
