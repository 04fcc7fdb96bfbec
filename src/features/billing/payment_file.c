#include "features/billing/payment_file.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/buf_print.h"
#include "foundations/base/file.h"
#include "foundations/base/json/json_get.h"
#include "foundations/base/text.h"
#include "foundations/base/text_view.h"
#include "training/data/csv.h"
#include "training/data/text/text_file.h"

#define DIGITS "0123456789"

enum { FILE_BYTES_MAX = 256 << 20, CELL_SIZE = 128 };
enum { REFERENCE, KEY, AMOUNT, CURRENCY, COLUMN_COUNT };

void gm_payment_file_write(const json_t *balances, struct gm_buf *out)
{
    const json_t *accounts = json_object_get(balances, "accounts");
    gm_buf_text_append(out, "reference,key,name,amount,currency\n");
    for (size_t i = 0; i < json_array_size(accounts); i++) {
        const json_t *account = json_array_get(accounts, i);
        uint64_t nano;
        if (gm_text_credits("due", gm_json_text_get(account, "due"), &nano, NULL) != GM_OK ||
            nano == 0)
            continue;
        const unsigned long long cents = nano / GM_PAYMENT_CENT_NANO;
        gm_buf_print(out, "%s,%s,", gm_json_text_get(balances, "reference"),
                     gm_json_text_get(account, "key"));
        gm_buf_csv_cell_append(out, gm_json_text_get(account, "name"));
        gm_buf_print(out, ",%llu.%02llu,", cents / 100, cents % 100);
        gm_buf_csv_cell_append(out, gm_json_text_get(balances, "currency"));
        gm_buf_text_append(out, "\n");
    }
}

/* ---- amounts ---- */

/* Returns the size of the mark between two groups of digits that `text` begins with, or 0. */
static size_t group_mark_bytes(const char *text)
{
    static const char *const marks[] = {",", ".", " ", "'", "\u00a0", "\u202f", "\u2019"};
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        if (gm_text_starts_with(text, marks[i]) && strspn(text + strlen(marks[i]), DIGITS) == 3)
            return strlen(marks[i]);
    }
    return 0;
}

/* Reads "1234.5", "1234,50", "1,234.50" or "1.234,50". It refuses "1,234" and "1.234", which mean
   different amounts in different countries. */
static enum gm_status amount_parse(const char *cell, uint64_t *nano, struct gm_error *err)
{
    char plain[CELL_SIZE] = "", group = '\0';
    const char *at = cell;
    for (size_t mark = 0; isdigit((unsigned char)at[mark]); mark = group_mark_bytes(at)) {
        const size_t length = strspn(at + mark, DIGITS);
        gm_text_append(plain, sizeof plain, "%.*s", (int)length, at + mark);
        if (mark > 0)
            group = *at;
        at += mark + length;
    }
    const size_t decimals = (*at == '.' || *at == ',') && *at != group ? strspn(at + 1, DIGITS) : 0;
    if (decimals > 0) {
        gm_text_append(plain, sizeof plain, ".%.*s", (int)decimals, at + 1);
        at += 1 + decimals;
    }
    if (*at != '\0' || decimals > 2 || (decimals == 0 && (group == ',' || group == '.')) ||
        gm_text_credits("amount", plain, nano, NULL) != GM_OK)
        return gm_error_set(err, GM_INVALID,
                            "\"%s\" is not clearly an amount: write it as 1234.50 or 1234,50, with "
                            "two decimals and no currency sign",
                            cell);
    return GM_OK;
}

/* ---- rows ---- */

struct reading {
    struct gm_csv csv;
    size_t column_count; /* This is 0 until the header is found. */
    size_t columns[COLUMN_COUNT];
    json_t *lines; /* The line of each payment is kept under its reference and key. */
    const char *currency;
    struct gm_buf *out;
};

/* Takes the row as the header if it has all columns. People may have put a title above it. */
static enum gm_status header_try(struct reading *reading, struct gm_bytes row, struct gm_error *err)
{
    static const char *const names[COLUMN_COUNT] = {"reference", "key", "amount", "currency"};
    struct gm_csv *csv = &reading->csv;
    csv->separator = gm_csv_separator_of(row, ',');
    bool found = gm_csv_split(csv, row, 0, NULL) == GM_OK;
    for (size_t i = 0; found && i < COLUMN_COUNT; i++) {
        GM_TRY(gm_csv_column_find(csv, names[i], &reading->columns[i], err));
        found = reading->columns[i] < csv->count || i == CURRENCY;
    }
    if (found)
        reading->column_count = csv->count;
    else
        csv->separator = 0;
    return GM_OK;
}

/* Copies a cell in lower case, so that a change of case does not make another payment. */
static void cell_copy(const struct reading *reading, size_t column, char out[static CELL_SIZE])
{
    const struct gm_bytes cell = reading->columns[column] < reading->column_count
                                     ? gm_csv_cell_trimmed(&reading->csv, reading->columns[column])
                                     : (struct gm_bytes){NULL, 0};
    size_t length = 0;
    for (; length < cell.size_bytes && length < CELL_SIZE - 1; length++)
        out[length] = (char)(cell.data[length] == '\0' ? '?' : tolower(cell.data[length]));
    out[length] = '\0';
}

/* Only letters and digits count, since a spreadsheet may quote or encode the rest otherwise. */
static bool currency_differs(const char *cell, const char *currency)
{
    static const char counted[] = DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    for (;; cell++, currency++) {
        cell += strcspn(cell, counted);
        currency += strcspn(currency, counted);
        if (*cell == '\0' || *cell != tolower((unsigned char)*currency))
            return *cell != *currency;
    }
}

static enum gm_status row_read(struct reading *reading, struct gm_bytes row, uint64_t line,
                               struct gm_error *err)
{
    char cells[COLUMN_COUNT][CELL_SIZE], both[2 * CELL_SIZE];
    const char *reference = cells[REFERENCE];
    struct gm_payment payment = {.line = line};
    GM_TRY(gm_csv_split(&reading->csv, row, reading->column_count, err));
    for (size_t i = 0; i < COLUMN_COUNT; i++)
        cell_copy(reading, i, cells[i]);
    const bool is_ours = gm_text_starts_with(reference, GM_PAYMENT_REFERENCE_BEGINS);
    if (!is_ours && cells[KEY][0] == '\0') /* The row holds a total or a remark. */
        return GM_OK;
    if (!is_ours || strlen(reference) >= sizeof payment.reference ||
        reference[strspn(reference, DIGITS "abcdefghijklmnopqrstuvwxyz-")] != '\0')
        return gm_error_set(err, GM_INVALID,
                            "\"%s\" is not a reference that gradmill account --all --csv has made",
                            reference);
    if (!gm_hex_decode(payment.key.bytes, GM_KEY_SIZE, cells[KEY]))
        return gm_error_set(err, GM_INVALID, "\"%s\" is not a key of 64 hex digits", cells[KEY]);
    GM_TRY(amount_parse(cells[AMOUNT], &payment.nano, err));
    if (cells[CURRENCY][0] != '\0' && currency_differs(cells[CURRENCY], reading->currency))
        return gm_error_set(err, GM_INVALID, "the amount is in %s, but the broker counts in %s",
                            cells[CURRENCY], reading->currency);
    (void)snprintf(both, sizeof both, "%s %s", reference, cells[KEY]);
    const json_t *earlier = json_object_get(reading->lines, both);
    if (earlier != NULL)
        return gm_error_set(err, GM_INVALID, "line %lld has the same reference and key",
                            (long long)json_integer_value(earlier));
    memcpy(payment.reference, reference, strlen(reference) + 1);
    gm_buf_append(reading->out, &payment, payment.nano != 0 ? sizeof payment : 0);
    return json_object_set_new(reading->lines, both, json_integer((json_int_t)line)) == 0 &&
                   reading->out->status == GM_OK
               ? GM_OK
               : gm_error_no_memory(err);
}

static enum gm_status rows_read(struct reading *reading, const char *path, struct gm_bytes text,
                                struct gm_error *err)
{
    struct gm_bytes row;
    for (uint64_t line = 1; gm_csv_row_next(&reading->csv, &text, true, &row);
         line += gm_csv_row_lines(row)) {
        const enum gm_status status = gm_csv_row_empty(row) ? GM_OK
                                      : reading->column_count == 0
                                          ? header_try(reading, row, err)
                                          : row_read(reading, row, line, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "nothing was booked: %s:%llu", path,
                               (unsigned long long)line);
    }
    return GM_OK;
}

static enum gm_status text_read(const char *path, struct gm_buf *out, struct gm_error *err)
{
    struct gm_text_file file;
    enum gm_status status = GM_OK;
    GM_TRY(gm_text_file_open(&file, path, err));
    for (size_t before = SIZE_MAX; status == GM_OK && out->size_bytes != before;) {
        before = out->size_bytes;
        status = gm_text_file_read(&file, out, err);
    }
    gm_text_file_close(&file);
    return status;
}

enum gm_status gm_payment_file_read(const char *path, const char *currency, struct gm_buf *out,
                                    struct gm_error *err)
{
    struct reading reading = {.lines = json_object(), .currency = currency, .out = out};
    struct gm_buf text;
    gm_buf_init(&text, FILE_BYTES_MAX);
    gm_csv_init(&reading.csv);
    const enum gm_status decoded = text_read(path, &text, err);
    enum gm_status status = decoded;
    /* Excel saves in the system's code page. Its bytes do as they are, since our cells are ASCII.
     */
    if (decoded == GM_INVALID) {
        text.size_bytes = 0;
        status = gm_file_read(path, &text, err);
    }
    if (status == GM_OK)
        status = rows_read(&reading, path, gm_buf_view(&text), err);
    if (status == GM_OK && reading.column_count == 0)
        status = decoded != GM_OK
                     ? decoded
                     : gm_error_set(err, GM_INVALID,
                                    "%s has no header with the columns reference, key and amount; "
                                    "gradmill account --all --csv writes such a file",
                                    path);
    json_decref(reading.lines);
    gm_csv_fini(&reading.csv);
    gm_buf_fini(&text);
    return status;
}
