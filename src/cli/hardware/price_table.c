#include "cli/hardware/price_table.h"

#include <math.h>
#include <stdio.h>

#include "cli/fields.h"
#include "cli/json_print.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

#define ROW "%4s %11s %11s %9s %9s %9s %9s  %s\n"

enum { NUMBER_SIZE = 32, CSV_BYTES_MAX = 1 << 30 };

/* Formats a field with `digits` significant digits, so that a CPU's numbers are as precise as a
   large GPU's. */
static const char *number_text(char out[NUMBER_SIZE], const gradmill_record *row, const char *field,
                               double scale, int digits)
{
    const double value = gradmill_record_number(row, field);
    (void)snprintf(out, NUMBER_SIZE, "%.*g", digits, value * scale);
    return isnan(value) ? "-" : out;
}

static const char *yes_no_text(const gradmill_record *row, const char *field)
{
    const json_t *answer = json_object_get(row->object, field);
    return json_is_null(answer) ? "unknown" : json_is_true(answer) ? "yes" : "no";
}

static void row_print(const gradmill_record *row)
{
    char texts[5][NUMBER_SIZE];
    gm_plain_print(stdout, ROW, number_text(texts[0], row, "rank", 1, 9),
                   number_text(texts[1], row, "per_hour", 1, 6),
                   number_text(texts[2], row, "per_tflops_hour", 1, 6),
                   number_text(texts[3], row, "proven_flops_per_s", 1e-12, 4),
                   number_text(texts[4], row, "claimed_flops_per_s", 1e-12, 4),
                   yes_no_text(row, "throttled"), yes_no_text(row, "disturbed"),
                   gradmill_record_text(row, "report"));
}

static void details_print(const gradmill_record *row)
{
    const json_t *devices = json_object_get(row->object, "devices");
    const json_t *profiles = json_object_get(row->object, "profiles");
    const json_t *notes = json_object_get(row->object, "notes");
    char sizes[2][GM_TEXT_SIZE_CHARS];
    gm_plain_print(stdout, "\n%s, signed by %.16s, measured %s\n",
                   gradmill_record_text(row, "report"), gradmill_record_text(row, "key"),
                   gradmill_record_text(row, "measured"));
    for (size_t i = 0; i < json_array_size(devices); i++)
        gm_plain_print(stdout, "  %s under %s\n", json_string_value(json_array_get(devices, i)),
                       json_string_value(json_array_get(profiles, i)));
    (void)printf("  memory: %s proven, %s claimed\n",
                 gm_text_from_size(sizes[0], gm_field_count(row, "proven_memory_bytes")),
                 gm_text_from_size(sizes[1], gm_field_count(row, "claimed_memory_bytes")));
    for (size_t i = 0; i < json_array_size(notes); i++)
        gm_plain_print(stdout, "  %s\n", json_string_value(json_array_get(notes, i)));
}

static void ranked_print(const json_t *rows, void (*print)(const gradmill_record *row))
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const gradmill_record row = {.object = json_array_get(rows, i)};
        if (gm_field_count(&row, "rank") != 0)
            print(&row);
    }
}

static enum gm_status csv_print(const struct gm_ranking *ranking, struct gm_error *err)
{
    struct gm_buf csv;
    gm_buf_init(&csv, CSV_BYTES_MAX);
    const enum gm_status status = gm_ranking_csv(ranking, &csv);
    if (status == GM_OK)
        (void)fwrite(csv.data, 1, csv.size_bytes, stdout);
    gm_buf_fini(&csv);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "not enough memory for the table");
}

enum gm_status gm_price_table_print(const struct gm_args *args, const struct gm_ranking *ranking,
                                    struct gm_error *err)
{
    if (gm_args_has(args, "--json")) {
        GM_TRY(gm_json_print(json_pack("{s:O}", "machines", ranking->rows), err));
    } else if (gm_args_has(args, "--csv")) {
        GM_TRY(csv_print(ranking, err));
    } else {
        (void)printf("%16s %11s %9s %9s\n", "credits", "per proven", "proven", "claimed");
        (void)printf(ROW, "rank", "per hour", "TFLOPS-hour", "TFLOPS", "TFLOPS", "throttled",
                     "disturbed", "report");
        ranked_print(ranking->rows, row_print);
        ranked_print(ranking->rows, details_print);
    }
    GM_TRY(gm_stdout_flush(err));
    for (size_t i = 0; i < json_array_size(ranking->rows); i++) {
        const gradmill_record row = {.object = json_array_get(ranking->rows, i)};
        if (gm_field_count(&row, "rank") == 0)
            gm_plain_print(stderr, "gradmill price: %s is not ranked: %s\n",
                           gradmill_record_text(&row, "report"),
                           gradmill_record_text(&row, "problem"));
    }
    return GM_OK;
}
