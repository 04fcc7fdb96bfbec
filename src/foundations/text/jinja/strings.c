/* Python's string operations and methods, implemented on UTF-8. */
#include "foundations/text/jinja/value.h"
#include "foundations/text/unicode.h"

static bool is_continuation(char byte)
{
    return ((uint8_t)byte & 0xc0) == 0x80;
}

size_t gm_jj_char_decode(struct value string, size_t offset, uint32_t *code)
{
    const uint8_t *at = (const uint8_t *)string.text + offset;
    *code = *at;
    size_t width = *at < 0x80 ? 1 : gm_utf8_read((struct gm_bytes){at, string.size - offset}, code);
    return width ? width : 1; /* A Jansson string can hold invalid UTF-8, so always advance. */
}

/* Returns the first or last character of a nonempty string. */
static struct value first_or_last_char(struct value s, enum side side, uint32_t *code)
{
    size_t at = side == LEFT ? 0 : s.size - 1;
    while (at > 0 && is_continuation(s.text[at]))
        at--;
    size_t width = gm_jj_char_decode(s, at, code);
    return SPAN(s.text + at, width);
}

static struct value bytes_drop(struct value s, enum side side, size_t size_bytes)
{
    return SPAN(s.text + (side == LEFT ? size_bytes : 0), s.size - size_bytes);
}

void gm_jj_put_char(struct machine *m, uint32_t code)
{
    uint8_t bytes[4];
    gm_jj_put_bytes(m, bytes, gm_utf8_write(bytes, code));
}

static bool is_space(uint32_t code)
{
    return (code >= 0x1c && code <= 0x1f) || gm_char_class(code) == GM_CHAR_SPACE;
}

size_t gm_jj_char_count(struct machine *m, struct value string)
{
    if (m->cursor.string.text == string.text && m->cursor.string.size == string.size)
        return m->cursor.length;
    size_t length = 0;
    gm_jj_steps_charge(m, string.size / BYTES_PER_STEP);
    for (size_t i = 0; i < string.size; i++)
        length += i == 0 || !is_continuation(string.text[i]);
    /* Do not cache a single character, which would evict the string that it came from. */
    if (string.size > 4) {
        m->cursor.string = string;
        m->cursor.length = length;
        m->cursor.index = m->cursor.offset = 0;
    }
    return length;
}

static size_t char_byte_offset(struct machine *m, struct value s, size_t index)
{
    size_t length = gm_jj_char_count(m, s);
    if (length == s.size || index == 0 || index == length)
        return index == length ? s.size : index;
    size_t i = s.size > 4 ? m->cursor.index : 0, at = s.size > 4 ? m->cursor.offset : 0;
    gm_jj_steps_charge(m, (i < index ? index - i : i - index) / 2);
    while (i < index)
        i += !is_continuation(s.text[++at]);
    while (i > index)
        i -= !is_continuation(s.text[--at]);
    if (s.size > 4) {
        m->cursor.index = i;
        m->cursor.offset = at;
    }
    return at;
}

struct value gm_jj_substring(struct machine *m, struct value string, size_t begin, size_t end)
{
    size_t from = char_byte_offset(m, string, begin), to = char_byte_offset(m, string, end);
    return SPAN(string.text + from, to - from);
}

int64_t gm_jj_find(struct machine *m, struct value string, struct value part, enum side from)
{
    if (part.size > string.size)
        return -1;
    size_t last = string.size - part.size;
    if (part.size == 0)
        return from == LEFT ? 0 : (int64_t)last;
    for (size_t i = 0; i <= last; i++) {
        if (from == LEFT) {
            const char *hit = memchr(string.text + i, part.text[0], last - i + 1);
            size_t skipped = hit ? (size_t)(hit - string.text) - i : last - i;
            gm_jj_steps_charge(m, skipped / BYTES_PER_STEP);
            i += skipped;
        }
        size_t at = from == LEFT ? i : last - i;
        gm_jj_steps_charge(m, 1 + part.size / 64);
        if (memcmp(string.text + at, part.text, part.size) == 0)
            return (int64_t)at;
    }
    return -1;
}

struct value gm_jj_strip(struct machine *m, struct value string, struct value chars, enum side side)
{
    if (side == BOTH)
        return gm_jj_strip(m, gm_jj_strip(m, string, chars, LEFT), chars, RIGHT);
    if (gm_jj_is_given(chars))
        gm_jj_string_require(m, chars);
    while (string.size > 0) {
        uint32_t code;
        struct value c = first_or_last_char(string, side, &code);
        gm_jj_steps_charge(m, 1);
        if (gm_jj_is_given(chars) ? gm_jj_find(m, chars, c, LEFT) < 0 : !is_space(code))
            break;
        string = bytes_drop(string, side, c.size);
    }
    return string;
}

struct value gm_jj_replace(struct machine *m, struct value string, struct value old,
                           struct value new, struct value count)
{
    int64_t most = gm_jj_is_given(count) ? gm_jj_integer_require(m, count) : -1, done = 0;
    size_t mark = gm_jj_stack_mark(m);
    for (; done != most; done++) {
        uint32_t code;
        int64_t at = gm_jj_find(m, string, old, LEFT);
        if (old.size == 0 && done > 0) /* the empty string is found after each character */
            at = string.size > 0 ? (int64_t)gm_jj_char_decode(string, 0, &code) : -1;
        if (at < 0)
            break;
        gm_jj_put_bytes(m, string.text, (size_t)at);
        gm_jj_print(m, new);
        string = bytes_drop(string, LEFT, (size_t)at + old.size);
    }
    if (done == 0)
        return SPAN(string.text, string.size);
    gm_jj_print(m, string);
    return gm_jj_stack_take(m, mark, STRING);
}

struct value gm_jj_lines_split(struct machine *m, struct value string, bool keep_ends)
{
    size_t mark = gm_jj_stack_mark(m), begin = 0;
    gm_jj_steps_charge(m, string.size / 2);
    for (size_t at = 0, width; at < string.size; at += width) {
        uint32_t c;
        width = gm_jj_char_decode(string, at, &c);
        if (!(c >= '\n' && c <= '\r') && !(c >= 0x1c && c <= 0x1e) && c != 0x85 && c != 0x2028 &&
            c != 0x2029)
            continue;
        width += c == '\r' && at + 1 < string.size && string.text[at + 1] == '\n';
        gm_jj_push(m, SPAN(string.text + begin, at - begin + (keep_ends ? width : 0)));
        begin = at + width;
    }
    if (begin < string.size)
        gm_jj_push(m, bytes_drop(string, LEFT, begin));
    return gm_jj_stack_take(m, mark, LIST);
}

/* ---- case ---- */

/* Converts a letter of the common alphabets to upper or lower case. Other characters that may have
   a case are refused. */
static uint32_t recase(struct machine *m, uint32_t code, bool upper)
{
    /* Each row is a range of uppercase letters and the offset to their lowercase forms. With an
       offset of 1, the two cases alternate. */
    static const uint32_t capitals[][3] = {
        {'A', 'Z', 32},      {0xc0, 0xd6, 32},    {0xd8, 0xde, 32},    {0x100, 0x12e, 1},
        {0x132, 0x136, 1},   {0x139, 0x147, 1},   {0x14a, 0x176, 1},   {0x179, 0x17d, 1},
        {0x1a0, 0x1a4, 1},   {0x1af, 0x1af, 1},   {0x1f8, 0x21e, 1},   {0x391, 0x3a1, 32},
        {0x3a4, 0x3ab, 32},  {0x400, 0x40f, 80},  {0x410, 0x42f, 32},  {0x48a, 0x4be, 1},
        {0x1e00, 0x1e94, 1}, {0x1ea0, 0x1efe, 1}, {0xff21, 0xff3a, 32}};
    static const uint32_t cased[][2] = {{0xb5, 0xb5},       {0xdf, 0xdf},       {0xff, 0x2af},
                                        {0x345, 0x345},     {0x370, 0x587},     {0x10a0, 0x10ff},
                                        {0x13a0, 0x13ff},   {0x1c80, 0x1cbf},   {0x1d79, 0x1d8e},
                                        {0x1e00, 0x1fff},   {0x2126, 0x2184},   {0x24b6, 0x24e9},
                                        {0x2c00, 0x2d2f},   {0xa640, 0xa7ff},   {0xab53, 0xabbf},
                                        {0xfb00, 0xfb17},   {0x10400, 0x105bf}, {0x10c80, 0x10d8f},
                                        {0x118a0, 0x118df}, {0x16e40, 0x16edf}, {0x1e900, 0x1e943}};
    for (size_t i = 0; i < sizeof capitals / sizeof *capitals && code >= capitals[i][0]; i++) {
        uint32_t first = capitals[i][0], last = capitals[i][1], distance = capitals[i][2];
        bool small = distance == 1 ? (code - first) % 2 : code > last;
        uint32_t capital = small ? code - distance : code;
        if (capital >= first && capital <= last)
            return upper ? capital : capital + distance;
    }
    if (!upper && (code <= 0xff || code == 0x131 || (code >= 0x3ac && code <= 0x3ce)))
        return code;
    for (size_t i = 0; i < sizeof cased / sizeof *cased && code >= cased[i][0]; i++)
        if (code <= cased[i][1])
            gm_jj_refuse(m, "changing the case of U+%04X", code);
    return code;
}

static bool is_ascii_letter(uint32_t code)
{
    return (code | 32) >= 'a' && (code | 32) <= 'z';
}

struct value gm_jj_recase(struct machine *m, struct value string, enum casing casing)
{
    size_t mark = gm_jj_stack_mark(m);
    bool upper = casing != LOWER;
    for (size_t at = 0; at < string.size;) {
        uint32_t code;
        at += gm_jj_char_decode(string, at, &code);
        if (casing == TITLE_METHOD && code >= 0x80)
            gm_jj_refuse(m, "title() outside ASCII");
        gm_jj_steps_charge(m, code < 0x80 ? 0 : 4);
        gm_jj_put_char(m, recase(m, code, upper));
        if (casing == TITLE_FILTER)
            upper = is_space(code) || (code > 0 && code < 0x80 && strchr("-({[<", (int)code));
        else
            upper = casing == UPPER || (casing == TITLE_METHOD && !is_ascii_letter(code));
    }
    return gm_jj_stack_take(m, mark, STRING);
}

/* ---- methods ---- */

static struct value change_case(struct machine *m, const struct call *c)
{
    return gm_jj_recase(m, c->self, c->variant);
}

static struct value strip(struct machine *m, const struct call *c)
{
    return gm_jj_strip(m, c->self, c->arg[0], c->variant);
}

static bool has_prefix_or_suffix(struct machine *m, struct value s, struct value part,
                                 enum side side)
{
    gm_jj_steps_charge(m, 1 + gm_jj_string_require(m, part).size / BYTES_PER_STEP);
    return part.size <= s.size &&
           memcmp(s.text + (side == LEFT ? 0 : s.size - part.size), part.text, part.size) == 0;
}

/* Applies a method's optional `start` and `end` arguments. *part is the selected text, and *skipped
   the number of characters before it. Returns false if start is beyond end, in which case not even
   the empty string matches. */
static bool search_range_apply(struct machine *m, const struct call *c, struct value *part,
                               int64_t *skipped)
{
    *part = c->self;
    *skipped = 0;
    if (!gm_jj_is_given(c->arg[1]) && !gm_jj_is_given(c->arg[2]))
        return true;
    int64_t length = (int64_t)gm_jj_char_count(m, c->self), bounds[2] = {0, length};
    for (int i = 0; i < 2; i++) {
        int64_t at =
            gm_jj_is_given(c->arg[1 + i]) ? gm_jj_integer_require(m, c->arg[1 + i]) : bounds[i];
        bounds[i] = at >= 0 ? at : at + length > 0 ? at + length : 0;
    }
    int64_t end = bounds[1] < length ? bounds[1] : length;
    if (bounds[0] > end)
        return false;
    *skipped = bounds[0];
    *part = gm_jj_substring(m, c->self, (size_t)bounds[0], (size_t)end);
    return true;
}

static struct value starts_or_ends_with(struct machine *m, const struct call *c)
{
    struct value s, parts = c->arg[0];
    int64_t skipped;
    bool open = search_range_apply(m, c, &s, &skipped);
    for (size_t i = 0; i < (parts.kind == TUPLE ? parts.size : 1); i++)
        if (has_prefix_or_suffix(m, s, parts.kind == TUPLE ? parts.items[i] : parts, c->variant) &&
            open)
            return BOOL_OF(true);
    return BOOL_OF(false);
}

static struct value remove_prefix_or_suffix(struct machine *m, const struct call *c)
{
    bool found = has_prefix_or_suffix(m, c->self, c->arg[0], c->variant);
    return bytes_drop(c->self, c->variant, found ? c->arg[0].size : 0);
}

static struct value find(struct machine *m, const struct call *c)
{
    struct value s, part = gm_jj_string_require(m, c->arg[0]);
    int64_t skipped,
        at = search_range_apply(m, c, &s, &skipped) ? gm_jj_find(m, s, part, c->variant) : -1;
    return INT_OF(at < 0 ? -1 : skipped + (int64_t)gm_jj_char_count(m, SPAN(s.text, at)));
}

static struct value find_or_raise(struct machine *m, const struct call *c)
{
    struct value index = find(m, c);
    if (index.integer < 0)
        gm_jj_raise(m, "substring not found");
    return index;
}

static struct value count_substring(struct machine *m, const struct call *c)
{
    struct value s, part = gm_jj_string_require(m, c->arg[0]);
    int64_t skipped, found = 0;
    if (!search_range_apply(m, c, &s, &skipped))
        return INT_OF(0);
    if (part.size == 0)
        return INT_OF(gm_jj_char_count(m, s) + 1);
    for (int64_t at; (at = gm_jj_find(m, s, part, LEFT)) >= 0; found++)
        s = bytes_drop(s, LEFT, (size_t)at + part.size);
    return INT_OF(found);
}

static struct value replace(struct machine *m, const struct call *c)
{
    return gm_jj_replace(m, c->self, gm_jj_string_require(m, c->arg[0]),
                         gm_jj_string_require(m, c->arg[1]), c->arg[2]);
}

/* Returns the number of bytes from the given side to the nearest separator, or to whitespace if no
   separator is given. */
static size_t bytes_until_separator(struct machine *m, struct value s, struct value separator,
                                    enum side side)
{
    if (gm_jj_is_given(separator)) {
        int64_t at = gm_jj_find(m, s, separator, side);
        return at < 0 ? s.size : side == LEFT ? (size_t)at : s.size - (size_t)at - separator.size;
    }
    struct value rest = s;
    while (rest.size > 0) {
        uint32_t code;
        size_t width = first_or_last_char(rest, side, &code).size;
        if (is_space(code))
            break;
        rest = bytes_drop(rest, side, width);
    }
    gm_jj_steps_charge(m, s.size - rest.size);
    return s.size - rest.size;
}

static struct value split(struct machine *m, const struct call *c)
{
    struct value rest = c->self, separator = c->arg[0];
    enum side side = c->variant;
    int64_t most = c->arg[1].kind == MISSING ? -1 : gm_jj_integer_require(m, c->arg[1]);
    if (gm_jj_is_given(separator) && gm_jj_string_require(m, separator).size == 0)
        gm_jj_raise(m, "empty separator");
    size_t mark = gm_jj_stack_mark(m);
    for (int64_t done = 0;; done++) {
        if (!gm_jj_is_given(separator) && (rest = gm_jj_strip(m, rest, NOTHING, side)).size == 0)
            break;
        size_t size = done == most ? rest.size : bytes_until_separator(m, rest, separator, side);
        gm_jj_push(m, bytes_drop(rest, BOTH - side, rest.size - size));
        if (size == rest.size)
            break;
        rest = bytes_drop(rest, side, size + separator.size);
    }
    struct value list = gm_jj_stack_take(m, mark, LIST);
    return side == LEFT ? list
                        : gm_jj_slice(m, list, (struct value[]){NOTHING, NOTHING, INT_OF(-1)});
}

static struct value partition(struct machine *m, const struct call *c)
{
    struct value s = c->self, separator = gm_jj_string_require(m, c->arg[0]);
    if (separator.size == 0)
        gm_jj_raise(m, "empty separator");
    int64_t at = gm_jj_find(m, s, separator, c->variant);
    if (at < 0) {
        at = c->variant == LEFT ? s.size : 0;
        separator = TEXT("");
    }
    size_t mark = gm_jj_stack_mark(m);
    gm_jj_push(m, SPAN(s.text, at));
    gm_jj_push(m, separator);
    gm_jj_push(m, bytes_drop(s, LEFT, (size_t)at + separator.size));
    return gm_jj_stack_take(m, mark, TUPLE);
}

static struct value split_lines(struct machine *m, const struct call *c)
{
    return gm_jj_lines_split(m, c->self,
                             c->arg[0].kind != MISSING && gm_jj_integer_require(m, c->arg[0]));
}

static struct value join(struct machine *m, const struct call *c)
{
    struct value list = gm_jj_to_list(m, c->arg[0]);
    size_t mark = gm_jj_stack_mark(m);
    for (size_t i = 0; i < list.size; i++) {
        gm_jj_print(m, i > 0 ? c->self : TEXT(""));
        gm_jj_print(m, gm_jj_string_require(m, list.items[i]));
    }
    return gm_jj_stack_take(m, mark, STRING);
}

enum { DIGITS = 1, LETTERS = 2, SPACES = 4 };

static struct value all_chars_in_class(struct machine *m, const struct call *c)
{
    for (size_t at = 0; at < c->self.size;) {
        uint32_t code;
        at += gm_jj_char_decode(c->self, at, &code);
        gm_jj_steps_charge(m, code < 0x80 ? 1 : 4);
        enum gm_char_class class = gm_char_class(code);
        if (class == GM_CHAR_NUMBER && code >= 0x80 && (c->variant & DIGITS))
            gm_jj_refuse(m, "classifying the number U+%04X", code);
        int found = (class == GM_CHAR_NUMBER ? DIGITS : 0) |
                    (class == GM_CHAR_LETTER ? LETTERS : 0) | (is_space(code) ? SPACES : 0);
        if (!(found & c->variant))
            return BOOL_OF(false);
    }
    return BOOL_OF(c->self.size > 0);
}

const struct builtin gm_jj_string_methods[] = {
    {"split", split, "sep maxsplit", 0, LEFT},
    {"rsplit", split, "sep maxsplit", 0, RIGHT},
    {"strip", strip, "_", 0, BOTH},
    {"lstrip", strip, "_", 0, LEFT},
    {"rstrip", strip, "_", 0, RIGHT},
    {"startswith", starts_or_ends_with, "_ _ _", 1, LEFT},
    {"endswith", starts_or_ends_with, "_ _ _", 1, RIGHT},
    {"removeprefix", remove_prefix_or_suffix, "_", 1, LEFT},
    {"removesuffix", remove_prefix_or_suffix, "_", 1, RIGHT},
    {"find", find, "_ _ _", 1, LEFT},
    {"rfind", find, "_ _ _", 1, RIGHT},
    {"index", find_or_raise, "_ _ _", 1, LEFT},
    {"rindex", find_or_raise, "_ _ _", 1, RIGHT},
    {"partition", partition, "_", 1, LEFT},
    {"rpartition", partition, "_", 1, RIGHT},
    {"count", count_substring, "_ _ _", 1, 0},
    {"replace", replace, "_ _ _", 2, 0},
    {"splitlines", split_lines, "keepends", 0, 0},
    {"join", join, "_", 1, 0},
    {"format", gm_jj_format, NULL, 0, 0},
    {"lower", change_case, "", 0, LOWER},
    {"upper", change_case, "", 0, UPPER},
    {"capitalize", change_case, "", 0, CAPITALIZE},
    {"title", change_case, "", 0, TITLE_METHOD},
    {"isdigit", all_chars_in_class, "", 0, DIGITS},
    {"isalpha", all_chars_in_class, "", 0, LETTERS},
    {"isalnum", all_chars_in_class, "", 0, DIGITS | LETTERS},
    {"isspace", all_chars_in_class, "", 0, SPACES},
    {0},
};
