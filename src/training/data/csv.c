#include "training/data/csv.h"

#include <assert.h>
#include <string.h>
#include <strings.h>

static const char separators[] = ",;\t";

void gm_csv_init(struct gm_csv *csv)
{
    *csv = (struct gm_csv){0};
    gm_buf_init(&csv->text, SIZE_MAX);
    gm_buf_init(&csv->ends, SIZE_MAX);
}

void gm_csv_fini(struct gm_csv *csv)
{
    gm_buf_fini(&csv->text);
    gm_buf_fini(&csv->ends);
}

/* ---- where cells and rows end ---- */

static bool is_line_end(uint8_t c)
{
    return c == '\n' || c == '\r';
}

static bool is_separator(char separator, uint8_t c)
{
    return separator != 0 ? c == (uint8_t)separator : c != 0 && strchr(separators, c) != NULL;
}

static bool cell_ends_at(struct gm_bytes text, size_t at, char separator)
{
    return at == text.size_bytes || is_line_end(text.data[at]) ||
           is_separator(separator, text.data[at]);
}

static size_t spaces_skip(struct gm_bytes text, size_t at, char separator)
{
    while (!cell_ends_at(text, at, separator) && (text.data[at] == ' ' || text.data[at] == '\t'))
        at++;
    return at;
}

static size_t line_end_find(struct gm_bytes text, size_t at)
{
    while (at < text.size_bytes && !is_line_end(text.data[at]))
        at++;
    return at;
}

/* The first quote from `at` on that is not doubled, or the end of the text. */
static size_t quote_find(struct gm_bytes text, size_t at)
{
    for (; at < text.size_bytes; at++) {
        if (text.data[at] != '"')
            continue;
        if (at + 1 == text.size_bytes || text.data[at + 1] != '"')
            break;
        at++;
    }
    return at;
}

struct cell {
    enum { CELL_PLAIN, CELL_QUOTED, CELL_UNCLOSED, CELL_TEXT_AFTER_QUOTE } form;
    size_t from, to; /* the range of the cell's content, without its quotes */
    size_t end;      /* the offset of the separator or line ending after the cell */
};

static struct cell cell_scan(struct gm_bytes text, size_t at, char separator)
{
    size_t end = spaces_skip(text, at, separator);
    if (end == text.size_bytes || text.data[end] != '"') {
        while (!cell_ends_at(text, end, separator))
            end++;
        return (struct cell){CELL_PLAIN, at, end, end};
    }
    const size_t from = end + 1, to = quote_find(text, from);
    if (to == text.size_bytes)
        return (struct cell){CELL_UNCLOSED, from, to, line_end_find(text, from)};
    end = spaces_skip(text, to + 1, separator);
    if (!cell_ends_at(text, end, separator))
        return (struct cell){CELL_TEXT_AFTER_QUOTE, from, to, line_end_find(text, from)};
    return (struct cell){CELL_QUOTED, from, to, end};
}

/* Returns the length of the line ending at `at`: 2 for CRLF, 1 for CR or LF, and otherwise 0. */
static size_t line_end_size(struct gm_bytes text, size_t at)
{
    if (at == text.size_bytes || !is_line_end(text.data[at]))
        return 0;
    return text.data[at] == '\r' && at + 1 < text.size_bytes && text.data[at + 1] == '\n' ? 2 : 1;
}

bool gm_csv_row_next(const struct gm_csv *csv, struct gm_bytes *rest, bool last,
                     struct gm_bytes *row)
{
    struct cell cell = cell_scan(*rest, 0, csv->separator);
    while (cell.end < rest->size_bytes && !is_line_end(rest->data[cell.end]))
        cell = cell_scan(*rest, cell.end + 1, csv->separator);
    const bool whole = cell.end < rest->size_bytes && cell.form != CELL_UNCLOSED;
    if (rest->size_bytes == 0 || (!whole && !last))
        return false;
    const size_t taken = cell.end + line_end_size(*rest, cell.end);
    *row = (struct gm_bytes){rest->data, cell.end};
    *rest = (struct gm_bytes){rest->data + taken, rest->size_bytes - taken};
    return true;
}

uint64_t gm_csv_row_lines(struct gm_bytes row)
{
    uint64_t lines = 1;
    for (size_t at = line_end_find(row, 0); at < row.size_bytes; lines++)
        at = line_end_find(row, at + line_end_size(row, at));
    return lines;
}

bool gm_csv_row_empty(struct gm_bytes row)
{
    size_t at = 0;
    for (;;) {
        const struct cell cell = cell_scan(row, at, 0);
        if (spaces_skip(row, cell.from, 0) < cell.to)
            return false;
        if (cell.end == row.size_bytes)
            return true;
        at = cell.end + 1;
    }
}

/* ---- the header ---- */

bool gm_csv_separator_line_parse(struct gm_csv *csv, struct gm_bytes row)
{
    const size_t size = strlen("sep=");
    if (row.size_bytes != size + 1 || strncasecmp((const char *)row.data, "sep=", size) != 0 ||
        row.data[size] == '"' || row.data[size] == 0)
        return false;
    csv->separator = (char)row.data[size];
    return true;
}

char gm_csv_separator_of(struct gm_bytes header, char otherwise)
{
    size_t counts[sizeof separators - 1] = {0}, best = 0;
    for (size_t at = cell_scan(header, 0, 0).end; at < header.size_bytes;
         at = cell_scan(header, at + 1, 0).end) {
        for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
            counts[i] += header.data[at] == (uint8_t)separators[i];
    }
    for (size_t i = 1; i < sizeof counts / sizeof *counts; i++)
        best = counts[i] > counts[best] ? i : best;
    if (counts[best] == 0)
        return otherwise;
    return separators[best];
}

/* ---- cells ---- */

/* Doubled quotes become single, and every line break becomes LF. */
static void quoted_append(struct gm_buf *out, struct gm_bytes text)
{
    uint8_t *to = text.size_bytes > 0 ? gm_buf_extend(out, text.size_bytes) : NULL;
    if (to == NULL)
        return;
    for (size_t at = 0; at < text.size_bytes; at++) {
        const uint8_t c = text.data[at];
        *to++ = c == '\r' ? '\n' : c;
        at += c == '"' || line_end_size(text, at) == 2;
    }
    out->size_bytes = (size_t)(to - out->data);
}

static enum gm_status cell_append(struct gm_csv *csv, struct gm_bytes row, struct cell cell,
                                  struct gm_error *err)
{
    const struct gm_bytes text = {row.data + cell.from, cell.to - cell.from};
    if (cell.form == CELL_UNCLOSED || cell.form == CELL_TEXT_AFTER_QUOTE)
        return gm_error_set(err, GM_INVALID,
                            "cell %zu has a quote at its start but none at its end; a cell that "
                            "contains quotes must be quoted, with each inner quote doubled",
                            csv->count + 1);
    if (cell.form == CELL_QUOTED)
        quoted_append(&csv->text, text);
    else
        gm_buf_append(&csv->text, text.data, text.size_bytes);
    gm_buf_append(&csv->ends, &csv->text.size_bytes, sizeof csv->text.size_bytes);
    gm_buf_append(&csv->text, "", 1);
    if (csv->text.status != GM_OK || csv->ends.status != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    csv->count++;
    return GM_OK;
}

enum gm_status gm_csv_split(struct gm_csv *csv, struct gm_bytes row, size_t expected,
                            struct gm_error *err)
{
    assert(csv->separator != 0);
    csv->count = csv->text.size_bytes = csv->ends.size_bytes = 0;
    csv->spaced = csv->spaced || expected == 0;
    for (size_t at = 0; at <= row.size_bytes && (expected == 0 || csv->count <= expected);) {
        const bool space = at < row.size_bytes && row.data[at] == ' ' && csv->separator != ' ';
        if (at > 0 && expected == 0)
            csv->spaced = csv->spaced && space;
        const struct cell cell =
            cell_scan(row, at + (at > 0 && space && csv->spaced), csv->separator);
        GM_TRY(cell_append(csv, row, cell, err));
        at = cell.end + 1;
    }
    if (expected == 0 || csv->count == expected)
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "has %s cells than the first line, which has %zu; a cell that contains "
                        "the separator or a line break must be quoted",
                        csv->count < expected ? "fewer" : "more", expected);
}

struct gm_bytes gm_csv_cell(const struct gm_csv *csv, size_t index)
{
    assert(index < csv->count);
    const size_t *ends = (const size_t *)csv->ends.data;
    const size_t from = index > 0 ? ends[index - 1] + 1 : 0;
    return (struct gm_bytes){csv->text.data + from, ends[index] - from};
}

struct gm_bytes gm_csv_cell_trimmed(const struct gm_csv *csv, size_t index)
{
    static const char *const blanks[] = {" ", "\t", "\n", "\xc2\xa0"};
    struct gm_bytes cell = gm_csv_cell(csv, index);
    for (size_t before = SIZE_MAX; cell.size_bytes < before;) {
        before = cell.size_bytes;
        for (size_t i = 0; i < sizeof blanks / sizeof *blanks; i++) {
            const size_t size = strlen(blanks[i]);
            if (cell.size_bytes >= size && memcmp(cell.data, blanks[i], size) == 0)
                cell = (struct gm_bytes){cell.data + size, cell.size_bytes - size};
            if (cell.size_bytes >= size &&
                memcmp(cell.data + cell.size_bytes - size, blanks[i], size) == 0)
                cell.size_bytes -= size;
        }
    }
    return cell;
}

/* How many columns have the name; *index is the last of them. */
static size_t columns_count(const struct gm_csv *csv, const char *name,
                            int (*compare)(const char *, const char *, size_t), size_t *index)
{
    const size_t size = strlen(name);
    size_t count = 0;
    for (size_t i = 0; i < csv->count; i++) {
        const struct gm_bytes cell = gm_csv_cell_trimmed(csv, i);
        if (cell.size_bytes == size && compare((const char *)cell.data, name, size) == 0) {
            *index = i;
            count++;
        }
    }
    return count;
}

enum gm_status gm_csv_column_find(const struct gm_csv *csv, const char *name, size_t *index,
                                  struct gm_error *err)
{
    *index = csv->count;
    size_t count = columns_count(csv, name, strncmp, index);
    if (count == 0)
        count = columns_count(csv, name, strncasecmp, index);
    return count > 1 ? gm_error_set(err, GM_INVALID, "two columns are called \"%.100s\"", name)
                     : GM_OK;
}

bool gm_csv_is_missing_value(const char *cell)
{
    static const char *const words[] = {"",     "nan",  "-nan", "n/a", "na",
                                        "#n/a", "<na>", "null", "none"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (strcasecmp(cell, words[i]) == 0)
            return true;
    }
    return false;
}
