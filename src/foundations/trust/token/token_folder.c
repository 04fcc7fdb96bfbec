#include "foundations/trust/token/token_folder.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"

enum { READ_BYTES = 16 * GM_TOKEN_BYTES_MAX };

/* ---- reading ---- */

static bool ends_with(const char *name, const char *suffix)
{
    size_t length = strlen(name);
    size_t suffix_length = strlen(suffix);
    return length > suffix_length && strcmp(name + length - suffix_length, suffix) == 0;
}

/* Returns the first CBOR item in the bytes, or an empty view if it is malformed or incomplete. */
static struct gm_bytes first_item(const uint8_t *bytes, size_t size_bytes)
{
    struct gm_cbor_reader reader;
    struct gm_bytes item;
    gm_cbor_reader_init(&reader, (struct gm_bytes){bytes, size_bytes}, NULL);
    return gm_cbor_skip(&reader, "token", &item) == GM_OK ? item : (struct gm_bytes){NULL, 0};
}

struct reading {
    gm_token_take *take;
    void *ctx;
    const char *path;
    struct gm_error damage; /* This is the first failure, or the one that ends the reading. */
    bool is_astray;         /* The bytes since the last token are none, so the next is searched. */
};

static bool ends_reading(enum gm_status status)
{
    return status == GM_CANCELLED || status == GM_NO_MEMORY;
}

static void damage_note(struct reading *reading, enum gm_status status, const struct gm_error *why)
{
    if (status != GM_OK && (reading->damage.status == GM_OK || ends_reading(status)))
        (void)gm_error_set(&reading->damage, status, "%s", why->text);
}

/* Passes on the token with which `rest` begins, and returns how many bytes are done with. A power
   cut leaves zeros or a truncated last token, which are no damage. */
static size_t next_token_visit(struct reading *reading, struct gm_bytes rest)
{
    struct gm_error why;
    if (rest.data[0] == 0)
        return 1;
    const struct gm_bytes item = first_item(rest.data, rest.size_bytes);
    const bool found =
        item.size_bytes > 0 && (!reading->is_astray || gm_token_kind_of(item) != GM_TOKEN_UNKNOWN);
    if (found ? reading->is_astray : rest.size_bytes >= GM_TOKEN_BYTES_MAX)
        damage_note(
            reading,
            gm_error_set(&why, GM_INVALID, "%s: what follows a token is none", reading->path),
            &why);
    const enum gm_status status =
        found ? reading->take(reading->ctx, reading->path, item, &why) : GM_OK;
    damage_note(reading, status, &why);
    reading->is_astray = !found || status != GM_OK;
    return reading->is_astray ? 1 : item.size_bytes;
}

static enum gm_status sequence_read(struct reading *reading, uint8_t *bytes, struct gm_error *err)
{
    struct gm_file *file;
    size_t held = 0;
    enum gm_status status = GM_OK;
    GM_TRY(gm_file_open(reading->path, GM_FILE_READ | GM_FILE_STDIO, &file, err));
    for (bool last = false; !last && !ends_reading(reading->damage.status);) {
        size_t used = 0;
        held += fread(bytes + held, 1, READ_BYTES - held, gm_file_stdio(file));
        last = held < READ_BYTES;
        if (ferror(gm_file_stdio(file)) != 0)
            status = gm_error_stdio(err, reading->path, "cannot read");
        /* Before the file's end, fewer bytes may be only the beginning of a token. */
        while (held - used >= (last ? 1 : GM_TOKEN_BYTES_MAX))
            used += next_token_visit(reading, (struct gm_bytes){bytes + used, held - used});
        held -= used;
        memmove(bytes, bytes + used, held);
    }
    gm_file_close(&file);
    return status;
}

enum gm_status gm_token_sequence_read(const char *file, struct gm_bytes tokens, gm_token_take *take,
                                      void *ctx, struct gm_error *err)
{
    for (size_t used = 0; used < tokens.size_bytes;) {
        const struct gm_bytes item = first_item(tokens.data + used, tokens.size_bytes - used);
        if (item.size_bytes == 0)
            return gm_error_set(err, GM_INVALID, "%s: a token is truncated or malformed", file);
        GM_TRY(take(ctx, file, item, err));
        used += item.size_bytes;
    }
    return GM_OK;
}

static enum gm_status single_token_file_read(const char *path, gm_token_take *take, void *ctx,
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

static bool is_token_file(const char *name)
{
    return ends_with(name, ".cborseq") || ends_with(name, ".cose");
}

enum gm_status gm_token_folder_read(const char *folder, gm_token_take *take, void *ctx,
                                    struct gm_error *err)
{
    struct gm_names names;
    enum gm_status status = gm_dir_list(folder, &names, err);
    GM_TRY(gm_error_reword(err, status, folder, "cannot read the folder"));
    uint8_t *bytes = gm_mem_new(READ_BYTES, 1);
    struct reading reading = {.take = take, .ctx = ctx};
    for (size_t i = 0; i < names.count && !ends_reading(reading.damage.status); i++) {
        struct gm_error why;
        if (!is_token_file(names.names[i]))
            continue;
        char *path = gm_path_join(folder, names.names[i]);
        reading.path = path;
        reading.is_astray = false;
        if (path != NULL && bytes != NULL)
            status = ends_with(path, ".cose") ? single_token_file_read(path, take, ctx, &why)
                                              : sequence_read(&reading, bytes, &why);
        else
            status = gm_error_set(&why, GM_NO_MEMORY, "%s: not enough memory", folder);
        damage_note(&reading, status, &why);
        gm_mem_free(path);
    }
    gm_names_fini(&names);
    gm_mem_free(bytes);
    status = reading.damage.status;
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "%s", reading.damage.text);
}

/* ---- writing ---- */

static bool file_is_there(const struct gm_token_writer *writer)
{
    struct gm_file_info opened, named;
    return gm_file_info(writer->file, &opened, NULL) == GM_OK &&
           gm_path_info(writer->path, &named, NULL) == GM_OK &&
           gm_file_id_equal(opened.id, named.id);
}

/* Makes sure that the writer has an open file. The machine's owner may have moved the file or the
   folder away. The next file then gets another name, so that it can be moved to the same place. */
static enum gm_status file_ensure_open(struct gm_token_writer *writer, struct gm_error *err)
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
        struct gm_error why;
        const enum gm_status status =
            gm_file_open(writer->path, GM_FILE_WRITE | GM_FILE_NEW, &writer->file, &why);
        if (status == GM_OK)
            break;
        gm_mem_free(writer->path);
        writer->path = NULL;
        if (status != GM_EXISTS) {
            if (err != NULL)
                *err = why;
            return gm_error_reword(err, status, writer->folder, "cannot create a file in it");
        }
        writer->number++;
    }
    return GM_OK;
}

enum gm_status gm_token_writer_reserve(struct gm_token_writer *writer, uint64_t size_bytes,
                                       struct gm_error *err)
{
    GM_TRY(file_ensure_open(writer, err));
    return gm_file_reserve(writer->file, writer->size_bytes, size_bytes, err);
}

enum gm_status gm_token_writer_add(struct gm_token_writer *writer, struct gm_bytes token,
                                   struct gm_error *err)
{
    GM_TRY(file_ensure_open(writer, err));
    enum gm_status status =
        gm_file_write_at(writer->file, writer->size_bytes, token.data, token.size_bytes, err);
    if (status == GM_OK)
        status = gm_file_sync(writer->file, err);
    if (status == GM_OK)
        writer->size_bytes += token.size_bytes;
    else
        (void)!gm_file_resize(writer->file, writer->size_bytes, NULL);
    return gm_error_reword(err, status, writer->path, "cannot write");
}

void gm_token_writer_close(struct gm_token_writer *writer)
{
    if (writer->path == NULL)
        return;
    /* Gives back the preallocated space. */
    (void)!gm_file_resize(writer->file, writer->size_bytes, NULL);
    if (writer->size_bytes == 0 && file_is_there(writer))
        gm_path_discard(writer->path);
    gm_file_close(&writer->file);
    gm_mem_free(writer->path);
    writer->path = NULL;
}
