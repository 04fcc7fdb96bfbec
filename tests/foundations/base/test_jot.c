#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "foundations/base/json/json_write.h"

static void expect(struct gm_buf *out, const char *wanted)
{
    cr_assert_eq(out->status, GM_OK);
    gm_buf_append(out, "", 1);
    cr_assert_str_eq((const char *)out->data, wanted);
    gm_buf_fini(out);
}

Test(jot, puts_commas_where_they_belong)
{
    struct gm_buf out;
    gm_buf_init(&out, 1 << 16);
    gm_json_write_open(&out, NULL, '{');
    gm_json_write_u64(&out, "a", UINT64_MAX);
    gm_json_write_open(&out, "b", '[');
    gm_json_write_close(&out, ']');
    gm_json_write_open(&out, "c", '[');
    gm_json_write_real(&out, NULL, 0.1);
    gm_json_write_real(&out, NULL, NAN);
    gm_json_write_bool(&out, NULL, true);
    gm_json_write_hex(&out, NULL, (const uint8_t *)"\x0a\xff", 2);
    gm_json_write_close(&out, ']');
    gm_json_write_close(&out, '}');
    expect(&out, "{\"a\":18446744073709551615,\"b\":[],\"c\":[0.1,null,true,\"0aff\"]}");
}

Test(jot, keeps_text_as_text)
{
    static const struct {
        const char *text, *wanted;
    } cases[] = {
        {"", "\"\""},
        {"a plain one, 1/2", "\"a plain one, 1/2\""},
        {"</script>&", "\"\\u003c/script\\u003e\\u0026\""},
        {"\"\\'\n\x7f", "\"\\u0022\\u005c\\u0027\\u000a\\u007f\""},
        {"M\xc3\xbchle \xe2\x82\xac \xf0\x9f\x98\x80",
         "\"M\xc3\xbchle \xe2\x82\xac \xf0\x9f\x98\x80\""},
        /* Invalid UTF-8: a lone continuation byte, a truncated sequence, an overlong one, a
           surrogate, and a code point beyond U+10FFFF. */
        {"\xbc", "\"\\ufffd\""},
        {"\xe2\x82", "\"\\ufffd\\ufffd\""},
        {"\xc0\xaf", "\"\\ufffd\\ufffd\""},
        {"\xed\xa0\x80", "\"\\ufffd\\ufffd\\ufffd\""},
        {"\xf5\x80\x80\x80", "\"\\ufffd\\ufffd\\ufffd\\ufffd\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gm_buf out;
        gm_buf_init(&out, 1 << 16);
        gm_json_write_text(&out, NULL, cases[i].text);
        expect(&out, cases[i].wanted);
    }
}
