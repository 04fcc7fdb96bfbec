#include "roles/federated/dataset/people.h"

#include <inttypes.h>
#include <stdlib.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/federated/dataset/lines.h"

bool gm_people_name_hash(struct gm_bytes text, struct gm_hash *out)
{
    struct gm_blake3 hasher;
    bool begun = false;
    size_t blanks = 0;
    gm_blake3_init(&hasher);
    while (text.size_bytes > 0) {
        const size_t blank = gm_lines_leading_blank_bytes(text);
        const size_t size = blank > 0 ? blank : 1;
        blanks += begun && blank > 0;
        for (; blank == 0 && blanks > 0; blanks--)
            gm_blake3_update(&hasher, " ", 1);
        if (blank == 0)
            gm_blake3_update(&hasher, text.data, 1);
        begun = begun || blank == 0;
        text = (struct gm_bytes){text.data + size, text.size_bytes - size};
    }
    *out = gm_blake3_final(&hasher);
    return begun;
}

static int row_compare(const void *a, const void *b)
{
    const struct gm_person_row *first = a, *second = b;
    const int order = gm_hash_compare(&first->who, &second->who);
    return order != 0 ? order : (first->row > second->row) - (first->row < second->row);
}

/* Sorting by hash brings each person's rows together. People are then numbered by their first row,
   so the numbering does not depend on the arbitrary order of the hashes. */
uint32_t gm_people_numbers_assign(struct gm_person_row *rows, uint64_t count, uint32_t *out)
{
    uint32_t people = 0;
    qsort(rows, count, sizeof *rows, row_compare);
    for (uint64_t i = 0; i < count; i++) {
        const bool same = i > 0 && gm_hash_equal(&rows[i].who, &rows[i - 1].who);
        out[rows[i].row] = same ? out[rows[i - 1].row] : rows[i].row;
    }
    /* A person's first row gets a new number, and later rows copy it. */
    for (uint64_t i = 0; i < count; i++)
        out[i] = out[i] == i ? people++ : out[out[i]];
    return people;
}

/* This is a counting sort of the rows by person. */
bool gm_people_rows_group(const uint32_t *who, uint64_t rows, uint32_t people, uint32_t **first,
                          uint32_t **order)
{
    uint32_t *ends = gm_mem_new((size_t)people + 2, sizeof *ends);
    *order = gm_mem_new(rows, sizeof **order);
    *first = ends;
    if (ends == NULL || *order == NULL)
        return false;
    for (uint64_t i = 0; i < rows; i++)
        ends[who[i] + 2]++;
    for (uint32_t p = 2; p < people + 2; p++)
        ends[p] += ends[p - 1];
    for (uint64_t i = 0; i < rows; i++)
        (*order)[ends[who[i] + 1]++] = (uint32_t)i;
    return true;
}

static enum gm_status lines_read(const char *path, struct gm_bytes text, uint64_t rows,
                                 struct gm_person_row *out, struct gm_error *err)
{
    uint64_t count = 0;
    for (; text.size_bytes > 0 && count < rows; count++) {
        out[count].row = (uint32_t)count;
        if (!gm_people_name_hash(gm_lines_next(&text), &out[count].who))
            return gm_error_set(err, GM_INVALID,
                                "%s:%" PRIu64
                                ": the line is empty: it must name the person whose record this is",
                                path, count + 1);
    }
    if (count == rows && text.size_bytes == 0)
        return GM_OK;
    return gm_error_set(err, GM_INVALID,
                        "%s: has %s lines than x.npy has rows, which are %" PRIu64
                        ": it must name a person for each row",
                        path, count < rows ? "fewer" : "more", rows);
}

enum gm_status gm_people_read(const char *path, uint64_t rows, uint32_t *out, uint32_t *people,
                              struct gm_error *err)
{
    struct gm_buf text;
    uint64_t size_bytes;
    struct gm_person_row *lines = gm_mem_new(rows, sizeof *lines);
    gm_buf_init(&text, SIZE_MAX);
    enum gm_status status = lines != NULL
                                ? gm_lines_read(path, &text, &size_bytes, err)
                                : gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    if (status == GM_OK)
        status = lines_read(path, gm_buf_view(&text), rows, lines, err);
    if (status == GM_OK)
        *people = gm_people_numbers_assign(lines, rows, out);
    gm_buf_fini(&text);
    gm_mem_free(lines);
    return status;
}
