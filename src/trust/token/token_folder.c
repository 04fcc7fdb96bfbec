#include "trust/token/token_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "trust/cbor/cbor.h"

enum { READ_BYTES = 16 * GM_TOKEN_BYTES_MAX };

/* ---- reading ---- */

static bool ends_with(const char *name, const char *suffix)
{
    size_t length = strlen(name);
    size_t suffix_length = strlen(suffix);
    return length > suffix_length && strcmp(name + length - suffix_length, suffix) == 0;
}

/* The item that the bytes begin with; empty: there is none, or it goes on behind them. */
static struct gm_bytes first_item(const uint8_t *bytes, size_t size_bytes)
{
    struct gm_cbor_reader reader;
    struct gm_bytes item;
    gm_cbor_reader_init(&reader, (struct gm_bytes){bytes, size_bytes}, NULL);
    return gm_cbor_skip(&reader, "token", &item) == GM_OK ? item : (struct gm_bytes){NULL, 0};
}

/* Takes what is whole of the bytes; *used says how many that were. Unless they are the last there
   is always room for one more token behind these. */
static enum gm_status items_take(const char *path, const uint8_t *bytes, size_t size_bytes,
                                 bool last, size_t *used, gm_token_take *take, void *ctx,
                                 struct gm_error *err)
{
    *used = 0;
    while (size_bytes - *used >= GM_TOKEN_BYTES_MAX || (last && *used < size_bytes)) {
        struct gm_bytes item = first_item(bytes + *used, size_bytes - *used);
        if (item.size_bytes == 0 && size_bytes - *used < GM_TOKEN_BYTES_MAX)
            break; /* torn */
        if (item.size_bytes == 0)
            return gm_error_set(err, GM_INVALID, "%s: what follows a token is none", path);
        GM_TRY(take(ctx, path, item, err));
        *used += item.size_bytes;
    }
    return GM_OK;
}

static enum gm_status sequence_read(const char *path, uint8_t *bytes, gm_token_take *take,
                                    void *ctx, struct gm_error *err)
{
    FILE *file = fopen(path, "rb");
    size_t held = 0;
    size_t used = 0;
    enum gm_status status = GM_OK;
    if (file == NULL)
        return gm_error_errno(err, errno, path, "cannot open");
    for (bool last = false; !last && status == GM_OK; held -= used) {
        held += fread(bytes + held, 1, READ_BYTES - held, file);
        last = held < READ_BYTES;
        status = ferror(file) != 0 ? gm_error_errno(err, errno, path, "cannot read")
                                   : items_take(path, bytes, held, last, &used, take, ctx, err);
        memmove(bytes, bytes + used, held - used);
    }
    (void)fclose(file);
    return status;
}

enum gm_status gm_token_sequence_read(const char *file, struct gm_bytes tokens, gm_token_take *take,
                                      void *ctx, struct gm_error *err)
{
    size_t used;
    GM_TRY(items_take(file, tokens.data, tokens.size_bytes, true, &used, take, ctx, err));
    return used == tokens.size_bytes
               ? GM_OK
               : gm_error_set(err, GM_INVALID, "%s: a token is truncated", file);
}

static enum gm_status single_read(const char *path, gm_token_take *take, void *ctx,
                                  struct gm_error *err)
{
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_file_read(path, &token, err);
    if (status == GM_OK)
        status = take(ctx, path, gm_buf_view(&token), err);
    gm_buf_fini(&token);
    return status;
}

static int is_of_tokens(const struct dirent *entry)
{
    return ends_with(entry->d_name, ".cborseq") || ends_with(entry->d_name, ".cose");
}

enum gm_status gm_token_folder_read(const char *folder, gm_token_take *take, void *ctx,
                                    struct gm_error *err)
{
    struct dirent **entries;
    int count = scandir(folder, &entries, is_of_tokens, alphasort);
    uint8_t *bytes = gm_mem_new(READ_BYTES, 1);
    enum gm_status status = GM_OK;
    if (count < 0)
        status = gm_error_errno(err, errno, folder, "cannot read the folder");
    else if (bytes == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
    for (int i = 0; i < count; i++) {
        char *path = status == GM_OK ? gm_path_join(folder, entries[i]->d_name) : NULL;
        if (path != NULL)
            status = ends_with(path, ".cose") ? single_read(path, take, ctx, err)
                                              : sequence_read(path, bytes, take, ctx, err);
        else if (status == GM_OK)
            status = gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", folder);
        gm_mem_free(path);
        free(entries[i]);
    }
    if (count >= 0)
        free(entries);
    gm_mem_free(bytes);
    return status;
}

/* ---- writing ---- */

static bool file_is_there(const struct gm_token_writer *writer)
{
    struct stat opened, named;
    return fstat(writer->fd, &opened) == 0 && stat(writer->path, &named) == 0 &&
           opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

/* The owner may move the file or the folder away. The next file has another name, so that it can
   follow to the same place. */
static enum gm_status file_make(struct gm_token_writer *writer, struct gm_error *err)
{
    if (writer->path != NULL && !file_is_there(writer)) {
        gm_token_writer_close(writer);
        writer->size_bytes = 0;
        writer->number++;
    }
    if (writer->path == NULL)
        GM_TRY(gm_dir_make(writer->folder, 0755, err));
    while (writer->path == NULL) {
        char name[32];
        (void)snprintf(name, sizeof name, "%" PRIu64 ".cborseq", writer->number);
        writer->path = gm_path_join(writer->folder, name);
        if (writer->path == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", writer->folder);
        writer->fd = open(writer->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
        if (writer->fd >= 0)
            break;
        int error_number = errno;
        gm_mem_free(writer->path);
        writer->path = NULL;
        if (error_number != EEXIST)
            return gm_error_errno(err, error_number, writer->folder, "cannot create a file in it");
        writer->number++;
    }
    return GM_OK;
}

enum gm_status gm_token_writer_reserve(struct gm_token_writer *writer, uint64_t size_bytes,
                                       struct gm_error *err)
{
    GM_TRY(file_make(writer, err));
    if (gm_file_reserve(writer->fd, writer->size_bytes, size_bytes) != 0)
        return gm_error_errno(err, errno, writer->path, "cannot grow");
    return GM_OK;
}

enum gm_status gm_token_writer_add(struct gm_token_writer *writer, struct gm_bytes token,
                                   struct gm_error *err)
{
    GM_TRY(file_make(writer, err));
    ssize_t put = pwrite(writer->fd, token.data, token.size_bytes, (off_t)writer->size_bytes);
    int error_number = put < 0 ? errno : ENOSPC;
    if (put == (ssize_t)token.size_bytes && gm_file_sync(writer->fd) == 0) {
        writer->size_bytes += token.size_bytes;
        return GM_OK;
    }
    if (put == (ssize_t)token.size_bytes)
        error_number = errno;
    (void)!ftruncate(writer->fd, (off_t)writer->size_bytes);
    return gm_error_errno(err, error_number, writer->path, "cannot write");
}

void gm_token_writer_close(struct gm_token_writer *writer)
{
    if (writer->path == NULL)
        return;
    (void)!ftruncate(writer->fd, (off_t)writer->size_bytes); /* what was reserved */
    if (writer->size_bytes == 0 && file_is_there(writer))
        (void)unlink(writer->path);
    (void)close(writer->fd);
    gm_mem_free(writer->path);
    writer->path = NULL;
}
