/* Bytes and token files: whatever the files, the blob is their tokens one after the other. */
#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text_view.h"
#include "training/data/dataset.h"
#include "training/data/files.h"
#include "training/data/npy.h"

enum {
    PIECE_BYTES = 1 << 18,
    LLMC_HEADER_BYTES = 1024,
    LLMC_MAGIC = 20240520,
    LLMC_MAGIC_LLAMA3 = 20240801,
    DOUBT_TOKENS = 32, /* this many are enough to see that they are none */
};

struct import {
    struct gm_blob_store *store;
    struct gm_blob_writer *writer;
    uint8_t *piece; /* PIECE_BYTES */
    enum gm_dtype dtype;
    bool typed;     /* dtype is known */
    uint64_t vocab; /* 0: any id */
    uint64_t bytes; /* written so far */
};

static enum gm_status ids_check(const struct import *import, const struct gm_source_file *file,
                                uint64_t first, size_t count, struct gm_error *err)
{
    for (size_t i = 0; i < count; i++) {
        uint32_t id = import->dtype == GM_DTYPE_U32
                          ? gm_load_u32(import->piece + 4 * i)
                          : import->piece[2 * i] | (uint32_t)import->piece[2 * i + 1] << 8;
        if (id >= import->vocab)
            return gm_error_set(err, GM_INVALID,
                                "%s: token %" PRIu64 " is %" PRIu32
                                ", the model's vocabulary ends at %" PRIu64,
                                file->path, first + i, id, import->vocab - 1);
    }
    return GM_OK;
}

/* 8 bytes a token become 4; what does not fit becomes an id that no vocabulary has. */
static uint64_t narrow(uint8_t *piece, uint64_t size_bytes)
{
    for (uint64_t at = 0; at < size_bytes; at += 8) {
        const uint64_t id = gm_load_u64(piece + at);
        gm_store_u32(piece + at / 2, id < UINT32_MAX ? (uint32_t)id : UINT32_MAX);
    }
    return size_bytes / 2;
}

/* The rest of the file, in pieces. `wide`: of 8 bytes a token. */
static enum gm_status body_import(struct import *import, struct gm_source_file *file, bool wide,
                                  struct gm_error *err)
{
    const uint64_t start_bytes = file->at_bytes;
    const size_t token_bytes = wide ? 8 : gm_dtype_size_bytes(import->dtype);
    while (file->at_bytes < file->size_bytes) {
        uint64_t left = file->size_bytes - file->at_bytes;
        uint64_t part = left < PIECE_BYTES ? left : PIECE_BYTES;
        uint64_t first = (file->at_bytes - start_bytes) / token_bytes;
        GM_TRY(gm_source_file_read(file, import->piece, part, err));
        const size_t count = (size_t)(part / token_bytes);
        if (wide)
            part = narrow(import->piece, part);
        if (import->vocab != 0)
            GM_TRY(ids_check(import, file, first, count, err));
        GM_TRY(gm_blob_writer_write(import->writer, import->piece, part, err));
        import->bytes += part;
    }
    return GM_OK;
}

/* llm.c: 256 words of 4 bytes: magic, version (1: u16, 7: u32), number of tokens, zeros. */
static enum gm_status llmc_parse(const struct gm_source_file *file, const uint8_t *header,
                                 enum gm_dtype *dtype, struct gm_error *err)
{
    uint32_t version = gm_load_u32(header + 4);
    uint32_t count = gm_load_u32(header + 8);
    if (version != 1 && version != 7) /* 7 is what it writes for Llama 3 */
        return gm_error_set(err, GM_UNSUPPORTED,
                            "%s: version %" PRIu32 " of llm.c's header is not supported (expected "
                            "1 or 7)",
                            file->path, version);
    *dtype = version == 1 ? GM_DTYPE_U16 : GM_DTYPE_U32;
    uint64_t wanted_bytes = (uint64_t)count * gm_dtype_size_bytes(*dtype);
    if (file->size_bytes - LLMC_HEADER_BYTES != wanted_bytes)
        return gm_error_set(err, GM_INVALID,
                            "%s: its header says %" PRIu32 " tokens, %" PRIu64
                            " bytes, but %" PRIu64 " bytes follow",
                            file->path, count, wanted_bytes, file->size_bytes - LLMC_HEADER_BYTES);
    return GM_OK;
}

/* Tokens of 2 bytes that are something else, by what their values have in common. NULL: they may be
   tokens. */
static const char *doubt(const uint8_t *start, uint64_t size_bytes)
{
    const uint64_t count = size_bytes / 2;
    uint64_t high[4] = {0}, printable = 0;
    for (uint64_t i = 0; i < count; i++)
        high[i % 4] += (start[2 * i] | start[2 * i + 1]) > 3;
    for (uint64_t i = 0; i < size_bytes; i++)
        printable += (start[i] >= ' ' && start[i] < 0x7f) || start[i] == '\n';
    if (count < DOUBT_TOKENS)
        return NULL;
    if (printable == size_bytes)
        return "text: \"kind\": \"text\" reads it";
    if (high[1] == 0 && high[2] == 0 && high[3] == 0 && high[0] > 0)
        return "64-bit numbers: numpy.save writes them with their type, as .npy";
    if (high[1] == 0 && high[3] == 0 && high[0] + high[2] > 0)
        return "32-bit numbers: name the file *.u32.bin";
    return NULL;
}

/* What a file of tokens says of itself. */
struct form {
    enum gm_dtype dtype;
    bool wide;
    uint64_t start_bytes; /* of the tokens */
};

static enum gm_status npy_form(const struct gm_source_file *file, struct gm_bytes start,
                               struct form *out, struct gm_error *err)
{
    struct gm_npy npy;
    GM_TRY(gm_npy_parse(file->path, start, file->size_bytes, &npy, err));
    if (npy.type == GM_NPY_F32 || npy.type == GM_NPY_F64 || npy.type == GM_NPY_U8)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "%s: holds no tokens (expected uint16, uint32, int32 or int64)",
                            file->path);
    out->dtype = npy.type == GM_NPY_U16 ? GM_DTYPE_U16 : GM_DTYPE_U32;
    out->wide = npy.type == GM_NPY_I64;
    out->start_bytes = npy.data_offset;
    return GM_OK;
}

static enum gm_status plain_form(const struct gm_source_file *file, struct gm_bytes start,
                                 struct form *out, struct gm_error *err)
{
    out->dtype = gm_text_ends_with(file->path, ".u32.bin") ? GM_DTYPE_U32 : GM_DTYPE_U16;
    if (file->size_bytes % gm_dtype_size_bytes(out->dtype) != 0)
        return gm_error_set(err, GM_INVALID,
                            "%s: %" PRIu64 " bytes are not a multiple of the size of %s tokens "
                            "(plain files named *.u32.bin hold u32, others u16)",
                            file->path, file->size_bytes, gm_dtype_name(out->dtype));
    const char *what = out->dtype == GM_DTYPE_U16 ? doubt(start.data, start.size_bytes) : NULL;
    if (what != NULL)
        return gm_error_set(err, GM_INVALID, "%s: these are not 16-bit tokens, but %s", file->path,
                            what);
    return GM_OK;
}

static enum gm_status form_read(struct import *import, struct gm_source_file *file,
                                struct form *out, struct gm_error *err)
{
    const uint64_t size_bytes =
        file->size_bytes < GM_NPY_HEADER_MAX ? file->size_bytes : GM_NPY_HEADER_MAX;
    const struct gm_bytes start = {import->piece, size_bytes};
    GM_TRY(gm_source_file_read(file, import->piece, size_bytes, err));
    const uint32_t magic = size_bytes >= LLMC_HEADER_BYTES ? gm_load_u32(start.data) : 0;
    *out = (struct form){0};
    if (size_bytes > 6 && memcmp(start.data, "\x93NUMPY", 6) == 0)
        return npy_form(file, start, out, err);
    if (magic != LLMC_MAGIC && magic != LLMC_MAGIC_LLAMA3)
        return plain_form(file, start, out, err);
    out->start_bytes = LLMC_HEADER_BYTES;
    return llmc_parse(file, start.data, &out->dtype, err);
}

static enum gm_status token_file_import(struct import *import, struct gm_source_file *file,
                                        struct gm_error *err)
{
    struct form form;
    GM_TRY(form_read(import, file, &form, err));
    if (import->typed && form.dtype != import->dtype)
        return gm_error_set(err, GM_INVALID, "%s: holds %s tokens, the files before it %s",
                            file->path, gm_dtype_name(form.dtype), gm_dtype_name(import->dtype));
    import->dtype = form.dtype;
    import->typed = true;
    gm_source_file_close(file);
    GM_TRY(gm_source_file_open(file, file->path, err));
    GM_TRY(gm_source_file_read(file, import->piece, form.start_bytes, err));
    return body_import(import, file, form.wide, err);
}

static enum gm_status file_import(struct import *import, const char *path, bool bytes,
                                  struct gm_error *err)
{
    struct gm_source_file file;
    GM_TRY(gm_source_file_open(&file, path, err));
    enum gm_status status =
        bytes ? body_import(import, &file, false, err) : token_file_import(import, &file, err);
    gm_source_file_close(&file);
    return status;
}

static enum gm_status files_import(struct import *import, const char *pattern, bool bytes,
                                   struct gm_error *err)
{
    struct gm_files files;
    GM_TRY(gm_files_find(pattern, &files, err));
    enum gm_status status = GM_OK;
    for (size_t i = 0; i < files.count && status == GM_OK; i++)
        status = file_import(import, files.paths[i], bytes, err);
    gm_files_fini(&files);
    if (status == GM_OK && import->bytes == 0)
        status = gm_error_set(err, GM_INVALID, "%s: all files are empty", pattern);
    return status;
}

static enum gm_status tokens_import(struct import *import, const char *pattern, bool bytes,
                                    struct gm_dataset *out, struct gm_error *err)
{
    *out = (struct gm_dataset){0};
    import->piece = gm_mem_new(1, PIECE_BYTES);
    if (import->piece == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", pattern);
    enum gm_status status = gm_blob_writer_new(import->store, &import->writer, err);
    struct gm_hash root;
    if (status == GM_OK) {
        status = files_import(import, pattern, bytes, err);
        if (status == GM_OK)
            status = gm_blob_writer_commit(import->writer, &root, err);
        else
            gm_blob_writer_discard(import->writer);
    }
    gm_mem_free(import->piece);
    if (status != GM_OK)
        return status;
    const uint64_t count = import->bytes / gm_dtype_size_bytes(import->dtype);
    out->store = import->store;
    out->field_count = 1;
    out->fields[0].root = root;
    out->fields[0].desc = gm_tensor_desc_make(import->dtype, 1, &count);
    return GM_OK;
}

enum gm_status gm_dataset_import_bytes(struct gm_blob_store *store, const char *pattern,
                                       struct gm_dataset *out, struct gm_error *err)
{
    struct import import = {.store = store, .dtype = GM_DTYPE_U8, .typed = true};
    return tokens_import(&import, pattern, true, out, err);
}

enum gm_status gm_dataset_import_tokens(struct gm_blob_store *store, const char *pattern,
                                        const struct gm_dataset_needs *needs,
                                        struct gm_dataset *out, struct gm_error *err)
{
    struct import import = {.store = store, .dtype = GM_DTYPE_U16, .vocab = needs->vocab};
    return tokens_import(&import, pattern, false, out, err);
}
