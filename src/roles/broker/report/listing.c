#include "roles/broker/report/listing.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/json/json_write.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"

/* ---- rows ---- */

static struct gm_cell *cell_add(struct gm_row *row, const char *name, enum gm_cell_kind kind)
{
    assert(row->cell_count < GM_ROW_CELLS);
    row->cells[row->cell_count] = (struct gm_cell){.name = name, .kind = kind};
    return &row->cells[row->cell_count++];
}

void gm_row_begin(struct gm_row *row, const char *state, uint64_t rank)
{
    row->cell_count = row->text_bytes = 0;
    row->state = row->activity = state;
    row->rank = rank;
    gm_row_text(row, "state", state);
}

char *gm_row_text_alloc(struct gm_row *row, size_t size_bytes)
{
    assert(size_bytes <= sizeof row->texts - row->text_bytes);
    row->text_bytes += size_bytes;
    return row->texts + row->text_bytes - size_bytes;
}

void gm_row_text(struct gm_row *row, const char *name, const char *text)
{
    cell_add(row, name, GM_CELL_TEXT)->text = text;
}

void gm_row_id(struct gm_row *row, const char *name, const uint8_t *bytes, size_t size_bytes)
{
    char *hex = gm_row_text_alloc(row, 2 * size_bytes + 1);
    gm_hex_encode(hex, bytes, size_bytes);
    cell_add(row, name, GM_CELL_ID)->text = hex;
}

void gm_row_count(struct gm_row *row, const char *name, uint64_t count)
{
    cell_add(row, name, GM_CELL_COUNT)->count = count;
}

void gm_row_credits(struct gm_row *row, const char *name, uint64_t nano)
{
    cell_add(row, name, GM_CELL_CREDITS)->count = nano;
}

void gm_row_real(struct gm_row *row, const char *name, double real)
{
    cell_add(row, name, GM_CELL_REAL)->real = real;
}

void gm_row_flag(struct gm_row *row, const char *name, bool flag)
{
    cell_add(row, name, GM_CELL_FLAG)->count = flag;
}

void gm_row_write(const struct gm_row *row, struct gm_buf *out)
{
    char amount[GM_TEXT_CREDITS_CHARS];
    for (const struct gm_cell *cell = row->cells; cell < row->cells + row->cell_count; cell++) {
        if (cell->text != NULL)
            gm_json_write_text(out, cell->name, cell->text);
        else if (cell->kind == GM_CELL_CREDITS)
            gm_json_write_text(out, cell->name, gm_text_from_credits(amount, cell->count));
        else if (cell->kind == GM_CELL_REAL)
            gm_json_write_real(out, cell->name, cell->real);
        else if (cell->kind == GM_CELL_FLAG)
            gm_json_write_bool(out, cell->name, cell->count != 0);
        else
            gm_json_write_u64(out, cell->name, cell->count);
    }
}

/* ---- filtering ---- */

static bool cell_has(const struct gm_cell *cell, const char *word, size_t length)
{
    /* A word of one to three hex digits is more likely part of a name than the start of a key. */
    if (cell->kind == GM_CELL_ID)
        return length >= 4 && strncasecmp(cell->text, word, length) == 0;
    for (const char *at = cell->text; at != NULL && *at != '\0'; at++) {
        if (strncasecmp(at, word, length) == 0)
            return true;
    }
    return false;
}

static bool row_matches(const struct gm_row *row, const char *filter)
{
    for (filter += strspn(filter, " "); *filter != '\0'; filter += strspn(filter, " ")) {
        const size_t length = strcspn(filter, " ");
        bool found = false;
        for (size_t i = 0; i < row->cell_count && !found; i++)
            found = cell_has(&row->cells[i], filter, length);
        if (!found)
            return false;
        filter += length;
    }
    return true;
}

/* ---- sorting ---- */

enum { SORTED_BYTES = 96, STATES_MAX = 8 };

/* The sort key of one row. */
struct place {
    size_t at;
    uint64_t rank;
    int direction;
    bool empty;
    double number;
    char text[SORTED_BYTES];
};

static enum gm_status sort_key_fill(struct place *place, const struct gm_row *row, const char *sort)
{
    for (const struct gm_cell *cell = row->cells; cell < row->cells + row->cell_count; cell++) {
        if (strcmp(cell->name, sort) != 0)
            continue;
        place->number = cell->kind == GM_CELL_REAL ? cell->real : (double)cell->count;
        place->empty = cell->text != NULL ? cell->text[0] == '\0' : !isfinite(place->number);
        if (cell->text != NULL)
            memcpy(place->text, cell->text, strnlen(cell->text, sizeof place->text - 1));
        return GM_OK;
    }
    return sort[0] == '\0' ? GM_OK : GM_USAGE;
}

/* Compares in natural order, so that "run-9" comes before "run-10". */
static int text_compare(const char *a, const char *b)
{
    for (;;) {
        /* This skips equal letters quickly, since the jobs of a sweep have nearly the same
           names. */
        for (; *a == *b && *a > '9'; a++)
            b++;
        const size_t digits_a = strspn(a, "0123456789"), digits_b = strspn(b, "0123456789");
        if (digits_a > 0 && digits_b > 0 && digits_a != digits_b)
            return digits_a < digits_b ? -1 : 1;
        const size_t length = digits_a > 0 && digits_b > 0 ? digits_a : 1;
        const int order = strncasecmp(a, b, length);
        if (order != 0 || *a == '\0')
            return order;
        a += length;
        b += length;
    }
}

/* Rows without a value come last in either direction. */
static int sort_key_compare(const void *left, const void *right)
{
    const struct place *a = left, *b = right;
    if (a->empty != b->empty)
        return a->empty ? 1 : -1;
    int order = a->empty ? 0 : (a->number > b->number) - (a->number < b->number);
    if (order == 0)
        order = text_compare(a->text, b->text);
    if (order != 0)
        return order * a->direction;
    if (a->rank != b->rank)
        return a->rank < b->rank ? -1 : 1;
    return (a->at > b->at) - (a->at < b->at);
}

/* ---- a page ---- */

struct selection {
    struct place *places;
    size_t total, matched;
    struct {
        const char *name;
        uint64_t count; /* This counts the rows in this state that pass the filter. */
    } states[STATES_MAX];
};

static void state_count_increment(struct selection *selection, const char *state)
{
    size_t i = 0;
    while (selection->states[i].name != NULL && strcmp(selection->states[i].name, state) != 0)
        i++;
    assert(i + 1 < STATES_MAX);
    selection->states[i].name = state;
    selection->states[i].count++;
}

static enum gm_status rows_select(const struct gm_listing *listing,
                                  const struct gm_listing_query *query, struct selection *selection)
{
    struct gm_row row;
    for (size_t at = 0; at < listing->count; at++) {
        if (!listing->row_get(listing->ctx, at, &row))
            continue;
        selection->total++;
        if (!row_matches(&row, query->filter))
            continue;
        const char *state = query->by_activity ? row.activity : row.state;
        state_count_increment(selection, state);
        if (query->state[0] != '\0' && strcmp(query->state, state) != 0)
            continue;
        struct place *place = &selection->places[selection->matched++];
        *place =
            (struct place){.at = at, .rank = row.rank, .direction = query->descending ? -1 : 1};
        GM_TRY(sort_key_fill(place, &row, query->sort));
    }
    qsort(selection->places, selection->matched, sizeof *selection->places, sort_key_compare);
    return GM_OK;
}

static void page_write(const struct gm_listing *listing, const struct gm_listing_query *query,
                       const struct selection *selection, struct gm_buf *out)
{
    const size_t matched = selection->matched;
    const uint64_t last = matched == 0 ? 0 : (matched - 1) / query->limit * query->limit;
    const uint64_t offset = query->offset < matched ? query->offset : last;
    struct gm_row row;
    gm_json_write_open(out, NULL, '{');
    gm_json_write_u64(out, "total", selection->total);
    gm_json_write_open(out, "states", '{');
    for (size_t i = 0; selection->states[i].name != NULL; i++)
        gm_json_write_u64(out, selection->states[i].name, selection->states[i].count);
    gm_json_write_close(out, '}');
    gm_json_write_u64(out, "matched", matched);
    gm_json_write_u64(out, "offset", offset);
    gm_json_write_open(out, "rows", '[');
    for (uint64_t i = offset; i < matched && i - offset < query->limit; i++) {
        (void)listing->row_get(listing->ctx, selection->places[i].at, &row);
        gm_json_write_open(out, NULL, '{');
        gm_row_write(&row, out);
        if (listing->more_write != NULL)
            listing->more_write(listing->ctx, selection->places[i].at, out);
        gm_json_write_close(out, '}');
    }
    gm_json_write_close(out, ']');
    gm_json_write_close(out, '}');
}

enum gm_status gm_listing_write(const struct gm_listing *listing,
                                const struct gm_listing_query *query, struct gm_buf *out)
{
    assert(query->limit > 0);
    struct selection selection = {.places = gm_mem_new(listing->count + 1, sizeof(struct place))};
    if (selection.places == NULL)
        return GM_NO_MEMORY;
    const enum gm_status status = rows_select(listing, query, &selection);
    if (status == GM_OK)
        page_write(listing, query, &selection, out);
    gm_mem_free(selection.places);
    return status;
}
