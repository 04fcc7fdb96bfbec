/* Reads text files line by line. */
#ifndef GM_FEDERATED_DATASET_LINES_H
#define GM_FEDERATED_DATASET_LINES_H

#include "foundations/base/bytes.h"

/* Reads a whole text file, decoded as data/text/text_file.h describes. *size_bytes gets the length
   of the file. */
enum gm_status gm_lines_read(const char *path, struct gm_buf *out, uint64_t *size_bytes,
                             struct gm_error *err) GM_MUST_USE;
/* Removes the first line from `rest`, and returns it without its line ending. */
struct gm_bytes gm_lines_next(struct gm_bytes *rest);
/* Returns the size in bytes of the space, tab or no-break space that the text begins with, or 0 if
   there is none. */
size_t gm_lines_leading_blank_bytes(struct gm_bytes text);

#endif
