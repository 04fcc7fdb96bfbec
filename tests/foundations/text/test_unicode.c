/* Tests UTF-8, character classes and normalization, with cases that expose outdated Unicode tables
   and careless decoders. */
#include "gm_test.h"

#include "foundations/text/unicode.h"

static struct gm_bytes bytes_of(const char *text)
{
    return (struct gm_bytes){(const uint8_t *)text, strlen(text)};
}

Test(unicode, takes_valid_utf8_alone)
{
    static const struct {
        const char *text;
        size_t valid;
    } cases[] = {
        {"", 0},
        {"a\u00e9\u65e5\U0001f469", 10},
        {"ab\xff", 2},
        {"\xc0\xaf", 0},          /* an overlong encoding */
        {"x\xe0\x80\x80", 1},     /* another overlong encoding */
        {"x\xed\xa0\x80", 1},     /* a UTF-16 surrogate */
        {"x\xf4\x90\x80\x80", 1}, /* beyond U+10FFFF */
        {"x\xe6\x97", 1},         /* a truncated sequence */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_eq(gm_utf8_valid_prefix_bytes(bytes_of(cases[i].text)), cases[i].valid,
                     "case %zu", i);
}

Test(unicode, writes_what_it_reads)
{
    for (uint32_t code = 1; code < 0x110000; code += 7) {
        uint8_t text[4];
        uint32_t found = 0;
        if (code >= 0xd800 && code < 0xe000)
            continue;
        const size_t size = gm_utf8_write(text, code);
        cr_assert_eq(gm_utf8_read((struct gm_bytes){text, size}, &found), size);
        cr_assert_eq(found, code);
    }
}

Test(unicode, knows_classes_of_characters)
{
    static const struct {
        uint32_t code;
        enum gm_char_class class;
    } cases[] = {
        {'a', GM_CHAR_LETTER},     {0xaa, GM_CHAR_LETTER},  {0x65e5, GM_CHAR_LETTER},
        {'7', GM_CHAR_NUMBER},     {0xbd, GM_CHAR_NUMBER},  {0x216b, GM_CHAR_NUMBER},
        {0x301, GM_CHAR_MARK},     {0x94d, GM_CHAR_MARK},   {' ', GM_CHAR_SPACE},
        {0x85, GM_CHAR_SPACE},     {0x3000, GM_CHAR_SPACE}, {0x180e, GM_CHAR_OTHER},
        {0x200b, GM_CHAR_OTHER},   {'_', GM_CHAR_OTHER},    {0x1f469, GM_CHAR_OTHER},
        {0x1e030, GM_CHAR_LETTER}, /* This letter is new in Unicode 15. */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_eq(gm_char_class(cases[i].code), cases[i].class, "U+%04X", cases[i].code);
}

Test(unicode, composes_and_orders)
{
    static const char *const cases[][2] = {
        {"e\u0301", "\u00e9"},
        {"\u212b", "\u00c5"},               /* The angstrom sign becomes a letter. */
        {"q\u0307\u0323", "q\u0323\u0307"}, /* Combining marks are reordered. */
        {"\u1e9b\u0323", "\u1e9b\u0323"},   /* No composed letter has both marks. */
        {"\u1100\u1161\u11a8", "\uac01"},   /* Hangul syllables are composed by formula. */
        {"\u0958", "\u0915\u093c"},         /* This letter is excluded from composition. */
        {"a\u0315\u0300\u05ae\u0300b", "\u00e0\u05ae\u0300\u0315b"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_buf out;
        gm_buf_init(&out, 256);
        gm_text_nfc(bytes_of(cases[i][0]), &out);
        cr_assert(gm_bytes_equal(gm_buf_view(&out), bytes_of(cases[i][1])), "case %zu", i);
        gm_buf_fini(&out);
    }
}
