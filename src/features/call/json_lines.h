/* A file of JSON lines that a run appends to, and that a later run continues. A last line that was
   cut off does not count, and is removed before the next one is written. */
#ifndef GM_CALL_JSON_LINES_H
#define GM_CALL_JSON_LINES_H

#include <jansson.h>
#include <stdint.h>

#include "foundations/base/os/file.h"

struct gm_json_lines {
    const char *path; /* not owned */
    const char *begins;
    struct gm_file *file;
    uint64_t count;      /* The number of lines that were read or written. */
    uint64_t size_bytes; /* The total size of the counted lines. */
    bool unended;        /* The last counted line lacks its newline. */
    bool appends;
    struct {
        json_t *line; /* The line that was peeked at, or NULL. */
        uint64_t size_bytes;
        bool unended;
    } ahead;
};

/* Opens the file. `begins` is the prefix of every line that will be written, or NULL to open it
   read-only. A file for writing is created if necessary, and locked. Returns GM_BUSY if another run
   has locked it. */
enum gm_status gm_json_lines_open(struct gm_json_lines *lines, const char *path, const char *begins,
                                  struct gm_error *err) GM_MUST_USE;
/* Reads the next object, or NULL after the last. The caller frees it with json_decref. */
enum gm_status gm_json_lines_read(struct gm_json_lines *lines, json_t **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Gives the next object without consuming it. `lines` keeps ownership, and does not count the line
   until it is read. */
enum gm_status gm_json_lines_peek(struct gm_json_lines *lines, const json_t **out,
                                  struct gm_error *err) GM_MUST_USE;
/* Uncounts the lines that were read since the copy `before` was made, so that they will be
   truncated away. */
void gm_json_lines_uncount(struct gm_json_lines *lines, const struct gm_json_lines *before);
/* Ends the reading, and truncates the file after the lines that were read. */
enum gm_status gm_json_lines_truncate(struct gm_json_lines *lines,
                                      struct gm_error *err) GM_MUST_USE;
/* Appends a line, after truncating any unread lines. Numbers get `digits` significant digits. */
enum gm_status gm_json_lines_append(struct gm_json_lines *lines, const json_t *object, int digits,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_json_lines_sync(struct gm_json_lines *lines, struct gm_error *err) GM_MUST_USE;
void gm_json_lines_close(struct gm_json_lines *lines); /* The struct may be all zeros. */

#endif
