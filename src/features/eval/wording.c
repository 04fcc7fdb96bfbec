#include "features/eval/wording.h"

#include <string.h>

#include "training/data/text/text_record_fields.h"

/* A phrase is a run of this many ASCII letters and digits, whatever stands between them. Texts with
   equal tokens may differ in white space, case and accents, which leaves most phrases alone. */
enum { PHRASE_CHARS = 16 };

struct phrases {
    struct gm_bytes rest;
    uint64_t halves[2];
    size_t char_count;
};

/* Moves on to the next phrase, and gets its bit of the filter. Returns false at the end. */
static bool phrase_next(struct phrases *p, size_t *bit)
{
    while (p->rest.size_bytes > 0) {
        const uint8_t c = *p->rest.data++, lower = c | 0x20;
        p->rest.size_bytes--;
        if ((lower < 'a' || lower > 'z') && (c < '0' || c > '9'))
            continue;
        p->halves[1] = p->halves[1] << 8 | p->halves[0] >> 56;
        p->halves[0] = p->halves[0] << 8 | lower;
        *bit = (p->halves[0] * 0x9e3779b97f4a7c15 + p->halves[1] * 0xc2b2ae3d27d4eb4f) >>
               (64 - GM_WORDING_BITS_LOG2);
        if (++p->char_count >= PHRASE_CHARS)
            return true;
    }
    return false;
}

static struct phrases phrases_of(const json_t *text)
{
    return (struct phrases){
        .rest = {(const uint8_t *)json_string_value(text), json_string_length(text)}};
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the parser */
static void strings_add(struct gm_wording *wording, json_t *value)
{
    struct phrases phrases = phrases_of(value);
    for (size_t bit; phrase_next(&phrases, &bit);)
        wording->bits[bit / 8] |= (uint8_t)(1 << bit % 8);
    for (size_t i = 0; i < json_array_size(value); i++)
        strings_add(wording, json_array_get(value, i));
    for (void *at = json_object_iter(value); at != nullptr; at = json_object_iter_next(value, at))
        strings_add(wording, json_object_iter_value(at));
}

void gm_wording_add(struct gm_wording *wording, json_t *record)
{
    wording->holds_all |= record == nullptr || json_object_get(record, "input_ids") != nullptr;
    strings_add(wording, record);
}

/* One known phrase is enough for a match. A short text has too few phrases to be ruled out. */
static bool may_hold_text(const struct gm_wording *wording, const json_t *text)
{
    struct phrases phrases = phrases_of(text);
    for (size_t bit; phrase_next(&phrases, &bit);) {
        if ((wording->bits[bit / 8] >> bit % 8 & 1) != 0)
            return true;
    }
    return phrases.char_count < 2 * PHRASE_CHARS;
}

/* Returns a prompt's text, or a conversation's first question. Later turns may be cut off, and a
   system prompt is often the same in all records. */
static const json_t *question_of(const json_t *prompt)
{
    for (size_t i = 0; i < json_array_size(prompt); i++) {
        const json_t *message = json_array_get(prompt, i);
        const char *role = json_string_value(json_object_get(message, "role"));
        if (role == nullptr || strcmp(role, "system") != 0)
            return role != nullptr && strcmp(role, "user") == 0
                       ? json_object_get(message, "content")
                       : nullptr;
    }
    return prompt;
}

bool gm_wording_may_hold(const struct gm_wording *wording, const json_t *record)
{
    const char *field = gm_record_leading_field(record);
    if (wording->holds_all || field == nullptr ||
        (strcmp(field, "messages") != 0 && strcmp(field, "prompt") != 0))
        return true;
    return may_hold_text(wording, question_of(json_object_get(record, field)));
}
