#include "training/data/text/text_file.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/input/lfs_pointer.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/text_view.h"
#include "foundations/text/unicode.h"

enum { PIECE_BYTES = GM_GZIP_HEAD_BYTES_MAX, MARKS_BYTES = 8, TAR_MARK_AT = 257 };

/* The magic bytes of file types that are not text, with advice for the error message. */
static const struct {
    const char *begins;
    size_t size;
    const char *what;
} others[] = {
    {"\x1f\x8b", 2, "compressed with gzip twice (gzip -d unpacks it once)"},
    {"\x28\xb5\x2f\xfd", 4, "compressed with Zstandard; only gzip is read (zstd -d unpacks it)"},
    {"\3757zXZ", 5, "compressed with xz; only gzip is read (xz -d unpacks it)"},
    {"BZh", 3, "compressed with bzip2; only gzip is read (bzip2 -d unpacks it)"},
    {"\x04\x22\x4d\x18", 4, "compressed with LZ4; only gzip is read (lz4 -d unpacks it)"},
    {"7z\xbc\xaf", 4, "a 7-Zip archive: unpack it"},
    {"PK\3\4", 4, "a zip archive or an office document: unpack it, or save it as CSV or text"},
    {"\xd0\xcf\x11\xe0", 4, "an office document: save it as CSV or text"},
    {"%PDF", 4, "a PDF: save it as plain text (pdftotext does)"},
    {"{\\rtf", 5, "a document with formats (RTF): save it as plain text"},
    {"PAR1", 4, "Parquet: `gradmill init` converts it to JSON Lines"},
    {"ARROW1", 6, "Arrow: `gradmill init` converts it to JSON Lines"},
    {"\xff\xff\xff\xff", 4, "an Arrow stream: `gradmill init` converts it to JSON Lines"},
    {"SQLite format 3", 15, "a database: save its texts as JSON lines"},
};

static bool raw_bytes_match(const struct gm_text_file *text, size_t at, const char *mark,
                            size_t size)
{
    return text->raw.size_bytes >= at + size && memcmp(text->raw.data + at, mark, size) == 0;
}

static enum gm_status file_type_check(const struct gm_text_file *text, struct gm_error *err)
{
    GM_TRY(gm_lfs_pointer_check(text->file.path, gm_buf_view(&text->raw), err));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (raw_bytes_match(text, 0, others[i].begins, others[i].size))
            return gm_error_set(err, GM_INVALID, "%s: is %s", text->file.path, others[i].what);
    }
    if (raw_bytes_match(text, TAR_MARK_AT - 1, "\0ustar", 6))
        return gm_error_set(err, GM_INVALID, "%s: is a tar archive (tar -xf unpacks it)",
                            text->file.path);
    return GM_OK;
}

static void raw_bytes_discard(struct gm_text_file *text, size_t size)
{
    memmove(text->raw.data, text->raw.data + size, text->raw.size_bytes - size);
    text->raw.size_bytes -= size;
}

static void byte_order_mark_take(struct gm_text_file *text)
{
    const uint8_t *raw = text->raw.data;
    const size_t size = text->raw.size_bytes;
    const size_t mark_bytes = size - gm_text_mark_skip(gm_buf_view(&text->raw)).size_bytes;
    if (mark_bytes > 0) {
        raw_bytes_discard(text, mark_bytes);
    } else if (size >= 2 && (memcmp(raw, "\xff\xfe", 2) == 0 || memcmp(raw, "\xfe\xff", 2) == 0)) {
        text->wide = true;
        text->big = raw[0] == 0xfe;
        raw_bytes_discard(text, 2);
    }
}

static enum gm_status raw_buffer_fill(struct gm_text_file *text, struct gm_error *err)
{
    struct gm_source_file *file = &text->file;
    const uint64_t left = file->size_bytes - file->at_bytes;
    size_t size = text->gzip == NULL && left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
    const size_t before = text->raw.size_bytes;
    uint8_t *room = gm_buf_extend(&text->raw, size);
    if (room == NULL)
        return gm_error_set(err, text->raw.status, "%s: not enough memory", file->path);
    GM_TRY(text->gzip != NULL ? gm_gzip_read(text->gzip, file, room, &size, err)
                              : gm_source_file_read(file, room, size, err));
    text->raw.size_bytes = before + size;
    text->read_bytes += size;
    text->ended = size < PIECE_BYTES;
    return GM_OK;
}

static enum gm_status first_chunk_read(struct gm_text_file *text, struct gm_error *err)
{
    GM_TRY(raw_buffer_fill(text, err));
    if (!raw_bytes_match(text, 0, "\x1f\x8b", 2))
        return GM_OK;
    GM_TRY(gm_gzip_new(gm_buf_view(&text->raw), &text->gzip, err));
    text->raw.size_bytes = text->read_bytes = 0;
    return raw_buffer_fill(text, err);
}

enum gm_status gm_text_file_open(struct gm_text_file *text, const char *path, struct gm_error *err)
{
    *text = (struct gm_text_file){0};
    gm_buf_init(&text->raw, PIECE_BYTES + MARKS_BYTES);
    GM_TRY(gm_source_file_open(&text->file, path, err));
    enum gm_status status = first_chunk_read(text, err);
    if (status == GM_OK)
        status = file_type_check(text, err);
    if (status != GM_OK) {
        gm_text_file_close(text);
        return status;
    }
    byte_order_mark_take(text);
    return GM_OK;
}

void gm_text_file_close(struct gm_text_file *text)
{
    gm_source_file_close(&text->file);
    gm_gzip_free(text->gzip);
    text->gzip = NULL;
    gm_buf_fini(&text->raw);
}

static uint64_t offset_of(const struct gm_text_file *text, size_t at)
{
    return text->read_bytes - text->raw.size_bytes + at;
}

/* ---- UTF-8 ---- */

static enum gm_status utf8_take(struct gm_text_file *text, struct gm_buf *out, struct gm_error *err)
{
    const struct gm_bytes raw = gm_buf_view(&text->raw);
    const size_t size = gm_utf8_valid_prefix_bytes(raw);
    const uint8_t *zero = size == 0 ? NULL : memchr(raw.data, 0, size);
    if (zero != NULL)
        return gm_error_set(err, GM_INVALID,
                            "%s: byte %" PRIu64
                            " is zero: this is not text, or it is UTF-16 without a byte order mark "
                            "(iconv -f UTF-16LE -t UTF-8 converts that)",
                            text->file.path, offset_of(text, (size_t)(zero - raw.data)));
    if (raw.size_bytes - size >= (text->ended ? 1 : 4))
        return gm_error_set(err, GM_INVALID,
                            "%s: byte %" PRIu64
                            " is not valid UTF-8; if the text was written on an old Windows, %s",
                            text->file.path, offset_of(text, size),
                            gm_system_is_windows()
                                ? "save it as UTF-8 in Notepad, or as \"CSV UTF-8\" in Excel"
                                : "iconv -f WINDOWS-1252 -t UTF-8 converts it");
    gm_buf_append(out, raw.data, size);
    raw_bytes_discard(text, size);
    return GM_OK;
}

/* ---- UTF-16 ---- */

static uint32_t utf16_unit_at(const struct gm_text_file *text, size_t at)
{
    const uint8_t *raw = text->raw.data + at;
    return (uint32_t)raw[!text->big] << 8 | raw[text->big];
}

static enum gm_status utf16_take(struct gm_text_file *text, struct gm_buf *out,
                                 struct gm_error *err)
{
    const size_t size = text->raw.size_bytes;
    size_t at = 0;
    while (at + 2 <= size) {
        uint8_t utf8[4];
        uint32_t code = utf16_unit_at(text, at);
        const bool pair = (code & 0xfc00) == 0xd800;
        if (pair && at + 4 > size)
            break;
        const uint32_t low = pair ? utf16_unit_at(text, at + 2) : 0;
        if ((code & 0xfc00) == 0xdc00 || (pair && (low & 0xfc00) != 0xdc00) || code == 0)
            return gm_error_set(err, GM_INVALID, "%s: byte %" PRIu64 " is not valid UTF-16",
                                text->file.path, offset_of(text, at));
        if (pair)
            code = 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff);
        gm_buf_append(out, utf8, gm_utf8_write(utf8, code));
        at += pair ? 4 : 2;
    }
    if (text->ended && at < size)
        return gm_error_set(err, GM_INVALID, "%s: ends in the middle of a character",
                            text->file.path);
    raw_bytes_discard(text, at);
    return GM_OK;
}

/* ---- line endings, in either encoding ---- */

/* Turns "\r\n" into "\n". A final "\r" is held back until the next piece is read. */
static void line_endings_normalize(struct gm_text_file *text, struct gm_buf *out, size_t from)
{
    size_t to = from;
    for (size_t at = from; at < out->size_bytes; at++) {
        if (out->data[at] != '\r' || at + 1 == out->size_bytes || out->data[at + 1] != '\n')
            out->data[to++] = out->data[at];
    }
    text->carriage = to > from && out->data[to - 1] == '\r' && !text->ended;
    out->size_bytes = to - text->carriage;
}

enum gm_status gm_text_file_read(struct gm_text_file *text, struct gm_buf *out,
                                 struct gm_error *err)
{
    const size_t from = out->size_bytes;
    if (text->stop != NULL && atomic_load(text->stop))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    if (text->begun)
        GM_TRY(raw_buffer_fill(text, err));
    text->begun = true;
    if (text->raw.size_bytes == 0 && !text->carriage)
        return GM_OK;
    if (text->carriage)
        gm_buf_append(out, "\r", 1);
    GM_TRY(text->wide ? utf16_take(text, out, err) : utf8_take(text, out, err));
    if (out->status != GM_OK)
        return gm_error_set(err, out->status, "%s: a part of it is too long for memory",
                            text->file.path);
    line_endings_normalize(text, out, from);
    return GM_OK;
}
