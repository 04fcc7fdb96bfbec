#include "foundations/text/unicode.h"

#include "foundations/text/unicode_tables.def"

#define COUNT_OF(table) (sizeof(table) / sizeof *(table))

/* ---- tables ---- */

/* Looks `code` up in a sorted table of range starts. Each entry holds the range's first code point
   above the low `bits` bits, which hold its value. */
static uint32_t range_table_lookup(const uint32_t *starts, size_t count, unsigned bits,
                                   uint32_t code)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (starts[middle] >> bits <= code)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? 0 : starts[low - 1] & ((1u << bits) - 1);
}

static bool is_space(uint32_t code)
{
    if (code < 0x1680)
        return (code >= 0x09 && code <= 0x0d) || code == 0x20 || code == 0x85 || code == 0xa0;
    return (code >= 0x2000 && code <= 0x200a) || code == 0x1680 || code == 0x2028 ||
           code == 0x2029 || code == 0x202f || code == 0x205f || code == 0x3000;
}

enum gm_char_class gm_char_class(uint32_t code)
{
    if (code < 0x80) {
        if ((code | 0x20) >= 'a' && (code | 0x20) <= 'z')
            return GM_CHAR_LETTER;
        if (code >= '0' && code <= '9')
            return GM_CHAR_NUMBER;
        return is_space(code) ? GM_CHAR_SPACE : GM_CHAR_OTHER;
    }
    if (is_space(code))
        return GM_CHAR_SPACE;
    return (enum gm_char_class)range_table_lookup(class_starts, COUNT_OF(class_starts), 2, code);
}

enum gm_char_case gm_char_case(uint32_t code)
{
    if (code >= 'a' && code <= 'z')
        return GM_CASE_LOWER;
    return (enum gm_char_case)range_table_lookup(case_starts, COUNT_OF(case_starts), 2, code);
}

bool gm_char_is_punctuation(uint32_t code)
{
    return range_table_lookup(punctuation_starts, COUNT_OF(punctuation_starts), 1, code) != 0;
}

void gm_text_case_fold(struct gm_bytes text, struct gm_buf *out)
{
    enum { INDEX_BITS = 11 };
    for (size_t at = 0, size; at < text.size_bytes; at += size) {
        uint32_t code = 0;
        size = gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &code);
        size += size == 0;
        const uint32_t index =
            range_table_lookup(fold_starts, COUNT_OF(fold_starts), INDEX_BITS, code);
        if (index == 0)
            gm_buf_append(out, text.data + at, size);
        for (uint64_t parts = folds[index]; parts != 0; parts >>= 21) {
            uint8_t bytes[4];
            gm_buf_append(out, bytes, gm_utf8_write(bytes, parts & 0x1fffff));
        }
    }
}

static uint32_t combining_class(uint32_t code)
{
    return code < 0x300 ? 0 : range_table_lookup(order_starts, COUNT_OF(order_starts), 8, code);
}

/* ---- NFC: decomposition, canonical ordering and composition ---- */

enum {
    HANGUL = 0xac00,
    HANGUL_COUNT = 11172,
    /* The first leading consonant, vowel and trailing consonant of Hangul. TRAILING is one below
       the first, and means none. */
    LEADING = 0x1100,
    VOWEL = 0x1161,
    TRAILING = 0x11a7,
    LEADING_COUNT = 19,
    VOWEL_COUNT = 21,
    TRAILING_COUNT = 28,
    PARTS_MAX = 4, /* the longest decomposition of one character */
    PAIR_BITS = 21
};

static uint32_t singleton_decomposition(uint32_t code)
{
    size_t low = 0, high = COUNT_OF(singles);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (singles[middle] >> 32 < code)
            low = middle + 1;
        else
            high = middle;
    }
    return low < COUNT_OF(singles) && singles[low] >> 32 == code ? (uint32_t)singles[low] : code;
}

/* Returns the table entry that decomposes `code` into two characters, or NULL if there is none. */
static const uint64_t *pair_decomposition(uint32_t code)
{
    const uint64_t mask = (1u << PAIR_BITS) - 1;
    size_t low = 0, high = COUNT_OF(pairs_by_code);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if ((pairs[pairs_by_code[middle]] >> 1 & mask) < code)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == COUNT_OF(pairs_by_code) || (pairs[pairs_by_code[low]] >> 1 & mask) != code)
        return NULL;
    return &pairs[pairs_by_code[low]];
}

/* Writes the full canonical decomposition of `code`, and returns its length. */
static uint32_t decompose(uint32_t code, uint32_t out[static PARTS_MAX])
{
    uint32_t tail[PARTS_MAX], tail_count = 0, count = 0;
    uint32_t at = code - HANGUL;
    if (at < HANGUL_COUNT) {
        out[0] = LEADING + at / (VOWEL_COUNT * TRAILING_COUNT);
        out[1] = VOWEL + at / TRAILING_COUNT % VOWEL_COUNT;
        out[2] = TRAILING + at % TRAILING_COUNT;
        return out[2] == TRAILING ? 2 : 3;
    }
    code = singleton_decomposition(code);
    for (const uint64_t *pair = pair_decomposition(code); pair != NULL;
         pair = pair_decomposition(code)) {
        tail[tail_count++] =
            singleton_decomposition((uint32_t)(*pair >> (PAIR_BITS + 1)) & ((1u << PAIR_BITS) - 1));
        code = singleton_decomposition((uint32_t)(*pair >> (2 * PAIR_BITS + 1)));
    }
    out[count++] = code;
    while (tail_count > 0)
        out[count++] = tail[--tail_count];
    return count;
}

/* Returns the canonical composition of two characters, or 0 if they do not compose. */
static uint32_t code_points_compose(uint32_t first, uint32_t second)
{
    if (first - LEADING < LEADING_COUNT && second - VOWEL < VOWEL_COUNT)
        return HANGUL + ((first - LEADING) * VOWEL_COUNT + second - VOWEL) * TRAILING_COUNT;
    if (first - HANGUL < HANGUL_COUNT && (first - HANGUL) % TRAILING_COUNT == 0 &&
        second - TRAILING - 1 < TRAILING_COUNT - 1)
        return first + second - TRAILING;
    const uint64_t wanted = (uint64_t)first << PAIR_BITS | second;
    size_t low = 0, high = COUNT_OF(pairs);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (pairs[middle] >> (PAIR_BITS + 1) < wanted)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == COUNT_OF(pairs) || pairs[low] >> (PAIR_BITS + 1) != wanted || (pairs[low] & 1) == 0)
        return 0;
    return (uint32_t)(pairs[low] >> 1) & ((1u << PAIR_BITS) - 1);
}

/* No real text has this many combining marks on one letter. Longer runs are normalized in parts,
   which keeps the time linear. */
enum { RUN_MAX = 256 };

/* A starter and the characters that may combine with it. Each entry is a code point, with its
   combining class in the top 8 bits. */
struct run {
    uint32_t codes[RUN_MAX + PARTS_MAX];
    uint32_t count;
    struct gm_buf *out;
};

static void combining_marks_sort(struct run *run)
{
    for (uint32_t i = 1; i < run->count; i++) {
        uint32_t moved = run->codes[i], at = i;
        for (; moved >> 24 != 0 && at > 0 && run->codes[at - 1] >> 24 > moved >> 24; at--)
            run->codes[at] = run->codes[at - 1];
        run->codes[at] = moved;
    }
}

static void combining_marks_compose(struct run *run)
{
    const uint32_t blocked = UINT8_MAX + 1;
    /* `first` indexes the last starter (class 0), which marks compose with. */
    uint32_t kept = 1, first = 0;
    bool begun = run->codes[0] >> 24 == 0;
    uint32_t last = begun ? 0 : blocked;
    for (uint32_t i = 1; i < run->count; i++) {
        uint32_t order = run->codes[i] >> 24;
        uint32_t made =
            last < order || last == 0
                ? code_points_compose(run->codes[first] & 0xffffff, run->codes[i] & 0xffffff)
                : 0;
        if (made != 0) {
            run->codes[first] = made;
            continue;
        }
        if (order == 0) {
            first = kept;
            begun = true;
        }
        last = begun ? order : blocked;
        run->codes[kept++] = run->codes[i];
    }
    run->count = kept;
}

static void combining_run_flush(struct run *run)
{
    uint8_t text[4];
    if (run->count > 1) {
        combining_marks_sort(run);
        combining_marks_compose(run);
    }
    for (uint32_t i = 0; i < run->count; i++)
        gm_buf_append(run->out, text, gm_utf8_write(text, run->codes[i] & 0xffffff));
    run->count = 0;
}

static bool composes_with_previous(uint32_t code)
{
    if (code - VOWEL < VOWEL_COUNT || code - TRAILING < TRAILING_COUNT)
        return true;
    for (size_t i = 0; i < COUNT_OF(joiners) && joiners[i] <= code; i++) {
        if (joiners[i] == code)
            return true;
    }
    return false;
}

void gm_text_nfc(struct gm_bytes text, struct gm_buf *out)
{
    struct run run = {.count = 0, .out = out};
    uint32_t code, parts[PARTS_MAX];
    for (size_t at = 0, size; at < text.size_bytes; at += size) {
        size = gm_utf8_read((struct gm_bytes){text.data + at, text.size_bytes - at}, &code);
        if (size == 0)
            break;
        uint32_t count = code < 0xc0 ? 1 : decompose(code, parts);
        if (code < 0xc0)
            parts[0] = code;
        uint32_t order = combining_class(parts[0]);
        if ((order == 0 && !composes_with_previous(parts[0])) || run.count >= RUN_MAX)
            combining_run_flush(&run);
        for (uint32_t i = 0; i < count; i++)
            run.codes[run.count++] = combining_class(parts[i]) << 24 | parts[i];
    }
    combining_run_flush(&run);
}

bool gm_char_is_printable(uint32_t code)
{
    static const uint32_t hidden[][2] = {
        {0, 0x1f},          {0x7f, 0xa0},       {0xad, 0xad},       {0x600, 0x605},
        {0x61c, 0x61c},     {0x6dd, 0x6dd},     {0x70f, 0x70f},     {0x890, 0x891},
        {0x8e2, 0x8e2},     {0x1680, 0x1680},   {0x180e, 0x180e},   {0x2000, 0x200f},
        {0x2028, 0x202f},   {0x205f, 0x206f},   {0x3000, 0x3000},   {0xd800, 0xf8ff},
        {0xfdd0, 0xfdef},   {0xfeff, 0xfeff},   {0xfff0, 0xfffb},   {0xfffe, 0xffff},
        {0x110bd, 0x110bd}, {0x110cd, 0x110cd}, {0x13430, 0x1343f}, {0x1bca0, 0x1bca3},
        {0x1d173, 0x1d17a}, {0x1fffe, 0x1ffff}, {0x2fffe, 0x2ffff}, {0x3fffe, 0xe00ff},
        {0xe01f0, 0x10ffff}};
    size_t i = 0;
    while (code > hidden[i][1])
        i++;
    return code < hidden[i][0];
}
