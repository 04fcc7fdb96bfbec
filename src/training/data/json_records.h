/* Reads the objects of a JSON file one by one: as JSON Lines, as one array, or as consecutive
   objects of several lines each. Memory is proportional to the longest object. NaN and Infinity,
   which Python writes but JSON lacks, are read as null. */
#ifndef GM_DATA_JSON_RECORDS_H
#define GM_DATA_JSON_RECORDS_H

#include <jansson.h>

#include "foundations/text/big_integers.h"
#include "training/data/text/text_file.h"

struct gm_json_records {
    /* If set, integers too large for jansson are wrapped in objects instead of rejected. It is
       false by default. */
    bool big_integers;
    struct gm_text_file *text; /* not owned */
    struct gm_buf buffer;
    size_t at;     /* the offset of the first unread byte in `buffer` */
    uint64_t line; /* the line number at `at`, counted from 1 */
    bool array;    /* The reader is inside the file's top-level array. */
    bool ended;    /* The top-level array has been closed. */
};

void gm_json_records_init(struct gm_json_records *records, struct gm_text_file *text);
void gm_json_records_fini(struct gm_json_records *records);

/* Returns the next object, for the caller to json_decref, and the line on which it begins. *out is
   NULL at the end of the file. */
enum gm_status gm_json_records_next(struct gm_json_records *records, json_t **out, uint64_t *line,
                                    struct gm_error *err) GM_MUST_USE;

/* Parses one object, reading NaN and Infinity as null. On an error, *line is its line, counted from
   1. */
enum gm_status gm_json_record_decode(struct gm_bytes text, json_t **out, int *line,
                                     struct gm_error *err) GM_MUST_USE;

#endif
