#include "foundations/text/chat_check.h"

#include <stdio.h>

#include "foundations/base/os/memory.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/unicode.h"

enum { KEY_SIZE = 96, PHRASE_MAX_BYTES = 64 };

#define ADVICE "; remove it, or set \"chat_template\" in the job to a template that writes it"

/* ---- which fields the template read ---- */

static const char *read_set_key_make(char out[static KEY_SIZE], const json_t *object,
                                     const char *key)
{
    (void)snprintf(out, KEY_SIZE, "%p %.60s", (const void *)object, key != NULL ? key : "");
    return out;
}

void gm_chat_check_on_read(void *ctx, const json_t *object, const char *key)
{
    struct gm_chat_check *check = ctx;
    char name[KEY_SIZE];
    const bool is_call =
        json_object_get(object, "role") == NULL && (json_object_get(object, "function") != NULL ||
                                                    json_object_get(object, "arguments") != NULL);
    if (key != NULL && (strcmp(key, "role") == 0 || strcmp(key, "content") == 0))
        return;
    const bool matters = object == check->variables ? key == NULL || strcmp(key, "tools") == 0
                                                    : json_object_size(object) > 2 &&
                                                          json_object_get(object, "role") != NULL;
    if ((matters || (is_call && object != check->variables)) &&
        json_object_set_new_nocheck(
            check->reads, read_set_key_make(name, object, matters ? key : NULL), json_true()) != 0)
        check->out_of_memory = true;
}

static bool was_key_read(const struct gm_chat_check *check, const json_t *object, const char *key)
{
    char name[KEY_SIZE];
    return json_object_get(check->reads, read_set_key_make(name, object, key)) != NULL ||
           json_object_get(check->reads, read_set_key_make(name, object, NULL)) != NULL;
}

/* Returns whether the template read only some of the tool calls; some templates write only the
   first. Searching for the names would miss that if one function is called twice. */
static bool has_skipped_tool_calls(const struct gm_chat_check *check, const json_t *calls)
{
    size_t read = 0;
    for (size_t i = 0; i < json_array_size(calls); i++)
        read += was_key_read(check, json_array_get(calls, i), NULL);
    return read > 0 && read < json_array_size(calls);
}

enum gm_status gm_chat_check_unread_keys_count(const struct gm_chat_check *check, json_t *unread,
                                               struct gm_error *err)
{
    static const char *const checked[] = {"role",     "content",   "tool_calls",
                                          "thinking", "reasoning", "reasoning_content"};
    json_t *message, *value;
    const char *key;
    size_t i;
    json_array_foreach(check->messages, i, message)
    {
        /* Unread reasoning can pass gm_chat_check_text if its words also occur in another field, so
           report it here. */
        if (!check->writes_reasoning &&
            gm_json_is_filled(json_object_get(message, "reasoning_content")) &&
            !was_key_read(check, message, "reasoning_content") &&
            !was_key_read(check, message, "thinking") && !was_key_read(check, message, "reasoning"))
            GM_TRY(gm_json_counter_increment(unread, "messages[].reasoning_content", err));
        json_object_foreach(message, key, value)
        {
            char name[KEY_SIZE];
            bool read = !gm_json_is_filled(value);
            for (size_t k = 0; k < sizeof checked / sizeof *checked && !read; k++)
                read = strcmp(key, checked[k]) == 0;
            if (read || was_key_read(check, message, key))
                continue;
            (void)snprintf(name, sizeof name, "messages[].%.60s", key);
            GM_TRY(gm_json_counter_increment(unread, name, err));
        }
    }
    return GM_OK;
}

/* ---- which texts appear in the rendering ---- */

/* The rendered text, and the offset of the last phrase found, after which the next is likely to
   be. */
struct written {
    struct gm_bytes text;
    size_t at;
};

static bool phrase_find(struct written *written, struct gm_bytes phrase)
{
    const struct gm_bytes text = written->text;
    const size_t size = phrase.size_bytes < PHRASE_MAX_BYTES ? phrase.size_bytes : PHRASE_MAX_BYTES;
    if (size == 0 || text.size_bytes == 0)
        return size == 0;
    const uint8_t *found =
        gm_mem_find(text.data + written->at, text.size_bytes - written->at, phrase.data, size);
    if (found == NULL)
        return gm_mem_find(text.data, text.size_bytes, phrase.data, size) != NULL;
    written->at = (size_t)(found - text.data);
    return true;
}

static bool is_letter(uint8_t byte)
{
    return byte >= 0x80 || (byte >= '0' && byte <= '9') ||
           ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z');
}

/* Returns whether `text` appears in the rendering. Templates trim, escape and split texts, but
   leave a phrase of plain words alone, so it is enough to find the longest or the last phrase. */
static bool appears_in_rendering(struct written *written, struct gm_bytes text)
{
    struct gm_bytes longest = {0}, last = {0};
    for (size_t at = 0; at < text.size_bytes; at++) {
        if (!is_letter(text.data[at]))
            continue;
        last = (struct gm_bytes){text.data + at, 0};
        for (; at < text.size_bytes && (is_letter(text.data[at]) || text.data[at] == ' '); at++) {
            if (text.data[at] != ' ')
                last.size_bytes = (size_t)(text.data + at + 1 - last.data);
        }
        longest = last.size_bytes > longest.size_bytes ? last : longest;
    }
    if (phrase_find(written, longest) || phrase_find(written, last))
        return true;
    /* The template may have trimmed non-ASCII white space off the phrase, so try its middle
       third. */
    const size_t third = longest.size_bytes / 3;
    const bool wide = longest.data[0] >= 0x80 || longest.data[longest.size_bytes - 1] >= 0x80;
    return wide && (longest.size_bytes < 12 ||
                    phrase_find(written, (struct gm_bytes){longest.data + third, third}));
}

/* Returns the length in bytes of the letters and digits that the text begins with. */
static size_t word_size(struct gm_bytes text)
{
    size_t at = 0;
    for (uint32_t code; at < text.size_bytes;) {
        const size_t size =
            gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &code);
        if (size == 0 || gm_char_class(code) == GM_CHAR_OTHER ||
            gm_char_class(code) == GM_CHAR_SPACE)
            break;
        at += size;
    }
    return at;
}

/* Returns whether every word of `text` appears in order in the rendering, ignoring the "think" of
   reasoning tags. Templates that split an answer at such tags may keep only some of its parts. */
static bool all_words_are_rendered(struct written written, struct gm_bytes text)
{
    for (size_t at = 0; at < text.size_bytes; at++) {
        const uint8_t *word = text.data + at;
        const size_t size = word_size((struct gm_bytes){word, text.size_bytes - at});
        at += size;
        if (size == 0 || (size == strlen("think") && memcmp(word, "think", size) == 0))
            continue;
        const size_t left = written.text.size_bytes - written.at;
        const uint8_t *found =
            left == 0 ? NULL : gm_mem_find(written.text.data + written.at, left, word, size);
        if (found == NULL)
            return false;
        written.at = (size_t)(found - written.text.data) + size;
    }
    return true;
}

/* Removes everything up to the last "</think>" from an answer, and returns the reasoning in it. */
static struct gm_bytes reasoning_split_off(struct gm_bytes *answer)
{
    static const char open[] = "<think>", close[] = "</think>";
    struct gm_bytes reasoning = {answer->data, 0};
    const uint8_t *found;
    while ((found = gm_mem_find(answer->data, answer->size_bytes, close, strlen(close))) != NULL) {
        if (reasoning.data == answer->data)
            reasoning.size_bytes = (size_t)(found - answer->data);
        answer->size_bytes -= (size_t)(found - answer->data) + strlen(close);
        answer->data = found + strlen(close);
    }
    if ((found = gm_mem_find(reasoning.data, reasoning.size_bytes, open, strlen(open))) != NULL) {
        reasoning.size_bytes -= (size_t)(found - reasoning.data) + strlen(open);
        reasoning.data = found + strlen(open);
    }
    return reasoning;
}

/* Returns whether the name of each tool or tool call in `list` appears in the rendering. */
static bool names_are_written(struct written written, const json_t *list)
{
    const json_t *each;
    size_t i;
    json_array_foreach(list, i, each)
    {
        const json_t *function = json_object_get(each, "function");
        const json_t *name = json_object_get(function != NULL ? function : each, "name");
        if (!appears_in_rendering(&written, gm_json_bytes(name)))
            return false;
    }
    return true;
}

static enum gm_status omission_error(const char *what, struct gm_error *err)
{
    return gm_error_set(err, GM_UNSUPPORTED, "the chat template leaves out %s" ADVICE, what);
}

static enum gm_status message_check(const struct gm_chat_check *check, const json_t *message,
                                    bool is_history, struct written *written,
                                    struct gm_chat_losses *losses, struct gm_error *err)
{
    const json_t *content = json_object_get(message, "content");
    const json_t *calls = json_object_get(message, "tool_calls");
    const struct gm_bytes field = gm_json_bytes(json_object_get(message, "reasoning_content"));
    struct written aside = *written;
    if (calls != NULL &&
        !(was_key_read(check, message, "tool_calls") && names_are_written(*written, calls)))
        return omission_error("its \"tool_calls\"", err);
    if (has_skipped_tool_calls(check, calls))
        return omission_error("one of its \"tool_calls\"", err);
    if (!appears_in_rendering(&aside, field)) {
        if (!is_history || !check->writes_reasoning)
            return omission_error("its reasoning (\"reasoning_content\" or \"thinking\")", err);
        losses->reasoning = true;
    }
    for (size_t i = 0; i == 0 || i < json_array_size(content); i++) {
        struct gm_bytes text = gm_json_bytes(
            json_is_array(content) ? json_object_get(json_array_get(content, i), "text") : content);
        const bool answers = gm_json_has_role(message, "assistant");
        losses->answer |= answers && !is_history && !all_words_are_rendered(*written, text);
        aside = *written;
        if (answers && !appears_in_rendering(&aside, reasoning_split_off(&text))) {
            if (!is_history)
                return omission_error("its reasoning between <think> and </think>", err);
            losses->reasoning = true;
        }
        if (!appears_in_rendering(written, text))
            return omission_error(
                calls != NULL ? "its \"content\" beside \"tool_calls\"" : "this message", err);
    }
    return GM_OK;
}

enum gm_status gm_chat_check_text(const struct gm_chat_check *check, struct gm_bytes text,
                                  struct gm_chat_losses *out, struct gm_error *err)
{
    const json_t *tools = gm_json_field(check->variables, "tools");
    struct written written = {text, 0};
    const json_t *message;
    size_t i, last_user = 0;
    *out = (struct gm_chat_losses){0};
    if (check->out_of_memory)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    if (tools != NULL &&
        !(was_key_read(check, check->variables, "tools") && names_are_written(written, tools)))
        return omission_error("the field \"tools\"", err);
    json_array_foreach(check->messages, i, message)
    {
        last_user = gm_json_has_role(message, "user") ? i : last_user;
    }
    json_array_foreach(check->messages, i, message)
    {
        const enum gm_status status =
            message_check(check, message, i < last_user, &written, out, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "message %zu (%.20s)", i + 1,
                               json_string_value(json_object_get(message, "role")));
    }
    return GM_OK;
}
