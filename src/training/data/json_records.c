#include "training/data/json_records.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/json/json_decode.h"

enum { RECORD_BYTES_MAX = 256 << 20 };

void gm_json_records_init(struct gm_json_records *records, struct gm_text_file *text)
{
    *records = (struct gm_json_records){.text = text, .line = 1};
    gm_buf_init(&records->buffer, (size_t)RECORD_BYTES_MAX);
}

void gm_json_records_fini(struct gm_json_records *records)
{
    gm_buf_fini(&records->buffer);
}

static enum gm_status syntax_error(const struct gm_json_records *records, uint64_t line,
                                   const char *what, struct gm_error *err)
{
    return gm_error_set(err, GM_INVALID, "%s:%" PRIu64 ": %s", records->text->file.path, line,
                        what);
}

/* Drops the consumed text and reads more into the buffer. *more is false at the end of the file. */
static enum gm_status buffer_fill(struct gm_json_records *records, bool *more, struct gm_error *err)
{
    struct gm_buf *buffer = &records->buffer;
    if (records->at > 0)
        memmove(buffer->data, buffer->data + records->at, buffer->size_bytes - records->at);
    buffer->size_bytes -= records->at;
    records->at = 0;
    const size_t before = buffer->size_bytes;
    enum gm_status status = gm_text_file_read(records->text, buffer, err);
    if (buffer->status == GM_LIMIT)
        return syntax_error(records, records->line,
                            "an object that begins here does not end in 256 MiB", err);
    *more = buffer->size_bytes > before;
    return status;
}

/* Skips white space, and sets *mark to the next character without consuming it, or to 0 at the end
   of the file. */
static enum gm_status nonspace_peek(struct gm_json_records *records, char *mark,
                                    struct gm_error *err)
{
    bool more = true;
    while (more) {
        for (; records->at < records->buffer.size_bytes; records->at++) {
            *mark = (char)records->buffer.data[records->at];
            if (strchr(" \t\r\n", *mark) == NULL)
                return GM_OK;
            records->line += *mark == '\n';
        }
        GM_TRY(buffer_fill(records, &more, err));
    }
    *mark = '\0';
    return GM_OK;
}

/* The state of the search for an object's end, which is kept while more text is read. */
struct scan {
    size_t size; /* the bytes of the object scanned so far */
    uint64_t line;
    unsigned depth;
    bool quoted, escaped;
};

/* Scans one byte inside a string. Returns true at a line break, which ends the scan because the
   object cannot be valid. */
static bool quoted_scan(struct scan *scan, uint8_t c)
{
    const bool escaped = scan->escaped;
    scan->escaped = !escaped && c == '\\';
    scan->quoted = escaped || c != '"';
    return c == '\n';
}

/* Scans one byte outside strings. Returns true if it closes the object. */
static bool unquoted_scan(struct scan *scan, uint8_t c)
{
    scan->quoted = c == '"';
    scan->depth += c == '{' || c == '[';
    if (c != '}' && c != ']')
        return false;
    return --scan->depth == 0;
}

/* Scans for the end of the current object. Returns false if more text is needed. */
static bool object_scan(const struct gm_json_records *records, struct scan *scan)
{
    const uint8_t *text = records->buffer.data + records->at;
    const size_t size = records->buffer.size_bytes - records->at;
    while (scan->size < size) {
        const uint8_t c = text[scan->size++];
        scan->line += c == '\n';
        if (scan->quoted ? quoted_scan(scan, c) : unquoted_scan(scan, c))
            return true;
    }
    return false;
}

/* The size of the NaN or infinity that `text` begins with, or 0. */
static size_t nonfinite_size(const uint8_t *text, size_t size)
{
    static const char *const words[] = {"NaN", "Infinity", "-Infinity"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (size >= strlen(words[i]) && memcmp(text, words[i], strlen(words[i])) == 0)
            return strlen(words[i]);
    }
    return 0;
}

/* Returns whether `name` begins with the quoted key of a message's or tool's field whose value chat
   templates print verbatim. */
static bool is_verbatim_key(const uint8_t *name, size_t size)
{
    static const char *const names[] = {"\"arguments\"", "\"parameters\"", "\"content\""};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (size >= strlen(names[i]) && memcmp(name, names[i], strlen(names[i])) == 0)
            return true;
    }
    return false;
}

/* Copies the text with null in place of each NaN and Infinity. Returns false if such a null would
   end up in the training text. */
static bool nonfinite_replace(struct gm_bytes text, struct gm_buf *out)
{
    enum { MESSAGE_DEPTH = 3 };
    struct scan scan = {0};
    /* While inside a value that chat templates print, the depth of its key; otherwise 0. */
    unsigned printed = 0;
    for (size_t at = 0; at < text.size_bytes;) {
        const uint8_t *here = text.data + at;
        const size_t size = scan.quoted ? 0 : nonfinite_size(here, text.size_bytes - at);
        if (size > 0 && printed > 0 && scan.depth > printed)
            return false;
        if (!scan.quoted && scan.depth <= printed && (*here == ',' || *here == '}'))
            printed = 0;
        if (!scan.quoted && printed == 0 && scan.depth >= MESSAGE_DEPTH &&
            is_verbatim_key(here, text.size_bytes - at))
            printed = scan.depth;
        (void)(scan.quoted ? quoted_scan(&scan, *here) : unquoted_scan(&scan, *here));
        gm_buf_append(out, size > 0 ? (const void *)"null" : here, size > 0 ? strlen("null") : 1);
        at += size > 0 ? size : 1;
    }
    return true;
}

enum gm_status gm_json_record_decode(struct gm_bytes text, json_t **out, int *line,
                                     struct gm_error *err)
{
    struct gm_error first = {0};
    struct gm_buf mended;
    enum gm_status status =
        gm_json_decode(text, JSON_ALLOW_NUL, GM_JSON_MEMORY_LARGE, out, line, &first);
    if (status != GM_INVALID)
        return status == GM_OK ? GM_OK : gm_error_set(err, status, "%s", first.text);
    gm_buf_init(&mended, SIZE_MAX);
    if (!nonfinite_replace(text, &mended))
        status = gm_error_set(err, GM_INVALID,
                              "not valid JSON: a message or a tool has NaN or Infinity in what "
                              "the model would read");
    else if (mended.status != GM_OK)
        status = gm_error_set(err, mended.status, "not enough memory");
    else
        status = gm_json_decode(gm_buf_view(&mended), JSON_ALLOW_NUL, GM_JSON_MEMORY_LARGE, out,
                                line, err);
    gm_buf_fini(&mended);
    return status;
}

static enum gm_status object_decode(const struct gm_json_records *records, struct gm_bytes text,
                                    json_t **out, int *line, struct gm_error *err)
{
    struct gm_buf mended;
    enum gm_status status = gm_json_record_decode(text, out, line, err);
    if (status != GM_INVALID || !records->big_integers)
        return status;
    gm_buf_init(&mended, SIZE_MAX);
    gm_big_integers_wrap(text, &mended);
    status = mended.status == GM_OK ? gm_json_record_decode(gm_buf_view(&mended), out, line, err)
                                    : gm_error_set(err, mended.status, "not enough memory");
    gm_buf_fini(&mended);
    return status;
}

static enum gm_status object_read(struct gm_json_records *records, json_t **out, uint64_t *line,
                                  struct gm_error *err)
{
    struct scan scan = {.line = records->line};
    int within;
    bool more = true;
    while (!object_scan(records, &scan)) {
        GM_TRY(buffer_fill(records, &more, err));
        if (!more)
            return syntax_error(records, records->line, "the object that begins here does not end",
                                err);
    }
    *line = records->line;
    const struct gm_bytes text = {records->buffer.data + records->at, scan.size};
    const enum gm_status status = object_decode(records, text, out, &within, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "%s:%" PRIu64, records->text->file.path,
                           *line + (uint64_t)within - 1);
    records->at += scan.size;
    records->line = scan.line;
    return GM_OK;
}

enum gm_status gm_json_records_next(struct gm_json_records *records, json_t **out, uint64_t *line,
                                    struct gm_error *err)
{
    char mark;
    *out = NULL;
    for (;;) {
        GM_TRY(nonspace_peek(records, &mark, err));
        if (mark == '{' && !records->ended)
            return object_read(records, out, line, err);
        if (mark == '\0' && records->array)
            return syntax_error(records, records->line, "the array does not end", err);
        if (mark == '\0')
            return GM_OK;
        if (mark == '[' && !records->array && !records->ended)
            records->array = true;
        else if (mark == ']' && records->array)
            records->array = !(records->ended = true);
        else if (mark != ',' || !records->array)
            return syntax_error(records, records->line, "expected an object: { ... }", err);
        records->at++;
    }
}
