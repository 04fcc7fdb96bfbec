/* Tests the parsing of CSV rows and cells, however the input is split into pieces. */
#include "gm_test.h"

#include "training/data/csv.h"

static struct gm_bytes bytes_of(const char *text)
{
    return (struct gm_bytes){(const uint8_t *)text, strlen(text)};
}

static void row_write(struct gm_csv *csv, struct gm_bytes row, struct gm_buf *out)
{
    const bool split = gm_csv_split(csv, row, 0, NULL) == GM_OK;
    for (size_t i = 0; split && i < csv->count; i++) {
        const struct gm_bytes cell = gm_csv_cell(csv, i);
        gm_buf_append(out, "|", i > 0);
        gm_buf_append(out, cell.data, cell.size_bytes);
    }
    gm_buf_append(out, split ? "/" : "!/", split ? 1 : 2);
}

/* `expected` has "|" between cells, "/" after each row, and "!" for a row that is refused. The text
   comes in two parts, which are divided at every place in turn. */
static void rows_check(char separator, const char *text, const char *expected)
{
    const struct gm_bytes whole = bytes_of(text);
    for (size_t first = 0; first <= whole.size_bytes; first++) {
        struct gm_bytes rest = {whole.data, first}, row;
        struct gm_csv csv;
        struct gm_buf out;
        gm_csv_init(&csv);
        gm_buf_init(&out, SIZE_MAX);
        csv.separator = separator;
        for (int last = 0; last < 2; last++) {
            while (gm_csv_row_next(&csv, &rest, last, &row)) {
                if (!gm_csv_row_empty(row))
                    row_write(&csv, row, &out);
            }
            rest.size_bytes += whole.size_bytes - first;
        }
        gm_buf_append(&out, "", 1);
        cr_assert_str_eq((const char *)out.data, expected, "divided at %zu: %s", first, out.data);
        gm_buf_fini(&out);
        gm_csv_fini(&csv);
    }
}

Test(csv, quotes_hold_separators_quotes_and_line_breaks)
{
    rows_check(',', "a,\"b,c\",\"say \"\"hi\"\"\"\n\"x\ny\",,\"\"\n", "a|b,c|say \"hi\"/x\ny||/");
    rows_check(',', "5\" disk,a, b , \"c\" \n", "5\" disk|a| b |c/");
    rows_check(';', "a,\"b;c\n", "a,\"b|c/");
    rows_check('\t', "\t\"a\tb\"\t\n", "|a\tb|/");
}

Test(csv, lines_end_in_any_way)
{
    rows_check(',', "a,\"b\rc\"\rd,e\r", "a|b\nc/d|e/");
    rows_check(',', "a,\"b\r\nc\"\r\n\r\n,\r\n\"\",\"\"\r\nd,e", "a|b\nc/d|e/");
    cr_assert_eq(gm_csv_row_lines(bytes_of("\"a\r\nb\rc\n\n\"")), 5);
}

Test(csv, a_wrong_quote_costs_only_its_row)
{
    rows_check(',', "a,\"b\nc,d\n", "!/c|d/");
    rows_check(',', "a,\"b\nc,\"d\"\n", "!/c|d/");
    rows_check(',', "\"say \\\"hi\\\"\",b\nc,d", "!/c|d/");
}

Test(csv, the_header_says_the_separator_and_the_columns)
{
    struct gm_csv csv;
    size_t at;
    cr_assert_eq(gm_csv_separator_of(bytes_of("\"a,b,c\";d"), ','), ';');
    cr_assert_eq(gm_csv_separator_of(bytes_of("a, b\tc\td"), ','), '\t');
    cr_assert_eq(gm_csv_separator_of(bytes_of("a"), '\t'), '\t');
    gm_csv_init(&csv);
    cr_assert(gm_csv_separator_line_parse(&csv, bytes_of("sep=|")));
    cr_assert_eq(gm_csv_split(&csv, bytes_of("T|t| Rpm\xc2\xa0|Id|ID"), 0, NULL), GM_OK);
    cr_assert(gm_csv_column_find(&csv, "t", &at, NULL) == GM_OK && at == 1);
    cr_assert(gm_csv_column_find(&csv, "rpm", &at, NULL) == GM_OK && at == 2);
    cr_assert(gm_csv_column_find(&csv, "rp", &at, NULL) == GM_OK && at == csv.count);
    cr_assert_eq(gm_csv_column_find(&csv, "id", &at, NULL), GM_INVALID);
    gm_csv_fini(&csv);
}
