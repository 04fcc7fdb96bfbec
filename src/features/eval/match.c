#include "features/eval/match.h"

#include <math.h>
#include <string.h>

#include "foundations/base/text_view.h"
#include "foundations/text/chat.h"
#include "foundations/text/chat_json.h"
#include "foundations/text/tool_calls.h"
#include "foundations/text/unicode.h"

/* ---- texts ---- */

static struct gm_bytes part_of(struct gm_bytes text, size_t from, size_t to)
{
    return to > from ? (struct gm_bytes){text.data + from, to - from} : gm_text_view("");
}

static void text_append(struct gm_buf *out, struct gm_bytes text)
{
    gm_buf_append(out, text.data, text.size_bytes);
}

static bool has_word_at(struct gm_bytes text, size_t at, struct gm_bytes word)
{
    return at + word.size_bytes <= text.size_bytes &&
           (word.size_bytes == 0 || memcmp(text.data + at, word.data, word.size_bytes) == 0);
}

/* Returns the offset of `word` in `text` from `at` on, or the size of the text if it is not
   found. */
static size_t word_find(struct gm_bytes text, size_t at, struct gm_bytes word)
{
    while (at < text.size_bytes && !has_word_at(text, at, word))
        at++;
    return at;
}

static bool is_char_among(struct gm_bytes text, size_t at, const char *characters)
{
    return at < text.size_bytes && text.data[at] != 0 && strchr(characters, text.data[at]) != NULL;
}

static bool is_digit(struct gm_bytes text, size_t at)
{
    return is_char_among(text, at, "0123456789");
}

static size_t chars_skip(struct gm_bytes text, size_t at, const char *characters)
{
    while (is_char_among(text, at, characters))
        at++;
    return at;
}

/* Decodes one UTF-8 character, and returns the offset of the next. */
static size_t character_read(struct gm_bytes text, size_t at, uint32_t *code)
{
    *code = 0;
    return at + gm_u64_max(1, gm_utf8_read(part_of(text, at, text.size_bytes), code));
}

/* ---- the --extract pattern ---- */

enum gm_status gm_matching_pattern_set(struct gm_matching *matching, const char *pattern,
                                       struct gm_error *err)
{
    static const char *const slots[] = {
        [GM_SLOT_TEXT] = "{text}", [GM_SLOT_WORD] = "{word}", [GM_SLOT_NUMBER] = "{number}"};
    int count = 0;
    for (enum gm_match_slot slot = GM_SLOT_TEXT; slot <= GM_SLOT_NUMBER; slot++) {
        for (const char *at = pattern; (at = strstr(at, slots[slot])) != NULL; at++, count++) {
            matching->slot = slot;
            matching->before =
                gm_chat_trim(part_of(gm_text_view(pattern), 0, (size_t)(at - pattern)));
            matching->after = gm_chat_trim(gm_text_view(at + strlen(slots[slot])));
        }
    }
    if (count == 1 && gm_utf8_valid(gm_text_view(pattern)))
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "--extract: expected a text with exactly one of {text}, {word} and "
                        "{number}, such as \"#### {number}\"; it is not a regular expression");
}

/* Returns the offset after whichever of `words` occurs at `at`, or `at` if none does. The list ends
   with NULL. */
static size_t any_word_skip(struct gm_bytes text, size_t at, const char *const *words)
{
    while (*words != NULL && !has_word_at(text, at, gm_text_view(*words)))
        words++;
    return at + (*words != NULL ? strlen(*words) : 0);
}

/* Skips a minus sign, ASCII or typographic, and any currency symbol after it, as in -$5. */
static size_t sign_end(struct gm_bytes text, size_t from)
{
    static const char *const signs[] = {"-", "−", NULL};
    static const char *const currencies[] = {"$", "\\$", "€", "£", "¥", NULL};
    const size_t at = any_word_skip(text, from, signs);
    return at > from ? any_word_skip(text, at, currencies) : from;
}

/* Returns where the number at `from` ends, or `from` if there is none. A sign or a point right
   after a letter or a digit starts no number, as in "3-5". With `fractions`, 3/4 is one number, so
   that it does not match 1/4 by its last digit. */
static size_t number_end(struct gm_bytes text, size_t from, bool fractions)
{
    /* "{,}" is LaTeX's thousands separator. */
    static const char *const commas[] = {",", "{,}", NULL};
    const bool attached = from > 0 && text.data[from - 1] < 0x80 &&
                          (is_digit(text, from - 1) || text.data[from - 1] == '.' ||
                           gm_char_class(text.data[from - 1]) == GM_CHAR_LETTER);
    if (attached && !is_digit(text, from))
        return from;
    const size_t first = sign_end(text, from);
    size_t at = chars_skip(text, first, "0123456789");
    for (size_t group; at > first && (group = any_word_skip(text, at, commas)) > at &&
                       chars_skip(text, group, "0123456789") == group + 3;)
        at = group + 3;
    if (is_char_among(text, at, fractions && at > first ? "./" : ".") && is_digit(text, at + 1))
        at = chars_skip(text, at + 1, "0123456789");
    return at > first ? at : from;
}

static size_t word_end(struct gm_bytes text, size_t at)
{
    for (uint32_t code; at < text.size_bytes;) {
        const size_t next = character_read(text, at, &code);
        const enum gm_char_class class = gm_char_class(code);
        if (code != '_' && (class == GM_CHAR_OTHER || class == GM_CHAR_SPACE))
            break;
        at = next;
    }
    return at;
}

/* Returns where the text in a {text} slot ends. Nested braces are balanced, so that
   \boxed{\frac{1}{2}} is read whole. */
static size_t text_end(struct gm_bytes text, size_t at, struct gm_bytes after)
{
    if (!is_char_among(after, 0, "}"))
        return word_find(text, at, after.size_bytes > 0 ? after : gm_text_view("\n"));
    for (size_t depth = 0; at < text.size_bytes && (depth > 0 || !has_word_at(text, at, after));
         at++) {
        depth += text.data[at] == '{';
        depth -= text.data[at] == '}' && depth > 0;
    }
    return at;
}

/* Finds the last match of the pattern, and returns the text in its placeholder. Chat models
   decorate their answers, as in **(B)** or $18, so such marks may stand before a word or a
   number. */
static bool slot_find(const struct gm_matching *matching, struct gm_bytes text,
                      struct gm_bytes *out)
{
    static const char spaces[] = " \t\r\n", marks[] = " \t\r\n*$(\"'`";
    const enum gm_match_slot slot = matching->slot;
    /* In a pattern such as "{number}/10", the slash is not part of the number. */
    const bool fractions = !is_char_among(matching->after, 0, "/");
    bool found = false;
    for (size_t at = 0; (at = word_find(text, at, matching->before)) < text.size_bytes;) {
        const size_t from = chars_skip(text, at + matching->before.size_bytes,
                                       slot == GM_SLOT_TEXT ? spaces : marks);
        const size_t to = slot == GM_SLOT_TEXT   ? text_end(text, from, matching->after)
                          : slot == GM_SLOT_WORD ? word_end(text, from)
                                                 : number_end(text, from, fractions);
        const size_t next = chars_skip(text, to, spaces);
        const bool fits = to > from && has_word_at(text, next, matching->after);
        if (fits)
            *out = gm_chat_trim(part_of(text, from, to));
        found |= fits;
        /* A word that failed to match is scanned again, since the pattern's next match may begin in
           it. */
        const bool retries = slot != GM_SLOT_TEXT && matching->before.size_bytes > 0;
        at = fits ? next + matching->after.size_bytes : gm_u64_max(at + 1, retries ? from : to);
    }
    return found;
}

/* Appends a number in canonical form, without separators or redundant zeros. It works on the text,
   so there is no limit on the digits. */
static void number_append(struct gm_buf *out, struct gm_bytes number)
{
    const size_t sign = sign_end(number, 0);
    const size_t from = chars_skip(number, sign, "0{,}"),
                 point = word_find(number, 0, gm_text_view("."));
    size_t to = number.size_bytes;
    while (to > point && is_char_among(number, to - 1, "0."))
        to--;
    gm_buf_append(out, "-", from < to && sign > 0);
    gm_buf_append(out, "0", from >= point || is_char_among(number, from, "/"));
    for (size_t i = from; i < to; i++)
        gm_buf_append(out, number.data + i, !is_char_among(number, i, "{,}"));
}

/* ---- case and punctuation ---- */

static struct gm_bytes case_fold_if_ignored(const struct gm_matching *matching,
                                            struct gm_bytes text, struct gm_buf *room)
{
    gm_buf_init(room, SIZE_MAX);
    if (!matching->ignores_case || text.size_bytes == 0)
        return text;
    gm_text_case_fold(text, room);
    return gm_buf_view(room);
}

/* Appends the text without its punctuation. Punctuation in a number stays, since -1.5 is not 15,
   and a text of only punctuation is kept whole. */
static void unpunctuated_append(struct gm_buf *out, struct gm_bytes text)
{
    const size_t before = out->size_bytes;
    bool spaced = false;
    for (size_t at = 0, next; at < text.size_bytes; at = next) {
        uint32_t code;
        next = character_read(text, at, &code);
        const bool numeric = (at > 0 && is_digit(text, at - 1) && is_digit(text, next)) ||
                             number_end(text, at, false) > at;
        if (gm_char_class(code) == GM_CHAR_SPACE) {
            spaced = out->size_bytes > before;
        } else if (numeric || !gm_char_is_punctuation(code)) {
            gm_buf_append(out, " ", spaced);
            text_append(out, part_of(text, at, next));
            spaced = false;
        }
    }
    if (out->size_bytes == before)
        text_append(out, text);
}

/* Appends the normalized answer. Returns false if a model's answer lacks the pattern. */
static bool normalized_answer_append(const struct gm_matching *matching, struct gm_bytes text,
                                     bool reference, struct gm_buf *out)
{
    if (matching->slot != GM_SLOT_NONE && !slot_find(matching, text, &text) && !reference)
        return false;
    if (matching->slot == GM_SLOT_NUMBER && text.size_bytes > 0 &&
        number_end(text, 0, true) == text.size_bytes)
        number_append(out, text);
    else if (matching->ignores_punctuation)
        unpunctuated_append(out, text);
    else
        text_append(out, text);
    return true;
}

static bool prose_append(struct gm_matching matching, struct gm_bytes text, bool reference,
                         struct gm_buf *out)
{
    struct gm_buf rooms[3];
    matching.before = case_fold_if_ignored(&matching, matching.before, &rooms[0]);
    matching.after = case_fold_if_ignored(&matching, matching.after, &rooms[1]);
    const bool found = normalized_answer_append(
        &matching, case_fold_if_ignored(&matching, text, &rooms[2]), reference, out);
    for (int i = 0; i < 3; i++) {
        out->status = out->status == GM_OK ? rooms[i].status : out->status;
        gm_buf_fini(&rooms[i]);
    }
    return found;
}

/* ---- tool calls ---- */

/* Returns a new reference to the value in which whole numbers are integers, so that 2.0 is 2.
   NOLINTNEXTLINE(misc-no-recursion): as deep as the parser */
static json_t *numbers_unify(json_t *value)
{
    const double number = json_real_value(value);
    const char *key;
    json_t *member;
    size_t i;
    if (json_is_real(value) && number == trunc(number) && fabs(number) < 0x1p63)
        return json_integer((json_int_t)number);
    json_object_foreach(value, key, member)(void)
        json_object_set_new(value, key, numbers_unify(member));
    json_array_foreach(value, i, member)(void) json_array_set_new(value, i, numbers_unify(member));
    return json_incref(value);
}

/* Appends the JSON with sorted keys and unified numbers. This modifies `value`. */
static void canonical_append(struct gm_buf *out, json_t *value)
{
    json_decref(numbers_unify(value));
    char *text = json_dumps(value, JSON_SORT_KEYS | JSON_COMPACT);
    if (text != NULL)
        text_append(out, gm_text_view(text));
    else
        out->status = GM_NO_MEMORY;
    gm_mem_free(text);
}

/* Moves the tool calls between literal <tool_call> tags to `calls`, and the rest to `prose`. */
static void tool_calls_extract(struct gm_bytes text, json_t *calls, struct gm_buf *prose)
{
    const struct gm_bytes open = gm_text_view("<tool_call>"), close = gm_text_view("</tool_call>");
    size_t at = 0;
    for (size_t begin, end;
         (end = word_find(text, begin = word_find(text, at, open), close)) < text.size_bytes;
         at = end + close.size_bytes) {
        const bool read =
            gm_tool_calls_read(part_of(text, begin + open.size_bytes, end), NULL, calls);
        text_append(prose, part_of(text, at, read ? begin : end + close.size_bytes));
    }
    text_append(prose, part_of(text, at, text.size_bytes));
}

/* Handles a tool call that is bare JSON, as Llama 3 writes it. It is canonicalized but stays text,
   so it never equals a call in tags. */
static bool bare_call_append(struct gm_buf *out, struct gm_bytes text)
{
    json_t *value = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
    json_t *calls = json_array();
    const bool is_call = value != NULL && gm_tool_calls_read(text, NULL, calls);
    if (is_call)
        canonical_append(out, value);
    json_decref(calls);
    json_decref(value);
    return is_call;
}

/* ---- messages ---- */

static struct gm_bytes text_after_reasoning(struct gm_bytes content)
{
    const struct gm_bytes mark = gm_text_view("</think>");
    for (size_t at; (at = word_find(content, 0, mark)) < content.size_bytes;)
        content = part_of(content, at + mark.size_bytes, content.size_bytes);
    return content;
}

/* Tool calls are appended after a line feed. No trimmed text begins with one, so a text cannot be
   mistaken for a call. */
json_t *gm_matching_answer_normalize(const struct gm_matching *matching, const json_t *message,
                                     bool reference)
{
    const json_t *parsed = json_object_get(message, "tool_calls");
    json_t *calls = parsed != NULL ? json_deep_copy(parsed) : json_array();
    struct gm_buf prose, out;
    gm_buf_init(&prose, SIZE_MAX);
    gm_buf_init(&out, SIZE_MAX);
    tool_calls_extract(text_after_reasoning(gm_json_bytes(json_object_get(message, "content"))),
                       calls, &prose);
    const struct gm_bytes text = gm_chat_trim(part_of(gm_buf_view(&prose), 0, prose.size_bytes));
    const bool has_calls = json_array_size(calls) > 0;
    const bool found =
        bare_call_append(&out, text) || prose_append(*matching, text, reference || has_calls, &out);
    if (has_calls) {
        gm_buf_append(&out, "\n", 1);
        canonical_append(&out, calls);
    }
    const bool whole =
        message != NULL && calls != NULL && prose.status == GM_OK && out.status == GM_OK;
    json_t *value = !whole ? NULL : found ? gm_json_from_bytes(gm_buf_view(&out)) : json_null();
    gm_buf_fini(&prose);
    gm_buf_fini(&out);
    json_decref(calls);
    return value;
}
