#include "features/call/json_lines.h"

#include <string.h>

#include "features/call/json.h"
#include "foundations/base/mem.h"

enum gm_status gm_json_lines_open(struct gm_json_lines *lines, const char *path, const char *begins,
                                  struct gm_error *err)
{
    const bool writes = begins != NULL;
    *lines = (struct gm_json_lines){.path = path, .begins = begins};
    const unsigned flags = writes ? GM_FILE_WRITE | GM_FILE_CREATE : 0;
    GM_TRY(gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO | flags, &lines->file, err));
    if (!writes || gm_file_try_lock(lines->file, NULL) != GM_BUSY)
        return GM_OK;
    gm_file_close(&lines->file);
    return gm_error_set(err, GM_BUSY, "%s: another run is writing it", path);
}

/* Returns whether a last line that is not valid JSON is one of ours that was truncated. Only such a
   line is ever removed. */
static bool is_cut_off(const struct gm_json_lines *lines, const char *line, size_t size)
{
    return lines->begins == NULL ||
           memcmp(line, lines->begins, gm_u64_min(size, strlen(lines->begins))) == 0;
}

static enum gm_status line_read(struct gm_json_lines *lines, json_t **out, struct gm_error *err)
{
    char *line = NULL;
    size_t room = 0;
    FILE *stream = gm_file_stdio(lines->file);
    const size_t size = lines->appends ? 0 : gm_stdio_line_read(stream, &line, &room);
    *out = size > 0 ? json_loadb(line, size, JSON_ALLOW_NUL, NULL) : NULL;
    const bool ended = size > 0 && line[size - 1] == '\n';
    const bool whole = ended || *out != NULL || (size > 0 && !is_cut_off(lines, line, size));
    lines->unended = whole ? !ended : lines->unended;
    gm_mem_free(line);
    lines->count += whole;
    lines->size_bytes += whole ? size : 0;
    if (whole && json_is_object(*out))
        return GM_OK;
    json_decref(*out);
    *out = NULL;
    if (!whole)
        return ferror(stream) != 0 ? gm_error_stdio(err, lines->path, "cannot read") : GM_OK;
    return gm_error_set(err, GM_INVALID, "%s:%llu: is not a JSON object", lines->path,
                        (unsigned long long)lines->count);
}

enum gm_status gm_json_lines_read(struct gm_json_lines *lines, json_t **out, struct gm_error *err)
{
    if (lines->ahead.line == NULL || lines->appends)
        return line_read(lines, out, err);
    *out = lines->ahead.line;
    lines->ahead.line = NULL;
    lines->count++;
    lines->size_bytes = lines->ahead.size_bytes;
    lines->unended = lines->ahead.unended;
    return GM_OK;
}

enum gm_status gm_json_lines_peek(struct gm_json_lines *lines, const json_t **out,
                                  struct gm_error *err)
{
    const struct gm_json_lines before = *lines;
    json_t *line;
    GM_TRY(gm_json_lines_read(lines, &line, err));
    json_decref(lines->ahead.line);
    *out = lines->ahead.line = line;
    lines->ahead.size_bytes = lines->size_bytes;
    lines->ahead.unended = lines->unended;
    gm_json_lines_uncount(lines, &before);
    return GM_OK;
}

void gm_json_lines_uncount(struct gm_json_lines *lines, const struct gm_json_lines *before)
{
    lines->count = before->count;
    lines->size_bytes = before->size_bytes;
    lines->unended = before->unended;
}

enum gm_status gm_json_lines_truncate(struct gm_json_lines *lines, struct gm_error *err)
{
    if (!lines->appends)
        GM_TRY(gm_file_resize(lines->file, lines->size_bytes, err));
    lines->appends = true;
    return GM_OK;
}

enum gm_status gm_json_lines_append(struct gm_json_lines *lines, const json_t *object, int digits,
                                    struct gm_error *err)
{
    GM_TRY(gm_json_lines_truncate(lines, err));
    if (lines->unended)
        GM_TRY(gm_file_write_at(lines->file, lines->size_bytes, "\n", 1, err));
    lines->size_bytes += lines->unended;
    lines->unended = false;
    char *text = gm_json_plain_dump(object, JSON_COMPACT | JSON_REAL_PRECISION((size_t)digits));
    if (text == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const size_t size = strlen(text) + 1;
    text[size - 1] = '\n';
    const enum gm_status status = gm_file_write_at(lines->file, lines->size_bytes, text, size, err);
    gm_mem_free(text);
    lines->count += status == GM_OK;
    lines->size_bytes += status == GM_OK ? size : 0;
    return status;
}

enum gm_status gm_json_lines_sync(struct gm_json_lines *lines, struct gm_error *err)
{
    return gm_error_reword(err, gm_file_sync(lines->file, err), lines->path, "cannot write");
}

void gm_json_lines_close(struct gm_json_lines *lines)
{
    gm_file_close(&lines->file);
    json_decref(lines->ahead.line);
    lines->ahead.line = NULL;
}
