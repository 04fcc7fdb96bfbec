#include "limits/policy.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

enum { WORD_SIZE = GM_POLICY_COMMAND_SIZE };

/* The next word of a line that ends with "\n", "#" or the text; false: there is none. */
static bool word_take(struct gm_bytes *text, char word[WORD_SIZE], bool *fits)
{
    static const char ends[] = {' ', '\t', '\r', '\n', '#'};
    size_t length = 0;
    while (text->size_bytes > 0 && (*text->data == ' ' || *text->data == '\t')) {
        text->data++;
        text->size_bytes--;
    }
    while (length < text->size_bytes && memchr(ends, text->data[length], sizeof ends) == NULL)
        length++;
    *fits = length < WORD_SIZE;
    (void)snprintf(word, WORD_SIZE, "%.*s", (int)(*fits ? length : 0), (const char *)text->data);
    text->data += length;
    text->size_bytes -= length;
    return length > 0;
}

static void rest_skip(struct gm_bytes *text)
{
    const uint8_t *end = text->size_bytes > 0 ? memchr(text->data, '\n', text->size_bytes) : NULL;
    const size_t length = end != NULL ? (size_t)(end - text->data) + 1 : text->size_bytes;
    text->data += length;
    text->size_bytes -= length;
}

/* ">=" or "<=", and a number that `read` understands. */
static bool bound_read(const char *at, bool price, uint64_t *min, uint64_t *max)
{
    uint64_t value;
    const bool least = strncmp(at, ">=", 2) == 0;
    if (!least && strncmp(at, "<=", 2) != 0)
        return false;
    const enum gm_status status = price ? gm_text_credits("", at + 2, &value, NULL)
                                        : gm_text_u64("", at + 2, 0, UINT64_MAX, &value, NULL);
    *(least ? min : max) = value;
    return status == GM_OK;
}

/* What stands behind "NAME=", if it fits. */
static bool text_read(const char *text, char *out, size_t size)
{
    const size_t length = strlen(text);
    if (length == 0 || length >= size)
        return false;
    memcpy(out, text, length + 1);
    return true;
}

static bool condition_read(const char *word, struct gm_policy_line *line)
{
    if (strncmp(word, "price", 5) == 0)
        return bound_read(word + 5, true, &line->price_min, &line->price_max);
    if (strncmp(word, "minutes", 7) == 0)
        return bound_read(word + 7, false, &line->minutes_min, &line->minutes_max);
    if (strncmp(word, "profile=", 8) == 0)
        return text_read(word + 8, line->profile, sizeof line->profile);
    if (strncmp(word, "job=", 4) == 0)
        return text_read(word + 4, line->job, sizeof line->job);
    if (strncmp(word, "owner=", 6) == 0)
        return text_read(word + 6, line->owner, sizeof line->owner);
    return line->word == GM_POLICY_ASK && line->command[0] == '\0' &&
           text_read(word, line->command, sizeof line->command);
}

static bool word_read(const char *text, enum gm_policy_word *out)
{
    static const char *const names[] = {"take", "leave", "ask"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        *out = (enum gm_policy_word)i;
        if (strcmp(text, names[i]) == 0)
            return true;
    }
    return false;
}

static enum gm_status line_read(const char *what, struct gm_bytes *text,
                                struct gm_policy_line *line, struct gm_error *err)
{
    char word[WORD_SIZE];
    bool fits;
    while (word_take(text, word, &fits)) {
        if (!fits || !condition_read(word, line))
            return gm_error_set(err, GM_INVALID,
                                "%s, line %u: \"%s\", expected price>=CREDITS, minutes<=N, "
                                "profile=NAME, job=ID or owner=KEY",
                                what, line->number, word);
    }
    if (line->word == GM_POLICY_ASK && line->command[0] == '\0')
        return gm_error_set(err, GM_INVALID, "%s, line %u: ask needs a command", what,
                            line->number);
    return GM_OK;
}

enum gm_status gm_policy_parse(const char *what, struct gm_bytes text, struct gm_policy *out,
                               struct gm_error *err)
{
    char word[WORD_SIZE];
    bool fits;
    out->count = 0;
    for (uint32_t number = 1; text.size_bytes > 0; number++, rest_skip(&text)) {
        if (!word_take(&text, word, &fits))
            continue;
        struct gm_policy_line line = {
            .number = number, .price_max = UINT64_MAX, .minutes_max = UINT64_MAX};
        if (!word_read(word, &line.word))
            return gm_error_set(err, GM_INVALID, "%s, line %u: \"%s\", expected take, leave or ask",
                                what, number, word);
        GM_TRY(line_read(what, &text, &line, err));
        if (out->count == GM_POLICY_LINES_MAX)
            return gm_error_set(err, GM_INVALID, "%s: more than %d rules", what,
                                GM_POLICY_LINES_MAX);
        out->lines[out->count++] = line;
    }
    return GM_OK;
}

static bool fits_line(const struct gm_policy_line *line, const struct gm_policy_deal *deal)
{
    return deal->price >= line->price_min && deal->price <= line->price_max &&
           deal->minutes >= line->minutes_min && deal->minutes <= line->minutes_max &&
           (line->profile[0] == '\0' || strcmp(line->profile, deal->profile) == 0) &&
           strncmp(line->job, deal->job, strlen(line->job)) == 0 &&
           strncmp(line->owner, deal->owner, strlen(line->owner)) == 0;
}

const struct gm_policy_line *gm_policy_find(const struct gm_policy *policy,
                                            const struct gm_policy_deal *deal)
{
    for (uint32_t i = 0; i < policy->count; i++) {
        if (fits_line(&policy->lines[i], deal))
            return &policy->lines[i];
    }
    return NULL;
}
