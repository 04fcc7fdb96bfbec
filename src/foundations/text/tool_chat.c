#include "foundations/text/tool_chat.h"

#include "foundations/base/os/memory.h"
#include "foundations/base/text_view.h"
#include "foundations/base/utf8.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/chat_template.h"
#include "foundations/text/tool_calls.h"

enum { ID_BYTES = 4, OPENING_TOKENS = 32, DEPTH_MAX = 64, MARK_CHARS = 64 };

struct marks {
    const char *open, *close;
    const char *heading; /* text after the opening marker that is not part of the message */
    /* Llama's call has no closing marker, and runs to the end of the turn. This word distinguishes
       it from other JSON. */
    const char *bare_word;
};

static const struct marks call_marks[] = {
    {"<tool_call>", "</tool_call>", "", NULL},
    {"<|tool_call>", "<tool_call|>", "", NULL},
    {"{\"name\":", NULL, "", "\"parameters\":"},
};
static const struct marks reasoning_marks[] = {
    {"<think>", "</think>", "", NULL},
    {"<|channel>", "<channel|>", "thought\n", NULL},
};
enum { CALL_FORMS = sizeof call_marks / sizeof *call_marks };
enum { REASONING_FORMS = sizeof reasoning_marks / sizeof *reasoning_marks };

static const char probe_name[] = "probe", probe_argument[] = "Probe argument";
/* This text replaces tool results that the template cannot render safely. */
static const char withheld_text[] = "The result cannot be shown";
/* Text is tokenized separately on each side of this marker, which breaks up the names of control
   tokens. U+FDD0 is reserved for such internal use. */
static const char cut_mark[] = "\xef\xb7\x90";

struct gm_tool_chat {
    const struct gm_tokenizer *tokenizer;
    struct gm_chat_template *template;
    const json_t *tools;
    const struct marks *call;
    uint32_t call_end;
    json_t *closing; /* The rendered end of a test call, from its argument through `call_end`. */
};

/* ---- text ---- */

static struct gm_bytes bytes_prefix(struct gm_bytes text, size_t size)
{
    return (struct gm_bytes){text.data, size};
}

static struct gm_bytes bytes_from(struct gm_bytes text, size_t from)
{
    from = gm_u64_min(from, text.size_bytes);
    return (struct gm_bytes){from > 0 ? text.data + from : text.data, text.size_bytes - from};
}

/* Returns the word's offset, or the text's size if it is not there. */
static size_t bytes_find(struct gm_bytes text, struct gm_bytes word)
{
    const uint8_t *found = text.size_bytes > 0
                               ? gm_mem_find(text.data, text.size_bytes, word.data, word.size_bytes)
                               : NULL;
    return found != NULL ? (size_t)(found - text.data) : text.size_bytes;
}

static bool bytes_contain(struct gm_bytes text, struct gm_bytes word)
{
    return bytes_find(text, word) < text.size_bytes;
}

static bool bytes_start_with(struct gm_bytes text, const char *word)
{
    return text.size_bytes >= strlen(word) && memcmp(text.data, word, strlen(word)) == 0;
}

static void append(struct gm_buf *out, struct gm_bytes text)
{
    gm_buf_append(out, text.data, text.size_bytes);
}

/* Decodes the tokens, including special ones, with U+FFFD for invalid bytes. Returns NULL without
   memory. */
static json_t *tokens_text(const struct gm_tool_chat *chat, struct gm_token_run run)
{
    struct gm_buf raw, valid;
    gm_buf_init(&raw, SIZE_MAX);
    gm_buf_init(&valid, SIZE_MAX);
    for (size_t i = 0; i < run.count; i++)
        append(&raw, gm_tokenizer_token_text(chat->tokenizer, run.tokens[i]));
    for (struct gm_bytes left = gm_buf_view(&raw); left.size_bytes > 0;) {
        const size_t size = gm_utf8_valid_prefix_bytes(left);
        append(&valid, size > 0 ? bytes_prefix(left, size) : gm_text_view("\xef\xbf\xbd"));
        left = bytes_from(left, gm_u64_max(size, 1));
    }
    json_t *text = raw.status == GM_OK && valid.status == GM_OK
                       ? gm_json_from_bytes(gm_buf_view(&valid))
                       : NULL;
    gm_buf_fini(&raw);
    gm_buf_fini(&valid);
    return text;
}

/* ---- reading a turn ---- */

struct turn {
    const struct gm_tool_chat *chat;
    struct gm_buf content, reasoning;
    json_t *calls; /* This list has a null for each malformed call. */
    int failed;
};

/* NOLINTNEXTLINE(misc-no-recursion): `depth` limits it */
static bool json_exceeds_depth(json_t *value, int depth)
{
    const char *key;
    json_t *member;
    size_t i;
    if (depth == 0)
        return true;
    bool deeper = false;
    json_object_foreach(value, key, member) deeper =
        deeper || json_exceeds_depth(member, depth - 1);
    json_array_foreach(value, i, member) deeper = deeper || json_exceeds_depth(member, depth - 1);
    return deeper;
}

/* Parses one tool call. Very deeply nested arguments count as malformed, since they would break
   programs that read the recorded conversation. */
static void call_read(struct turn *turn, struct gm_bytes body, struct gm_bytes whole)
{
    json_t *read = json_array();
    if (gm_tool_calls_read(body, turn->chat->tools, read) && !json_exceeds_depth(read, DEPTH_MAX)) {
        turn->failed |= json_array_extend(turn->calls, read);
    } else {
        turn->failed |= json_array_append_new(turn->calls, json_null());
        append(&turn->content, whole);
    }
    json_decref(read);
}

/* Reads the call or reasoning section whose body begins at `from`, and returns the text after it. A
   section that is not closed ends with the turn. */
static struct gm_bytes marked_section_read(struct turn *turn, const struct marks *marks,
                                           struct gm_bytes text, size_t from)
{
    if (marks->close == NULL) {
        call_read(turn, text, text);
        return bytes_prefix(text, 0);
    }
    struct gm_bytes body = bytes_from(text, from);
    body.size_bytes = bytes_find(body, gm_text_view(marks->close));
    const struct gm_bytes after = bytes_from(text, from + body.size_bytes + strlen(marks->close));
    if (marks == turn->chat->call)
        call_read(turn, body, bytes_prefix(text, text.size_bytes - after.size_bytes));
    else
        append(
            &turn->reasoning,
            bytes_from(body, bytes_start_with(body, marks->heading) ? strlen(marks->heading) : 0));
    return after;
}

static const struct marks *reasoning_marks_at_start(struct gm_bytes text)
{
    for (size_t i = 0; i < REASONING_FORMS; i++) {
        if (bytes_start_with(text, reasoning_marks[i].open))
            return &reasoning_marks[i];
    }
    return NULL;
}

/* Returns the markers of a reasoning section that opens at the very end of `text`, or NULL. */
static const struct marks *reasoning_marks_at_end(struct gm_bytes text)
{
    for (; text.size_bytes > 0; text = bytes_from(text, 1)) {
        const struct marks *marks = reasoning_marks_at_start(text);
        if (marks == NULL)
            continue;
        const struct gm_bytes after = gm_chat_trim(bytes_from(text, strlen(marks->open)));
        if (after.size_bytes == 0 ||
            gm_bytes_equal(after, gm_chat_trim(gm_text_view(marks->heading))))
            return marks;
    }
    return NULL;
}

static json_t *message_make(const struct turn *turn)
{
    json_t *calls = json_array(), *call;
    size_t i;
    int failed = turn->failed || turn->content.status != GM_OK || turn->reasoning.status != GM_OK;
    json_array_foreach(turn->calls, i, call) failed |=
        json_is_null(call) ? 0 : json_array_append(calls, call);
    const struct gm_bytes reasoning = gm_chat_trim(gm_buf_view(&turn->reasoning));
    json_t *message =
        failed != 0 ? NULL
                    : json_pack("{s:s, s:o, s:o*, s:O*}", "role", "assistant", "content",
                                gm_json_from_bytes(gm_chat_trim(gm_buf_view(&turn->content))),
                                "reasoning_content",
                                reasoning.size_bytes > 0 ? gm_json_from_bytes(reasoning) : NULL,
                                "tool_calls", json_array_size(calls) > 0 ? calls : NULL);
    json_decref(calls);
    return message;
}

static json_t *turn_text_parse(const struct gm_tool_chat *chat, const struct marks *opened,
                               struct gm_bytes text, json_t *calls)
{
    const struct marks *call = chat->call;
    const bool may_call =
        call->bare_word == NULL || bytes_contain(text, gm_text_view(call->bare_word));
    struct turn turn = {.chat = chat, .calls = calls};
    gm_buf_init(&turn.content, SIZE_MAX);
    gm_buf_init(&turn.reasoning, SIZE_MAX);
    if (opened != NULL)
        text = marked_section_read(&turn, opened, text, 0);
    while (text.size_bytes > 0) {
        const struct marks *marks =
            may_call && bytes_start_with(text, call->open) ? call : reasoning_marks_at_start(text);
        if (marks == NULL)
            append(&turn.content, bytes_prefix(text, 1));
        text = marks != NULL ? marked_section_read(&turn, marks, text, strlen(marks->open))
                             : bytes_from(text, 1);
    }
    json_t *message = message_make(&turn);
    gm_buf_fini(&turn.content);
    gm_buf_fini(&turn.reasoning);
    return message;
}

json_t *gm_tool_chat_turn_read(const struct gm_tool_chat *chat, struct gm_token_run before,
                               struct gm_token_run turn, json_t *calls)
{
    const size_t count = gm_u64_min(before.count, OPENING_TOKENS);
    json_t *opening =
        tokens_text(chat, (struct gm_token_run){before.tokens + before.count - count, count});
    json_t *text = tokens_text(chat, turn);
    json_t *message = opening != NULL && text != NULL
                          ? turn_text_parse(chat, reasoning_marks_at_end(gm_json_bytes(opening)),
                                            gm_json_bytes(text), calls)
                          : NULL;
    json_decref(opening);
    json_decref(text);
    return message;
}

/* ---- writing a reply ---- */

static bool is_control_token(const struct gm_tool_chat *chat, uint32_t id)
{
    const struct gm_bytes text = gm_tokenizer_token_text(chat->tokenizer, id);
    char name[MARK_CHARS] = "";
    if (gm_tokenizer_is_special(chat->tokenizer, id))
        return true;
    if (!gm_tokenizer_is_added(chat->tokenizer, id) || text.size_bytes >= sizeof name ||
        !(bytes_start_with(text, "<") || bytes_start_with(text, "[")))
        return false;
    memcpy(name, text.data, text.size_bytes);
    return gm_chat_template_mentions(chat->template, name);
}

static size_t control_token_count(const struct gm_tool_chat *chat, const struct gm_buf *ids)
{
    size_t count = 0;
    for (size_t at = 0; at < ids->size_bytes; at += ID_BYTES)
        count += is_control_token(chat, gm_load_u32(ids->data + at));
    return count;
}

/* Returns the string with `cut_mark` after the first character of each control token's name, so
   that the name is tokenized as plain text. Returns NULL if it cannot be tokenized. */
static json_t *control_tokens_escape(const struct gm_tool_chat *chat, const json_t *string)
{
    struct gm_bytes text = gm_json_bytes(string);
    struct gm_buf ids, out;
    uint32_t code;
    gm_buf_init(&ids, SIZE_MAX);
    gm_buf_init(&out, SIZE_MAX);
    const enum gm_status status = gm_tokenizer_encode(chat->tokenizer, text, false, &ids, NULL);
    for (size_t at = 0; at < ids.size_bytes; at += ID_BYTES) {
        const uint32_t id = gm_load_u32(ids.data + at);
        if (!is_control_token(chat, id))
            continue;
        const size_t start = bytes_find(text, gm_tokenizer_token_text(chat->tokenizer, id));
        const size_t cut = start + gm_utf8_read(bytes_from(text, start), &code);
        append(&out, bytes_prefix(text, cut));
        append(&out, gm_text_view(cut_mark));
        text = bytes_from(text, cut);
    }
    append(&out, text);
    json_t *escaped =
        status == GM_OK && out.status == GM_OK ? gm_json_from_bytes(gm_buf_view(&out)) : NULL;
    gm_buf_fini(&ids);
    gm_buf_fini(&out);
    return escaped;
}

/* Returns a test conversation with a question and a call of the tool `name`. It takes over the
   reference to `name`. */
static json_t *probe_conversation_make(json_t *name)
{
    return json_pack("[{s:s, s:s}, {s:s, s:s, s:[{s:s, s:{s:o, s:{s:s}}}]}]", "role", "user",
                     "content", "Probe question", "role", "assistant", "content", "", "tool_calls",
                     "type", "function", "function", "name", name, "arguments", "text",
                     probe_argument);
}

/* Returns the test conversation followed by the tool results, or by placeholders if `withheld`. */
static json_t *conversation_make(const struct gm_tool_chat *chat, const json_t *results,
                                 bool withheld)
{
    json_t *messages = NULL, *result;
    size_t i;
    int failed = 0;
    json_array_foreach(results, i, result)
    {
        json_t *name = withheld ? json_string(probe_name)
                                : control_tokens_escape(chat, json_object_get(result, "name"));
        json_t *content = withheld
                              ? json_string(withheld_text)
                              : control_tokens_escape(chat, json_object_get(result, "content"));
        if (i == 0)
            messages = probe_conversation_make(json_incref(name));
        failed |= json_array_append_new(messages, json_pack("{s:s, s:o, s:o}", "role", "tool",
                                                            "name", name, "content", content));
    }
    if (failed != 0)
        json_decref(messages);
    return failed == 0 ? messages : NULL;
}

/* Tokenizes `text` in pieces between the cut markers. The text begins with the turn's end token,
   which affects how the next text is tokenized and is then removed from `ids`. */
static enum gm_status pieces_encode(const struct gm_tool_chat *chat, struct gm_bytes text,
                                    struct gm_buf *ids, struct gm_error *err)
{
    ids->size_bytes = 0;
    while (text.size_bytes > 0) {
        const size_t size = bytes_find(text, gm_text_view(cut_mark));
        GM_TRY(gm_tokenizer_encode(chat->tokenizer, bytes_prefix(text, size), false, ids, err));
        text = bytes_from(text, size + strlen(cut_mark));
    }
    ids->size_bytes -= ID_BYTES;
    memmove(ids->data, ids->data + ID_BYTES, ids->size_bytes);
    return GM_OK;
}

/* Renders the tool results after a test call, and returns the text from that call's end token on.
   Only the call's end must render unchanged, since Qwen3's template, for one, drops an empty
   reasoning section from a turn that is no longer the last. */
static enum gm_status reply_render(struct gm_tool_chat *chat, json_t *variables,
                                   const json_t *results, bool withheld, struct gm_bytes *reply,
                                   struct gm_error *err)
{
    struct gm_conversation conversation = {.messages = conversation_make(chat, results, withheld),
                                           .variables = variables};
    const struct gm_bytes closing = gm_json_bytes(chat->closing);
    struct gm_bytes text = {0};
    /* Besides a lack of memory, the tokenizer may have refused a result. */
    if (conversation.messages == NULL)
        return withheld ? gm_error_no_memory(err)
                        : gm_error_set(err, GM_INVALID, "%s", withheld_text);
    const enum gm_status status = gm_chat_template_prompt_text(
        chat->template, &conversation, json_array_size(conversation.messages), &text, err);
    json_decref(conversation.messages);
    GM_TRY(status);
    if (!bytes_contain(text, closing))
        return gm_error_set(err, GM_UNSUPPORTED,
                            "this one writes a call differently once a result follows");
    *reply =
        bytes_from(text, bytes_find(text, closing) + closing.size_bytes -
                             gm_tokenizer_token_text(chat->tokenizer, chat->call_end).size_bytes);
    return GM_OK;
}

/* Escaping cannot foresee how a template transforms a text. The results are therefore used only if
   they yield no more control tokens than placeholders do. */
enum gm_status gm_tool_chat_results_encode(struct gm_tool_chat *chat, json_t *variables,
                                           const json_t *messages, struct gm_buf *ids,
                                           struct gm_error *err)
{
    struct gm_bytes text = {0};
    struct gm_buf shown;
    GM_TRY(reply_render(chat, variables, messages, true, &text, err));
    GM_TRY(pieces_encode(chat, text, ids, err));
    gm_buf_init(&shown, SIZE_MAX);
    enum gm_status status = reply_render(chat, variables, messages, false, &text, NULL);
    if (status == GM_OK)
        status = pieces_encode(chat, text, &shown, NULL);
    if (status == GM_OK && control_token_count(chat, &shown) <= control_token_count(chat, ids)) {
        ids->size_bytes = 0;
        append(ids, gm_buf_view(&shown));
    }
    gm_buf_fini(&shown);
    return status != GM_NO_MEMORY && ids->status == GM_OK ? GM_OK : gm_error_no_memory(err);
}

/* ---- checking that a template supports tools ---- */

static enum gm_status tools_probe(struct gm_tool_chat *chat, struct gm_conversation *probe,
                                  struct gm_error *err)
{
    struct gm_bytes text;
    GM_TRY(gm_chat_template_prompt_text(chat->template, probe, 1, &text, err));
    for (size_t i = 0; i < json_array_size(chat->tools); i++) {
        if (!bytes_contain(text, gm_json_bytes(gm_tool_name(json_array_get(chat->tools, i)))))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "this one does not show the tools to the model");
    }
    return GM_OK;
}

/* Detects the template's tool call format, by trying which one can parse the rendered test call. */
static enum gm_status call_format_detect(struct gm_tool_chat *chat, struct gm_bytes turn,
                                         struct gm_error *err)
{
    for (chat->call = call_marks; chat->call < call_marks + CALL_FORMS; chat->call++) {
        json_t *calls = json_array(), *message = turn_text_parse(chat, NULL, turn, calls);
        const json_t *name = gm_tool_name(json_array_get(calls, 0));
        const bool read = gm_bytes_equal(gm_json_bytes(name), gm_text_view(probe_name));
        json_decref(calls);
        if (message == NULL)
            return gm_error_no_memory(err);
        json_decref(message);
        if (read)
            return GM_OK;
    }
    return gm_error_set(err, GM_UNSUPPORTED,
                        "this one does not write calls as those of Qwen, Llama 3.1 or Gemma 4 do");
}

/* Finds the end token and the format of tool calls from `text`, the rendered test conversation.
   `ids` is an empty scratch buffer. */
static enum gm_status call_probe(struct gm_tool_chat *chat, struct gm_bytes text,
                                 struct gm_buf *ids, struct gm_error *err)
{
    const struct gm_bytes closing =
        gm_chat_trim(bytes_from(text, bytes_find(text, gm_text_view(probe_argument))));
    GM_TRY(gm_tokenizer_encode(chat->tokenizer, closing, false, ids, err));
    if (ids->size_bytes == 0)
        return gm_error_set(err, GM_UNSUPPORTED, "this one leaves out calls");
    chat->call_end = gm_load_u32(ids->data + ids->size_bytes - ID_BYTES);
    if (!is_control_token(chat, chat->call_end))
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "this one does not end a turn with one of the tokenizer's special tokens");
    if ((chat->closing = gm_json_from_bytes(closing)) == NULL)
        return gm_error_no_memory(err);
    text.size_bytes = (size_t)(closing.data - text.data) + closing.size_bytes -
                      gm_tokenizer_token_text(chat->tokenizer, chat->call_end).size_bytes;
    return call_format_detect(
        chat, bytes_from(text, bytes_find(text, gm_text_view("Probe question"))), err);
}

static enum gm_status result_probe(struct gm_tool_chat *chat, json_t *variables,
                                   struct gm_error *err)
{
    json_t *results = json_pack("[{}]");
    struct gm_bytes text = {0};
    const enum gm_status status = reply_render(chat, variables, results, true, &text, err);
    json_decref(results);
    GM_TRY(status);
    return bytes_contain(text, gm_text_view(withheld_text))
               ? GM_OK
               : gm_error_set(err, GM_UNSUPPORTED, "this one leaves out the results");
}

static enum gm_status template_probe(struct gm_tool_chat *chat, json_t *variables,
                                     struct gm_error *err)
{
    struct gm_conversation probe = {.messages = probe_conversation_make(json_string(probe_name)),
                                    .variables = variables};
    struct gm_bytes text = {0};
    struct gm_buf ids;
    gm_buf_init(&ids, SIZE_MAX);
    enum gm_status status =
        probe.messages != NULL ? tools_probe(chat, &probe, err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = gm_chat_template_text(chat->template, &probe, &text, err);
    if (status == GM_OK)
        status = call_probe(chat, text, &ids, err);
    json_decref(probe.messages);
    gm_buf_fini(&ids);
    return status == GM_OK ? result_probe(chat, variables, err) : status;
}

enum gm_status gm_tool_chat_open(const struct gm_model_files *model, json_t *variables,
                                 struct gm_tool_chat **out, struct gm_error *err)
{
    struct gm_tool_chat *chat = gm_mem_new(1, sizeof *chat);
    *out = NULL;
    if (chat == NULL)
        return gm_error_no_memory(err);
    chat->tokenizer = model->tokenizer;
    chat->tools = json_object_get(variables, "tools");
    enum gm_status status = gm_chat_template_open(model, &chat->template, err);
    if (status == GM_OK)
        status = template_probe(chat, variables, err);
    if (status == GM_OK) {
        *out = chat;
        return GM_OK;
    }
    gm_tool_chat_free(chat);
    return status == GM_NO_MEMORY
               ? status
               : gm_error_at(err, GM_UNSUPPORTED,
                             "tools need another \"chat_template\", such as Qwen3's");
}

void gm_tool_chat_free(struct gm_tool_chat *chat)
{
    if (chat == NULL)
        return;
    gm_chat_template_free(chat->template);
    json_decref(chat->closing);
    gm_mem_free(chat);
}

uint32_t gm_tool_chat_call_end_token(const struct gm_tool_chat *chat)
{
    return chat->call_end;
}
