#include "foundations/text/answer_text.h"

#include "foundations/text/chat_json.h"
#include "foundations/text/tool_calls.h"
#include "foundations/text/unicode.h"

enum { OPENING_TOKENS = 3 }; /* Prompt tokens that can open a part: marker, heading, line feed. */

static const struct gm_answer_marks {
    /* The marker tokens. An empty `close` means that the part runs to the end. */
    const char *open, *close;
    const char *heading; /* text that follows `open` and is not part of the answer */
    enum gm_answer_part part;
    bool stays; /* Without a response template, transformers leaves this part in the content. */
} all_marks[] = {
    {"<|channel>", "<channel|>", "thought\n", GM_PART_REASONING, false},
    {"<think>", "</think>", "", GM_PART_REASONING, false},
    {"[THINK]", "[/THINK]", "", GM_PART_REASONING, false},
    {"<|tool_call>", "<tool_call|>", "", GM_PART_CALL, false},
    {"<tool_call>", "</tool_call>", "", GM_PART_CALL, true},
    {"<|tool_call|>", "<|/tool_call|>", "", GM_PART_CALL, true},
    {"[TOOL_CALLS]", "", "", GM_PART_CALL, true},
    {"<|python_tag|>", "", "", GM_PART_CALL, true},
};

/* LFM2's call markers are recognised only in answers that are parsed for comparison
   (gm_tool_calls_read_for_comparison). */
static const struct gm_answer_marks lfm2_marks = {"<|tool_call_start|>", "<|tool_call_end|>", "",
                                                  GM_PART_CALL, true};

/* ---- characters ---- */

static void text_put(struct gm_answer_text *text, const void *data, size_t size_bytes)
{
    const uint8_t *bytes = data;
    size_t from = 0;
    const size_t most = text->strip == GM_STRIP_SPACES ? size_bytes : text->strip == GM_STRIP_SPACE;
    if (size_bytes == 0)
        return;
    while (from < most && bytes[from] == ' ')
        from++;
    text->strip = GM_STRIP_NOTHING;
    gm_buf_append(&text->parts[text->open != NULL ? text->open->part : GM_PART_CONTENT],
                  bytes + from, size_bytes - from);
}

/* Returns how many leading bytes could be the start of a UTF-8 character. Unicode replaces such a
   truncated sequence with a single U+FFFD. */
static size_t partial_utf8_size(struct gm_bytes rest)
{
    uint32_t code;
    for (size_t size = gm_u64_min(rest.size_bytes, 3); size > 1; size--) {
        uint8_t whole[4] = {0x80, 0x80, 0x80, 0x80};
        memcpy(whole, rest.data, size);
        if (gm_utf8_read((struct gm_bytes){whole, sizeof whole}, &code) > size)
            return size;
    }
    return 1;
}

/* Flushes the pending bytes as valid UTF-8. Unless `all` is set, an incomplete last character stays
   pending. As in transformers, one bad byte invalidates a whole run of byte-fallback tokens. */
static void pending_bytes_flush(struct gm_answer_text *text, bool all)
{
    static const char replacement[] = "\xef\xbf\xbd";
    struct gm_bytes rest = gm_buf_view(&text->held);
    const bool spoiled = text->held_fallback && gm_utf8_valid_prefix_bytes(rest) < rest.size_bytes;
    while (rest.size_bytes > 0) {
        size_t size = spoiled ? 0 : gm_utf8_valid_prefix_bytes(rest);
        text_put(text, rest.data, size);
        if (size == 0 && !all && partial_utf8_size(rest) == rest.size_bytes)
            break;
        if (size == 0) {
            text_put(text, replacement, strlen(replacement));
            size = spoiled || text->speech->kind != GM_TOKEN_IO_WORDS ? 1 : partial_utf8_size(rest);
        }
        rest = (struct gm_bytes){rest.data + size, rest.size_bytes - size};
    }
    if (rest.size_bytes > 0)
        memmove(text->held.data, rest.data, rest.size_bytes);
    text->held.size_bytes = rest.size_bytes;
}

/* ---- splitting into content, reasoning and tool calls ---- */

static bool token_is_marker(const struct gm_answer_text *text, uint32_t token, const char *name)
{
    const struct gm_model_files *voice = &text->speech->voice;
    return (text->parses ? gm_tokenizer_is_added : gm_tokenizer_is_special)(voice->tokenizer,
                                                                            token) &&
           gm_bytes_equal(gm_tokenizer_token_text(voice->tokenizer, token),
                          (struct gm_bytes){(const uint8_t *)name, strlen(name)});
}

/* Returns the markers of the part that is open after `token`, or NULL for plain content. */
static const struct gm_answer_marks *open_markers_after(const struct gm_answer_text *text,
                                                        uint32_t token)
{
    if (text->kind != GM_ANSWER_CHAT)
        return NULL;
    if (text->open != NULL)
        return token_is_marker(text, token, text->open->close) ? NULL : text->open;
    for (size_t i = 0; i < sizeof all_marks / sizeof *all_marks; i++) {
        if (token_is_marker(text, token, all_marks[i].open))
            return &all_marks[i];
    }
    return text->compared && token_is_marker(text, token, lfm2_marks.open) ? &lfm2_marks : NULL;
}

/* Ends the open part. A tool call that cannot be parsed becomes content, so no output is lost. */
static void part_end(struct gm_answer_text *text)
{
    struct gm_buf *call = &text->parts[GM_PART_CALL];
    pending_bytes_flush(text, true);
    if (text->open == NULL || text->open->part != GM_PART_CALL)
        return;
    const bool read = text->compared
                          ? gm_tool_calls_read_for_comparison(gm_buf_view(call), text->calls)
                          : gm_tool_calls_read(gm_buf_view(call), NULL, text->calls);
    if (!read || (text->open->stays && !text->parses))
        gm_buf_append(&text->parts[GM_PART_CONTENT], call->data, call->size_bytes);
    call->size_bytes = 0;
}

static void part_begin(struct gm_answer_text *text, const struct gm_answer_marks *marks)
{
    text->open = marks;
    if (marks == NULL || marks->part != GM_PART_REASONING)
        return;
    text->trims |= text->parts[GM_PART_CONTENT].size_bytes == 0;
    if (text->parts[GM_PART_REASONING].size_bytes == 0)
        text->heading = marks->heading;
}

void gm_answer_text_init(struct gm_answer_text *text, const struct gm_token_io *speech,
                         enum gm_answer_kind kind, const uint32_t *prompt, size_t prompt_count)
{
    *text = (struct gm_answer_text){.speech = speech, .heading = "", .calls = json_array()};
    gm_buf_init(&text->held, SIZE_MAX);
    for (int i = 0; i < GM_PART_COUNT; i++)
        gm_buf_init(&text->parts[i], SIZE_MAX);
    if (speech->kind != GM_TOKEN_IO_WORDS || kind == GM_ANSWER_CONTINUATION)
        return;
    text->compared = kind == GM_ANSWER_PARSED_CHAT;
    text->kind = text->compared ? GM_ANSWER_CHAT : kind;
    text->parses = text->compared || speech->voice.parses;
    text->strip = gm_tokenizer_strip_mode(speech->voice.tokenizer);
    text->trims = text->kind == GM_ANSWER_CHAT && text->parses;
    for (size_t i = prompt_count - gm_u64_min(prompt_count, OPENING_TOKENS); i < prompt_count; i++)
        part_begin(text, open_markers_after(text, prompt[i]));
}

void gm_answer_text_fini(struct gm_answer_text *text)
{
    gm_buf_fini(&text->held);
    for (int i = 0; i < GM_PART_COUNT; i++)
        gm_buf_fini(&text->parts[i]);
    json_decref(text->calls);
}

void gm_answer_text_token_add(struct gm_answer_text *text, uint32_t token)
{
    const struct gm_tokenizer *tokenizer = text->speech->voice.tokenizer;
    const struct gm_answer_marks *marks = open_markers_after(text, token);
    if (marks != text->open) {
        part_end(text);
        part_begin(text, marks);
        return;
    }
    if (text->speech->kind != GM_TOKEN_IO_WORDS) {
        gm_token_io_decode(text->speech, &token, 1, &text->held);
        pending_bytes_flush(text, false);
        return;
    }
    const struct gm_bytes bytes = gm_tokenizer_token_text(tokenizer, token);
    const bool quotes = marks != NULL && marks->part == GM_PART_CALL && !marks->stays;
    const bool fallback = gm_tokenizer_is_fallback(tokenizer, token);
    if (bytes.size_bytes == 0 || (gm_tokenizer_is_special(tokenizer, token) && !quotes))
        return;
    if (fallback != text->held_fallback)
        pending_bytes_flush(text, true);
    text->held_fallback = fallback;
    gm_buf_append(&text->held, bytes.data, bytes.size_bytes);
    if (!fallback)
        pending_bytes_flush(text, false);
}

static bool is_space(uint8_t byte)
{
    return byte == ' ' || (byte >= '\t' && byte <= '\r');
}

struct gm_bytes gm_answer_text_part(const struct gm_answer_text *text, enum gm_answer_part part)
{
    const uint8_t *data = text->parts[part].data;
    size_t from = 0, end = text->parts[part].size_bytes;
    if (end == 0)
        return (struct gm_bytes){(const uint8_t *)"", 0};
    const bool reasons = part == GM_PART_REASONING, trims = reasons || text->trims;
    const size_t heading = gm_u64_min(end, strlen(text->heading));
    if (reasons && memcmp(data, text->heading, heading) == 0)
        from = heading;
    while (trims && from < end && is_space(data[from]))
        from++;
    while (trims && from < end && is_space(data[end - 1]))
        end--;
    return (struct gm_bytes){data + from, end - from};
}

json_t *gm_answer_text_to_message(struct gm_answer_text *text)
{
    part_end(text);
    for (int i = 0; i < GM_PART_COUNT; i++) {
        if (text->parts[i].status != GM_OK || text->held.status != GM_OK)
            return NULL;
    }
    const struct gm_bytes reasoning = gm_answer_text_part(text, GM_PART_REASONING);
    return json_pack("{s:s, s:o, s:o*, s:O*}", "role", "assistant", "content",
                     gm_json_from_bytes(gm_answer_text_part(text, GM_PART_CONTENT)),
                     "reasoning_content",
                     reasoning.size_bytes > 0 ? gm_json_from_bytes(reasoning) : NULL, "tool_calls",
                     json_array_size(text->calls) > 0 ? text->calls : NULL);
}
