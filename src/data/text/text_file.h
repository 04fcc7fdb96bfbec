/* A file of text as people save it, read as UTF-8 with "\n" at the ends of lines: with or without a
   byte order mark, UTF-16 too, line ends of Windows, compressed with gzip. What is no text is
   refused by its kind. */
#ifndef GM_DATA_TEXT_FILE_H
#define GM_DATA_TEXT_FILE_H

#include <stdatomic.h>

#include "base/bytes.h"
#include "data/gzip.h"

struct gm_text_file {
    struct gm_source_file file;
    const atomic_bool *stop; /* once it is set, reading fails with GM_CANCELLED; NULL at first */
    struct gm_gzip *gzip;    /* NULL: it is not compressed */
    struct gm_buf raw;       /* read, not yet given */
    uint64_t read_bytes;     /* so far, after decompression */
    bool wide, big;          /* UTF-16, big-endian */
    bool begun, ended;       /* `raw` has had the first piece, and the last */
    bool carriage;           /* a "\r" was held back */
};

/* `path` is not copied. On success call gm_text_file_close. */
enum gm_status gm_text_file_open(struct gm_text_file *text, const char *path,
                                 struct gm_error *err) GM_MUST_USE;
void gm_text_file_close(struct gm_text_file *text);

/* Appends the next whole characters, about 256 KiB; none at the end of the file. */
enum gm_status gm_text_file_read(struct gm_text_file *text, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;

#endif
