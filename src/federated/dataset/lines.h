/* Text files, line by line. */
#ifndef GM_FEDERATED_DATASET_LINES_H
#define GM_FEDERATED_DATASET_LINES_H

#include "base/bytes.h"

/* All of the file's text, as people save it (data/text/text_file.h); how long it was. */
enum gm_status gm_lines_read(const char *path, struct gm_buf *out, uint64_t *size_bytes,
                             struct gm_error *err) GM_MUST_USE;
/* Takes the first line off, without its end. */
struct gm_bytes gm_lines_next(struct gm_bytes *rest);
/* The bytes of the blank that the text begins with, or 0: also a tab, and the hard one that word
   CPUs keep lines together with. */
size_t gm_lines_blank(struct gm_bytes text);

#endif
