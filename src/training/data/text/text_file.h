/* Reads a text file as UTF-8 with "\n" line endings. It accepts byte order marks, UTF-16, Windows
   line endings and gzip. Other file types are rejected with an error that names the type. */
#ifndef GM_DATA_TEXT_FILE_H
#define GM_DATA_TEXT_FILE_H

#include <stdatomic.h>

#include "foundations/base/bytes.h"
#include "training/data/gzip.h"

struct gm_text_file {
    struct gm_source_file file;
    /* Once this is set, reading fails with GM_CANCELLED. The pointer is NULL by default. */
    const atomic_bool *stop;
    struct gm_gzip *gzip; /* NULL if the file is not compressed */
    struct gm_buf raw;    /* bytes that were read but not yet returned */
    uint64_t read_bytes;  /* the bytes read so far, after decompression */
    bool wide, big;       /* whether the file is UTF-16, and whether big-endian */
    /* Whether the first piece has been returned, and whether the last has been read. */
    bool begun, ended;
    bool carriage; /* A trailing "\r" was held back, since a "\n" may follow in the next piece. */
};

/* `path` is not copied. On success call gm_text_file_close. */
enum gm_status gm_text_file_open(struct gm_text_file *text, const char *path,
                                 struct gm_error *err) GM_MUST_USE;
void gm_text_file_close(struct gm_text_file *text);

/* Appends about 256 KiB of text to `out`, in whole characters. At the end of the file it appends
   nothing. */
enum gm_status gm_text_file_read(struct gm_text_file *text, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;

#endif
