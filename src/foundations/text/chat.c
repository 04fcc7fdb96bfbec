#include "foundations/text/chat.h"

#include <string.h>

#include "foundations/text/unicode.h"
#include "foundations/trust/blake3/blake3.h"

/* The fixed text before and after a message. */
struct around {
    const char *before, *after;
};

struct gm_chat_format {
    const char *begin;         /* the text that starts every conversation, such as BOS */
    const char *system_text;   /* the default system prompt, or NULL for none */
    const char *system_before; /* fixed text at the start of every system message */
    /* In a format without system messages, the system prompt is joined to the first user message
       with this separator. If it is NULL, such a format refuses system prompts. */
    const char *joint;
    struct around messages[3]; /* Indexed by role. If `before` is NULL, see `joint`. */
    bool trims;                /* White space around each message is removed. */
    /* Only the conversation's last answer has a <think> block; earlier answers lose theirs. */
    bool thinks;
};

#define ENTRY(role) "<|im_start|>" role "\n"
#define CHATML                                                                                     \
    .messages = {{ENTRY("system"), "<|im_end|>\n"},                                                \
                 {ENTRY("user"), "<|im_end|>\n"},                                                  \
                 {ENTRY("assistant"), "<|im_end|>\n"}}
#define HEADER(role) "<|start_header_id|>" role "<|end_header_id|>\n\n"
#define LLAMA3                                                                                     \
    .begin = "<|begin_of_text|>", .trims = true,                                                   \
    .messages = {{HEADER("system"), "<|eot_id|>"},                                                 \
                 {HEADER("user"), "<|eot_id|>"},                                                   \
                 {HEADER("assistant"), "<|eot_id|>"}}

/* This is the template's own fallback date. Using today's date would give the same job different
   tokens tomorrow. */
static const char llama31_system[] =
    "Cutting Knowledge Date: December 2023\nToday Date: 26 Jul 2024\n\n";

static const struct gm_chat_format smollm2 = {
    .system_text = "You are a helpful AI assistant named SmolLM, trained by Hugging Face", CHATML};
static const struct gm_chat_format qwen2 = {.system_text = "You are a helpful assistant.", CHATML};
static const struct gm_chat_format qwen2_base = {.system_text = "You are a helpful assistant",
                                                 CHATML};
static const struct gm_chat_format qwen25 = {
    .system_text = "You are Qwen, created by Alibaba Cloud. You are a helpful assistant.", CHATML};
static const struct gm_chat_format qwen3 = {.thinks = true, CHATML};
static const struct gm_chat_format chatml = {CHATML};
static const struct gm_chat_format llama3 = {LLAMA3};
static const struct gm_chat_format llama31 = {
    .system_text = "", .system_before = llama31_system, LLAMA3};
static const struct gm_chat_format mistral = {
    .begin = "<s>",
    .joint = "\n\n",
    .messages = {{NULL, NULL}, {" [INST] ", " [/INST]"}, {" ", "</s>"}}};
static const struct gm_chat_format mistral3 = {
    .begin = "<s>", .messages = {{NULL, NULL}, {"[INST] ", " [/INST]"}, {"", "</s>"}}};

/* The BLAKE3 hashes of published chat templates, each with its built-in format. */
static const struct {
    const char *hash;
    const struct gm_chat_format *format;
} known[] = {
#include "foundations/text/chat_templates.def"
};

const struct gm_chat_format *gm_chat_format_find(struct gm_bytes template)
{
    const struct gm_hash hash = gm_blake3(template.data, template.size_bytes);
    char hex[GM_HASH_HEX_SIZE];
    (void)gm_hash_hex(hex, &hash);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strcmp(known[i].hash, hex) == 0)
            return known[i].format;
    }
    return NULL;
}

bool gm_role_find(const char *name, enum gm_role *out)
{
    static const char *const names[] = {"system", "user", "assistant"};
    for (int i = 0; i < 3; i++) {
        if (strcmp(name, names[i]) != 0)
            continue;
        *out = (enum gm_role)i;
        return true;
    }
    return false;
}

/* ---- writing ---- */

static void literal_append(struct gm_text_sample *out, const char *text, bool learned)
{
    if (text != NULL)
        gm_text_sample_add(out, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, learned);
}

struct gm_bytes gm_chat_trim(struct gm_bytes text)
{
    size_t from = text.size_bytes, to = 0;
    uint32_t code;
    for (size_t at = 0, size; at < text.size_bytes; at += size) {
        size = gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &code);
        if (size == 0)
            return text; /* The tokenizer reports the invalid UTF-8 later. */
        if (gm_char_class(code) == GM_CHAR_SPACE)
            continue;
        from = at < from ? at : from;
        to = at + size;
    }
    return from < to ? (struct gm_bytes){text.data + from, to - from}
                     : (struct gm_bytes){text.data, 0};
}

static enum gm_status role_order_check(const struct gm_chat_format *format,
                                       const struct gm_chat_message *messages, size_t count,
                                       struct gm_error *err)
{
    const bool own = format->messages[GM_ROLE_SYSTEM].before != NULL;
    size_t first = 0;
    if (own || count == 0)
        return GM_OK;
    if (messages[0].role == GM_ROLE_SYSTEM) {
        if (format->joint == NULL)
            return gm_error_set(err, GM_UNSUPPORTED,
                                "a system message, which this model's conversations do not have");
        first = 1;
    }
    for (size_t i = first; i < count; i++) {
        if (messages[i].role != ((i - first) % 2 == 0 ? GM_ROLE_USER : GM_ROLE_ASSISTANT))
            return gm_error_set(err, GM_UNSUPPORTED,
                                "message %zu: in this model's conversations user and assistant "
                                "take turns, the user first",
                                i + 1);
    }
    return GM_OK;
}

static struct gm_bytes lines_trim(struct gm_bytes text, bool both)
{
    for (; text.size_bytes > 0 && text.data[0] == '\n'; text.size_bytes--)
        text.data++;
    while (both && text.size_bytes > 0 && text.data[text.size_bytes - 1] == '\n')
        text.size_bytes--;
    return text;
}

/* Returns the offset of the first or `last` occurrence of `mark`, or SIZE_MAX if there is none. */
static size_t mark_find(struct gm_bytes text, const char *mark, bool last)
{
    const size_t size = strlen(mark);
    size_t found = SIZE_MAX;
    for (size_t at = 0; at + size <= text.size_bytes && (last || found == SIZE_MAX); at++) {
        if (memcmp(text.data + at, mark, size) == 0)
            found = at;
    }
    return found;
}

static const char think[] = "<think>", thought[] = "</think>";

/* Removes the <think> block, if any, from the front of an answer, and returns its contents. */
static struct gm_bytes reasoning_extract(struct gm_bytes *text)
{
    const size_t last = mark_find(*text, thought, true);
    struct gm_bytes thoughts = {text->data, 0};
    if (last == SIZE_MAX)
        return thoughts;
    thoughts.size_bytes = mark_find(*text, thought, false);
    const size_t begin = mark_find(thoughts, think, true);
    if (begin != SIZE_MAX) {
        thoughts.data += begin + strlen(think);
        thoughts.size_bytes -= begin + strlen(think);
    }
    text->data += last + strlen(thought);
    text->size_bytes -= last + strlen(thought);
    *text = lines_trim(*text, false);
    return lines_trim(thoughts, true);
}

static void message_write(const struct gm_chat_format *format,
                          const struct gm_chat_message *message, bool last,
                          struct gm_text_sample *out)
{
    const struct around *around = &format->messages[message->role];
    const bool thinks = format->thinks && message->role == GM_ROLE_ASSISTANT;
    struct gm_bytes text = format->trims ? gm_chat_trim(message->text) : message->text;
    literal_append(out, around->before, false);
    if (message->role == GM_ROLE_SYSTEM)
        literal_append(out, format->system_before, false);
    const struct gm_bytes thoughts = thinks ? reasoning_extract(&text) : (struct gm_bytes){NULL, 0};
    if (thinks && last) {
        literal_append(out, "<think>\n", message->learned);
        gm_text_sample_add(out, thoughts, message->learned);
        literal_append(out, "\n</think>\n\n", message->learned);
        text = lines_trim(text, false);
    }
    gm_text_sample_add(out, text, message->learned);
    literal_append(out, around->after, message->learned);
}

enum gm_status gm_chat_write(const struct gm_chat_format *format,
                             const struct gm_chat_message *messages, size_t count, bool asks,
                             struct gm_text_sample *out, struct gm_error *err)
{
    const bool has_system = count > 0 && messages[0].role == GM_ROLE_SYSTEM;
    size_t first = 0;
    GM_TRY(role_order_check(format, messages, count, err));
    literal_append(out, format->begin, false);
    if (!has_system && format->system_text != NULL) {
        const struct gm_bytes text = {(const uint8_t *)format->system_text,
                                      strlen(format->system_text)};
        message_write(format, &(struct gm_chat_message){.text = text}, false, out);
    }
    if (has_system && format->joint != NULL && count > 1) {
        literal_append(out, format->messages[GM_ROLE_USER].before, false);
        gm_text_sample_add(out, messages[0].text, false);
        literal_append(out, format->joint, false);
        gm_text_sample_add(out, messages[1].text, false);
        literal_append(out, format->messages[GM_ROLE_USER].after, false);
        first = 2;
    }
    for (size_t i = first; i < count; i++)
        message_write(format, &messages[i], i + 1 == count, out);
    if (asks)
        literal_append(out, format->messages[GM_ROLE_ASSISTANT].before, false);
    return GM_OK;
}
