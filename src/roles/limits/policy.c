#include "roles/limits/policy.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "foundations/tensors/profile.h"

enum { WORD_SIZE = GM_POLICY_COMMAND_SIZE };

/* Takes the next word of the current line, which ends at "\n", "#" or the end of the text. Returns
   false if there is none. */
static bool next_word_read(struct gm_bytes *text, char word[WORD_SIZE], bool *fits)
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

static void line_rest_skip(struct gm_bytes *text)
{
    const uint8_t *end = text->size_bytes > 0 ? memchr(text->data, '\n', text->size_bytes) : NULL;
    const size_t length = end != NULL ? (size_t)(end - text->data) + 1 : text->size_bytes;
    text->data += length;
    text->size_bytes -= length;
}

static enum gm_status unknown_condition_error(const char *word, struct gm_error *err)
{
    return gm_error_set(err, GM_INVALID,
                        "\"%s\", expected price>=CREDITS, minutes<=N, profile=NAME, job=ID or "
                        "owner=KEY",
                        word);
}

/* Narrows the range by the ">=" or "<=" and the number that follow the name in `word`. */
static enum gm_status bound_read(const char *word, bool price, uint64_t *min, uint64_t *max,
                                 struct gm_error *err)
{
    uint64_t value;
    const char *at = word + strlen(price ? "price" : "minutes");
    const bool least = strncmp(at, ">=", 2) == 0;
    if (!least && strncmp(at, "<=", 2) != 0)
        return unknown_condition_error(word, err);
    if ((price ? gm_text_credits("", at + 2, &value, NULL)
               : gm_text_u64("", at + 2, 0, UINT64_MAX, &value, NULL)) != GM_OK)
        return unknown_condition_error(word, err);
    if (least ? value > *min : value < *max)
        *(least ? min : max) = value;
    return *min <= *max ? GM_OK
                        : gm_error_set(err, GM_INVALID, "\"%s\" contradicts the other bound", word);
}

/* Sets a condition's value. All conditions of a line must hold, so of two values for the same
   condition one must be a prefix of the other, and the longer is kept. */
static enum gm_status value_set(const char *value, char *out, size_t size, struct gm_error *err)
{
    if (gm_text_starts_with(value, out))
        (void)snprintf(out, size, "%s", value);
    else if (!gm_text_starts_with(out, value))
        return gm_error_set(err, GM_INVALID,
                            "no job has both %s and %s: give each a line of its own", out, value);
    return GM_OK;
}

/* Copies hex digits in lower case, as they appear in offers. Returns false unless there are from 1
   to size - 1 of them and nothing else. */
static bool hex_copy(const char *text, char *out, size_t size)
{
    const size_t length = strlen(text);
    if (length == 0 || length >= size || strspn(text, "0123456789abcdefABCDEF") != length)
        return false;
    for (size_t i = 0; i <= length; i++)
        out[i] = (char)(text[i] >= 'A' && text[i] <= 'F' ? text[i] - 'A' + 'a' : text[i]);
    return true;
}

static enum gm_status owner_read(const char *text, gm_policy_key_load *key_load,
                                 struct gm_policy_line *line, struct gm_error *err)
{
    char hex[GM_KEY_HEX_SIZE];
    struct gm_key_public key;
    if (text[0] == '\0')
        return unknown_condition_error("owner=", err);
    if (!hex_copy(text, hex, sizeof hex)) {
        if (key_load(&key, text, err) != GM_OK)
            return gm_error_at(err, GM_INVALID, "owner= takes a public key's file or its digits");
        (void)gm_key_public_hex(hex, &key);
    } else if (strlen(hex) == sizeof hex - 1) {
        GM_TRY(key_load(&key, hex, err));
    }
    return value_set(hex, line->owner, sizeof line->owner, err);
}

static enum gm_status job_read(const char *text, struct gm_policy_line *line, struct gm_error *err)
{
    char hex[GM_POLICY_JOB_SIZE];
    if (!hex_copy(text, hex, sizeof hex))
        return gm_error_set(err, GM_INVALID,
                            "\"job=%s\", expected up to %d hex digits of a job's id", text,
                            GM_POLICY_JOB_SIZE - 1);
    return value_set(hex, line->job, sizeof line->job, err);
}

static enum gm_status profile_read(const char *text, struct gm_policy_line *line,
                                   struct gm_error *err)
{
    enum gm_profile profile;
    if (!gm_profile_find(text, &profile))
        return gm_error_set(err, GM_INVALID, "\"profile=%s\", expected " GM_PROFILE_NAMES "|%s",
                            text, gm_profile_name(GM_PROFILE_PRIVATE));
    return value_set(text, line->profile, sizeof line->profile, err);
}

static enum gm_status condition_read(const char *word, gm_policy_key_load *key_load,
                                     struct gm_policy_line *line, struct gm_error *err)
{
    if (gm_text_starts_with(word, "price"))
        return bound_read(word, true, &line->price_min, &line->price_max, err);
    if (gm_text_starts_with(word, "minutes"))
        return bound_read(word, false, &line->minutes_min, &line->minutes_max, err);
    if (gm_text_starts_with(word, "profile="))
        return profile_read(word + strlen("profile="), line, err);
    if (gm_text_starts_with(word, "job="))
        return job_read(word + strlen("job="), line, err);
    if (gm_text_starts_with(word, "owner="))
        return owner_read(word + strlen("owner="), key_load, line, err);
    if (line->word != GM_POLICY_ASK || line->command[0] != '\0')
        return unknown_condition_error(word, err);
    (void)snprintf(line->command, sizeof line->command, "%s", word);
    return GM_OK;
}

static bool action_parse(const char *text, enum gm_policy_word *out)
{
    static const char *const names[] = {"take", "leave", "ask"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        *out = (enum gm_policy_word)i;
        if (strcmp(text, names[i]) == 0)
            return true;
    }
    return false;
}

static enum gm_status line_read(struct gm_bytes *text, gm_policy_key_load *key_load,
                                struct gm_policy_line *line, struct gm_error *err)
{
    char word[WORD_SIZE];
    bool fits;
    while (next_word_read(text, word, &fits))
        GM_TRY(fits ? condition_read(word, key_load, line, err)
                    : gm_error_set(err, GM_INVALID, "a word has over %d bytes", WORD_SIZE - 1));
    if (line->word == GM_POLICY_ASK && line->command[0] == '\0')
        return gm_error_set(err, GM_INVALID, "ask needs a command");
    return GM_OK;
}

enum gm_status gm_policy_parse(const char *what, struct gm_bytes text, gm_policy_key_load *key_load,
                               struct gm_policy *out, struct gm_error *err)
{
    char word[WORD_SIZE];
    bool fits;
    out->count = 0;
    text = gm_text_mark_skip(text);
    for (uint32_t number = 1; text.size_bytes > 0; number++, line_rest_skip(&text)) {
        if (!next_word_read(&text, word, &fits))
            continue;
        struct gm_policy_line line = {
            .number = number, .price_max = UINT64_MAX, .minutes_max = UINT64_MAX};
        if (!action_parse(word, &line.word))
            return gm_error_set(err, GM_INVALID, "%s, line %u: \"%s\", expected take, leave or ask",
                                what, number, word);
        if (line_read(&text, key_load, &line, err) != GM_OK)
            return gm_error_at(err, GM_INVALID, "%s, line %u", what, number);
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
           gm_text_starts_with(deal->job, line->job) &&
           gm_text_starts_with(deal->owner, line->owner);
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
