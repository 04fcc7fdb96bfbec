/* Fuzzes the CSV parser. Every row must consume input, and its cells must stay the same when they
   are quoted and parsed again. */
#include "again.h"
#include "training/data/csv.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

static void cells_write(const struct gm_csv *csv, struct gm_buf *out)
{
    for (size_t i = 0; i < csv->count; i++) {
        const struct gm_bytes cell = gm_csv_cell(csv, i);
        assert(gm_csv_cell_trimmed(csv, i).size_bytes <= cell.size_bytes);
        gm_buf_append(out, &csv->separator, i > 0);
        gm_buf_append(out, "\"", 1);
        for (size_t at = 0; at < cell.size_bytes; at++) {
            gm_buf_append(out, &cell.data[at], 1);
            gm_buf_append(out, "\"", cell.data[at] == '"');
        }
        gm_buf_append(out, "\"", 1);
    }
}

static void row_check(struct gm_csv *csv, struct gm_bytes row)
{
    struct gm_error err = {0};
    struct gm_buf texts[2];
    const enum gm_status status = gm_csv_split(csv, row, 0, &err);
    if (status != GM_OK) {
        fuzz_refused(status, &err);
        return;
    }
    gm_buf_init(&texts[0], SIZE_MAX);
    gm_buf_init(&texts[1], SIZE_MAX);
    cells_write(csv, &texts[0]);
    const enum gm_status again = gm_csv_split(csv, gm_buf_view(&texts[0]), csv->count, &err);
    assert(again == GM_OK);
    cells_write(csv, &texts[1]);
    assert(gm_bytes_equal(gm_buf_view(&texts[0]), gm_buf_view(&texts[1])));
    gm_buf_fini(&texts[0]);
    gm_buf_fini(&texts[1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_bytes rest = {data, size_bytes}, row;
    struct gm_csv csv;
    gm_csv_init(&csv);
    for (size_t before = size_bytes; gm_csv_row_next(&csv, &rest, true, &row);
         before = rest.size_bytes) {
        assert(rest.size_bytes < before && gm_csv_row_lines(row) <= row.size_bytes + 1);
        if (gm_csv_row_empty(row) || (csv.separator == 0 && gm_csv_separator_line_parse(&csv, row)))
            continue;
        if (csv.separator == 0)
            csv.separator = gm_csv_separator_of(row, ',');
        row_check(&csv, row);
    }
    assert(rest.size_bytes == 0);
    gm_csv_fini(&csv);
    return 0;
}
