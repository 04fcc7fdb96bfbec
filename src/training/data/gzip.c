/* This uses inflate and not gzread, which ignores whatever follows the last member. */
#include "training/data/gzip.h"

#include <assert.h>
#include <string.h>

#include <zlib.h>

#include "foundations/base/mem.h"

enum { GZIP_FORMAT = 16 }; /* Adding this to zlib's windowBits selects the gzip format. */

struct gm_gzip {
    z_stream stream;
    bool between; /* One gzip member has ended, and the next has not begun. */
    uint8_t input[GM_GZIP_HEAD_BYTES_MAX];
};

enum gm_status gm_gzip_new(struct gm_bytes head, struct gm_gzip **out, struct gm_error *err)
{
    assert(head.size_bytes <= GM_GZIP_HEAD_BYTES_MAX);
    struct gm_gzip *gzip = gm_mem_new(1, sizeof *gzip);
    if (gzip == NULL || inflateInit2(&gzip->stream, MAX_WBITS + GZIP_FORMAT) != Z_OK) {
        gm_mem_free(gzip);
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    }
    memcpy(gzip->input, head.data, head.size_bytes);
    gzip->stream.next_in = gzip->input;
    gzip->stream.avail_in = (uInt)head.size_bytes;
    *out = gzip;
    return GM_OK;
}

void gm_gzip_free(struct gm_gzip *gzip)
{
    if (gzip != NULL)
        (void)inflateEnd(&gzip->stream);
    gm_mem_free(gzip);
}

static enum gm_status input_fill(struct gm_gzip *gzip, struct gm_source_file *file,
                                 struct gm_error *err)
{
    const uint64_t left = file->size_bytes - file->at_bytes;
    gzip->stream.next_in = gzip->input;
    gzip->stream.avail_in = (uInt)(left < sizeof gzip->input ? left : sizeof gzip->input);
    return gm_source_file_read(file, gzip->input, gzip->stream.avail_in, err);
}

static enum gm_status inflate_step(struct gm_gzip *gzip, const char *path, struct gm_error *err)
{
    z_stream *stream = &gzip->stream;
    /* Skip zero padding after a member, as the gzip tool does. */
    if (gzip->between && stream->next_in[0] == 0) {
        stream->next_in++;
        stream->avail_in--;
        return GM_OK;
    }
    const int result = inflate(stream, Z_NO_FLUSH);
    gzip->between = result == Z_STREAM_END;
    if (result == Z_OK || (result == Z_STREAM_END && inflateReset(stream) == Z_OK))
        return GM_OK;
    if (result == Z_MEM_ERROR)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    if (result == Z_BUF_ERROR)
        return gm_error_set(err, GM_INVALID,
                            "%s: the gzip file is truncated; download or copy it again", path);
    return gm_error_set(err, GM_INVALID, "%s: the gzip file is damaged (%s)", path,
                        stream->msg != NULL ? stream->msg : zError(result));
}

enum gm_status gm_gzip_read(struct gm_gzip *gzip, struct gm_source_file *file, uint8_t *out,
                            size_t *size_bytes, struct gm_error *err)
{
    z_stream *stream = &gzip->stream;
    stream->next_out = out;
    stream->avail_out = (uInt)*size_bytes;
    while (stream->avail_out > 0) {
        if (stream->avail_in == 0)
            GM_TRY(input_fill(gzip, file, err));
        if (stream->avail_in == 0 && gzip->between)
            break;
        GM_TRY(inflate_step(gzip, file->path, err));
    }
    *size_bytes -= stream->avail_out;
    return GM_OK;
}
