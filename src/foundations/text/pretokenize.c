#include "foundations/text/pretokenize.h"

#include <string.h>

#include "foundations/text/unicode.h"

#define CONTRACTIONS "(?i:'s|'t|'re|'ve|'m|'ll|'d)"
#define SPACES       "\\s*[\\r\\n]+|\\s+(?!\\S)|\\s+"
#define LEAD         "[^\\r\\n\\p{L}\\p{N}]?"
#define UPPER        "[\\p{Lu}\\p{Lt}\\p{Lm}\\p{Lo}\\p{M}]"
#define LOWER        "[\\p{Ll}\\p{Lm}\\p{Lo}\\p{M}]"

static const struct rule {
    const char *regex;
    /* Contractions match in either case, any one character may start a word of letters, and line
       ends attach to the text before them. */
    bool modern;
    bool marks; /* Combining marks count as letters. */
    /* The most digits in a word. 0 means any number, with an optional leading space. */
    uint8_t numbers;
    /* An uppercase letter after a lowercase one starts a word. Contractions attach to the preceding
       word, and slashes to preceding line ends. */
    bool cased;
    bool plain; /* The rule has no contractions, such as 's. */
} rules[] = {
    [GM_PRETOKENIZE_GPT2] =
        {"'s|'t|'re|'ve|'m|'ll|'d| ?\\p{L}+| ?\\p{N}+| ?[^\\s\\p{L}\\p{N}]+|\\s+(?!\\S)|\\s+",
         false, false, 0, false, false},
    [GM_PRETOKENIZE_LLAMA3] = {CONTRACTIONS "|[^\\r\\n\\p{L}\\p{N}]?\\p{L}+|\\p{N}{1,3}|"
                                            " ?[^\\s\\p{L}\\p{N}]+[\\r\\n]*|" SPACES,
                               true, false, 3, false, false},
    [GM_PRETOKENIZE_QWEN2] = {CONTRACTIONS "|[^\\r\\n\\p{L}\\p{N}]?\\p{L}+|\\p{N}|"
                                           " ?[^\\s\\p{L}\\p{N}]+[\\r\\n]*|" SPACES,
                              true, false, 1, false, false},
    [GM_PRETOKENIZE_QWEN35] = {CONTRACTIONS "|[^\\r\\n\\p{L}\\p{N}]?[\\p{L}\\p{M}]+|\\p{N}|"
                                            " ?[^\\s\\p{L}\\p{M}\\p{N}]+[\\r\\n]*|" SPACES,
                               true, true, 1, false, false},
    [GM_PRETOKENIZE_O200K] = {LEAD UPPER "*" LOWER "+" CONTRACTIONS "?|" LEAD UPPER "+" LOWER
                                         "*" CONTRACTIONS
                                         "?|\\p{N}{1,3}| ?[^\\s\\p{L}\\p{N}]+[\\r\\n/]*|" SPACES,
                              true, false, 3, true, false},
    [GM_PRETOKENIZE_TEKKEN] = {LEAD UPPER "*" LOWER "+|" LEAD UPPER "+" LOWER
                                          "*|\\p{N}| ?[^\\s\\p{L}\\p{N}]+[\\r\\n/]*|" SPACES,
                               true, false, 1, true, true},
};

/* Newer tokenizers of LFM2.5 write Llama 3's rule in this way. */
static const char llama3_short[] = "'(?i:[sdmt]|ll|ve|re)|" LEAD "\\p{L}+|\\p{N}{1,3}|"
                                   " ?[^\\s\\p{L}\\p{N}]+[\\r\\n]*|\\s*[\\r\\n]|\\s+(?!\\S)|\\s";

/* MiniCPM5's regex is equivalent to Llama 3's once no number has more than three digits. */
static const char llama3_any_number[] =
    CONTRACTIONS "|" LEAD "\\p{L}+|\\p{N}+| ?[^\\s\\p{L}\\p{N}]+[\\r\\n]*|" SPACES;

bool gm_pretokenize_find(const char *regex, bool short_numbers, enum gm_pretokenize *out)
{
    if (strcmp(regex, llama3_short) == 0 ||
        (short_numbers && strcmp(regex, llama3_any_number) == 0)) {
        *out = GM_PRETOKENIZE_LLAMA3;
        return true;
    }
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        if (rules[i].regex == NULL || strcmp(rules[i].regex, regex) != 0)
            continue;
        *out = (enum gm_pretokenize)i;
        return true;
    }
    return false;
}

/* One character; `size` is 0 at the end of the text. */
struct mark {
    uint32_t code;
    size_t size;
    enum gm_char_class class;
};

static struct mark char_at(const struct rule *rule, struct gm_bytes text, size_t at)
{
    struct mark found = {0, 0, GM_CHAR_OTHER};
    found.size = gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &found.code);
    if (found.size == 0)
        return found;
    found.class = gm_char_class(found.code);
    if (found.class == GM_CHAR_MARK)
        found.class = rule->marks ? GM_CHAR_LETTER : GM_CHAR_OTHER;
    return found;
}

/* Returns the end of the run of at most `most` characters of `class` that starts at `at`. */
static size_t char_class_run_end(const struct rule *rule, struct gm_bytes text, size_t at,
                                 enum gm_char_class class, size_t most)
{
    for (; most > 0; most--) {
        struct mark next = char_at(rule, text, at);
        if (next.size == 0 || next.class != class)
            break;
        at += next.size;
    }
    return at;
}

static size_t contraction_size(const struct rule *rule, struct gm_bytes text)
{
    static const char *const ends[] = {"s", "t", "re", "ve", "m", "ll", "d"};
    const uint8_t fold = rule->modern ? 0x20 : 0;
    if (rule->plain || text.size_bytes == 0 || text.data[0] != '\'')
        return 0;
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        size_t size = strlen(ends[i]), same = 0;
        while (same < size && same + 1 < text.size_bytes &&
               (text.data[same + 1] | fold) == (uint8_t)ends[i][same])
            same++;
        if (same == size)
            return size + 1;
    }
    /* In a case-insensitive match, the long s (U+017F) counts as an s. */
    return rule->modern && text.size_bytes >= 3 && memcmp(text.data, "'\xc5\xbf", 3) == 0 ? 3 : 0;
}

static size_t whitespace_word_size(const struct rule *rule, struct gm_bytes text)
{
    size_t at = 0, last = 0, line_end = 0;
    for (;;) {
        struct mark next = char_at(rule, text, at);
        if (next.size == 0 || next.class != GM_CHAR_SPACE)
            break;
        last = at;
        at += next.size;
        if (next.code == '\r' || next.code == '\n')
            line_end = at;
    }
    if (rule->modern && line_end > 0)
        return line_end;
    return at == text.size_bytes || last == 0 ? at : last;
}

/* Returns whether `first` may be the optional character before a word of letters. */
static bool may_precede_letters(struct mark first)
{
    return first.class != GM_CHAR_LETTER && first.class != GM_CHAR_NUMBER && first.code != '\r' &&
           first.code != '\n';
}

/* Matches uppercase letters followed by at least one lowercase letter, and returns the end, or 0.
   *capitals_end is then the end of the uppercase letters. Combining marks and caseless letters
   count as both cases. */
static size_t lowercase_run_end(struct gm_bytes text, size_t at, size_t *capitals_end)
{
    const struct rule *with_marks = &rules[GM_PRETOKENIZE_QWEN35];
    size_t end = 0;
    bool small = false;
    for (struct mark next; (next = char_at(with_marks, text, at)).class == GM_CHAR_LETTER;) {
        const enum gm_char_case kind = gm_char_case(next.code);
        if (small && kind == GM_CASE_UPPER)
            break;
        small = small || kind == GM_CASE_LOWER;
        at += next.size;
        end = kind == GM_CASE_UPPER ? end : at;
    }
    *capitals_end = at;
    return end;
}

/* Returns the length of a word under a case-sensitive rule, or 0, trying the regex's alternatives
   in order. A combining mark may lead a word, or else be a word by itself. */
static size_t cased_word_size(const struct rule *rule, struct gm_bytes text, struct mark first)
{
    const size_t from = may_precede_letters(first) ? first.size : 0;
    size_t capitals_end, end = lowercase_run_end(text, from, &capitals_end);
    if (end == 0 && gm_char_class(first.code) == GM_CHAR_MARK)
        end = first.size;
    if (end == 0 && capitals_end > from)
        end = capitals_end;
    if (end == 0)
        return 0;
    return end + contraction_size(rule, (struct gm_bytes){text.data + end, text.size_bytes - end});
}

/* Returns the length of the leading run of letters, digits or other symbols, or 0. The first
   character decides which, or the second if the first may lead such a run. */
static size_t word_size(const struct rule *rule, struct gm_bytes text, struct mark first)
{
    const bool space = first.code == ' ';
    const bool leads = rule->modern ? may_precede_letters(first) : space;
    struct mark second = char_at(rule, text, first.size);
    if (leads && second.size > 0 && second.class == GM_CHAR_LETTER)
        return char_class_run_end(rule, text, first.size, GM_CHAR_LETTER, SIZE_MAX);
    if (first.class == GM_CHAR_LETTER)
        return char_class_run_end(rule, text, 0, GM_CHAR_LETTER, SIZE_MAX);
    if (first.class == GM_CHAR_NUMBER)
        return char_class_run_end(rule, text, 0, GM_CHAR_NUMBER,
                                  rule->numbers > 0 ? rule->numbers : SIZE_MAX);
    if (space && second.size > 0 && second.class == GM_CHAR_NUMBER && rule->numbers == 0)
        return char_class_run_end(rule, text, 1, GM_CHAR_NUMBER, SIZE_MAX);
    size_t from = space ? 1 : 0;
    size_t end = char_class_run_end(rule, text, from, GM_CHAR_OTHER, SIZE_MAX);
    if (end == from)
        return 0;
    while (rule->modern && end < text.size_bytes &&
           (text.data[end] == '\r' || text.data[end] == '\n' ||
            (rule->cased && text.data[end] == '/')))
        end++;
    return end;
}

size_t gm_pretokenize_word_size(enum gm_pretokenize cut, struct gm_bytes text)
{
    size_t at = 0;
    if (cut == GM_PRETOKENIZE_NONE)
        return text.size_bytes;
    if (cut == GM_PRETOKENIZE_SPACES || cut == GM_PRETOKENIZE_EVERY_SPACE) {
        while (at < text.size_bytes && text.data[at] == ' ' &&
               (at == 0 || cut == GM_PRETOKENIZE_SPACES))
            at++;
        while (at < text.size_bytes && text.data[at] != ' ')
            at++;
        return at;
    }
    const struct rule *rule = &rules[cut];
    const struct mark first = char_at(rule, text, 0);
    size_t size = rule->cased ? cased_word_size(rule, text, first) : contraction_size(rule, text);
    if (size == 0)
        size = word_size(rule, text, first);
    return size > 0 ? size : whitespace_word_size(rule, text);
}
