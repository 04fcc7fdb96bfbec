/* The objects of a file of JSON, one by one, whether it has a line for each, an array of them, or
   spreads each over many lines. Memory is that of the longest. NaN and Infinity, which Python
   writes and JSON lacks, are read as null. */
#ifndef GM_DATA_JSON_RECORDS_H
#define GM_DATA_JSON_RECORDS_H

#include <jansson.h>

#include "data/text/text_file.h"
#include "text/big_integers.h"

struct gm_json_records {
    bool big_integers;         /* are read as objects, and not refused; false at first */
    struct gm_text_file *text; /* not owned */
    struct gm_buf buffer;
    size_t at;     /* in `buffer`; what lies before it was given */
    uint64_t line; /* of `at`, from 1 */
    bool array;    /* inside of one */
    bool ended;    /* behind it */
};

void gm_json_records_init(struct gm_json_records *records, struct gm_text_file *text);
void gm_json_records_fini(struct gm_json_records *records);

/* The next object and the line that it begins on; NULL after the last. json_decref ends it. */
enum gm_status gm_json_records_next(struct gm_json_records *records, json_t **out, uint64_t *line,
                                    struct gm_error *err) GM_MUST_USE;

/* Parses one object in the same way. *line is the line of a fault, from 1. */
enum gm_status gm_json_record_decode(struct gm_bytes text, json_t **out, int *line,
                                     struct gm_error *err) GM_MUST_USE;

#endif
